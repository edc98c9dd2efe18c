//! One attempt to have the leader of a shard answer some requests.
//!
//! An attempt lasts for as long as the leader is known to work on it, up to the caller's deadline. A repeat of a slow
//! request would only queue behind the original, and add to the load that made it slow.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use cluster::request::{Answer, Failure, Request};
use cluster::sharing::GroupId;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Time;
use raft::peers::{NoAnswer, PeerRequest, Topic};
use tasks::Moment;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::asker::{self, ReplyHandle};
use crate::client::REQUEST_DEADLINE;
use crate::router::{ATTEMPT_TIMEOUT, LANE, RouteTarget, Router};
use crate::shard::{ShardInbox, ShardInput};
use crate::wire::{Message, Reply};

/// Poll interval for the quorum, once the time for retries is over.
const QUORUM_PERIOD: Duration = Duration::from_millis(200);

impl Router {
    /// Asks the likely leader. `attempt` counts the earlier attempts.
    pub(crate) async fn attempt(
        &self,
        shard: ShardId,
        requests: Vec<Request>,
        attempt: u32,
        deadline: Moment,
    ) -> Result<Vec<Answer>, NoAnswer> {
        match self.target(shard, attempt) {
            RouteTarget::Here(inbox) => self.ask_here(shard, &inbox, requests, deadline).await,
            RouteTarget::There(node) => self.ask_there(shard, node, requests, deadline).await,
            RouteTarget::Nowhere => Ok(vec![Answer::Failure(Failure::Moved); requests.len()]),
        }
    }

    /// Awaits an attempt that is wanted beyond the `deadline` of retries. It goes on while a quorum of the shard is up,
    /// and the time for which a leader has worked on it does not count against that deadline.
    pub(crate) async fn await_long(
        &self,
        shard: ShardId,
        attempt: impl Future<Output = Result<Vec<Answer>, NoAnswer>>,
        deadline: &mut Moment,
        wanted_until: Moment,
    ) -> Result<Vec<Answer>, NoAnswer> {
        let context = self.peers().context();
        let (began, mut attempt) = (context.now(), pin!(attempt));
        loop {
            let limit = context.true_time(QUORUM_PERIOD.max(*deadline - context.now()));
            if let Ok(answers) = timeout(limit, &mut attempt).await {
                // Without a confirmation an attempt ends after one timeout.
                let took = context.now() - began;
                if took > attempt_timeout() * 3 / 2 && self.is_quorum_up(shard) {
                    *deadline = wanted_until.min(*deadline + took);
                }
                return answers;
            }
            if !self.is_quorum_up(shard) {
                return Err(NoAnswer);
            }
        }
    }

    fn is_quorum_up(&self, shard: ShardId) -> bool {
        let members = self.roster().members(shard);
        2 * members.iter().filter(|it| self.is_down(NodeId(it.node))).count() < members.len()
    }

    async fn ask_here(
        &self,
        shard: ShardId,
        inbox: &ShardInbox,
        requests: Vec<Request>,
        deadline: Moment,
    ) -> Result<Vec<Answer>, NoAnswer> {
        let (context, (sender, mut reply)) = (self.peers().context(), oneshot::channel());
        // The caller may have given up.
        let respond = |answers, time| sender.send((answers, time)).unwrap_or_default();
        self.ask_inbox(shard, inbox, requests, deadline - context.now(), respond);
        loop {
            let limit = attempt_timeout().min(deadline - context.now());
            if let Ok(reply) = timeout(context.true_time(limit), &mut reply).await {
                let (answers, time) = reply.map_err(|_dropped| NoAnswer)?;
                self.learn_time(shard, time);
                return Ok(answers);
            }
            if self.inbox(shard).as_ref() != Some(inbox) || !self.may_wait(deadline) {
                return Err(NoAnswer);
            }
        }
    }

    async fn ask_there(
        &self,
        shard: ShardId,
        node: NodeId,
        requests: Vec<Request>,
        deadline: Moment,
    ) -> Result<Vec<Answer>, NoAnswer> {
        let (count, group) = (requests.len(), self.group_of(shard));
        let time_left = Some(deadline - self.peers().context().now());
        let message = Message::Requests(shard, requests, time_left);
        let asked = self.exchange(group, node, message, deadline).await;
        let mut reply = self.reply_of_leader(group, node, asked)?;
        if let Reply::Held(answers, time, held) = reply {
            reply = Reply::Answers(Box::pin(self.pull(node, answers, held)).await?, time);
        }
        if let Reply::NotHere(_) = reply {
            return Ok(vec![Answer::Failure(Failure::Moved); count]);
        }
        if let Reply::Answers(answers, time) = reply
            && answers.len() == count
        {
            self.learn_time(shard, time);
            self.learn(shard, Some(node));
            return Ok(answers);
        }
        self.learn(shard, None);
        Err(NoAnswer)
    }

    /// Sends a message and waits for its answer. Halfway through each timeout it inquires, and only a confirmation earns
    /// another timeout: a lost message is noticed as early as without inquiries.
    async fn exchange(
        &self,
        group: GroupId,
        node: NodeId,
        message: Message,
        deadline: Moment,
    ) -> Result<Bytes, NoAnswer> {
        let mut asked = self.peers().begin(node, LANE, Topic::Node, &message.encode());
        let half = || (attempt_timeout() / 2).min(deadline - self.peers().context().now());
        loop {
            if let Some(answer) = asked.within(half()).await {
                return answer;
            }
            asked.inquire();
            if let Some(answer) = asked.within(half()).await {
                return answer;
            }
            // A deposed leader that is cut off from its group may not know it yet.
            let leader = self.group(group).and_then(|it| it.leader_node());
            let is_deposed = leader.is_some_and(|it| it != node);
            if !asked.is_in_progress() || is_deposed || !self.may_wait(deadline) {
                return Err(NoAnswer);
            }
        }
    }

    fn may_wait(&self, deadline: Moment) -> bool {
        self.peers().context().now() < deadline && !probe::mutant!(SlowRequestRepeated)
    }

    /// Handles another node's requests to a shard that this node may lead. It spawns no task, as there may be many
    /// thousands per second.
    pub(crate) fn answer(
        &self,
        shard: ShardId,
        requests: Vec<Request>,
        time_left: Option<Duration>,
        question: PeerRequest,
    ) {
        let in_progress = self.peers().work_on(question);
        let Some(inbox) = self.inbox(shard) else {
            let group = self.hosted(shard).and_then(|it| it.group);
            let reply = Reply::NotHere(group.and_then(|it| it.leader_node()));
            return in_progress.answer(&reply.encode());
        };
        let router = self.clone();
        let respond =
            move |answers, time| in_progress.answer(&router.reply_with(answers, time).encode());
        self.ask_inbox(shard, &inbox, requests, time_left.unwrap_or(REQUEST_DEADLINE), respond);
    }

    /// Enqueues requests for a shard that this node leads.
    fn ask_inbox(
        &self,
        shard: ShardId,
        inbox: &ShardInbox,
        requests: Vec<Request>,
        time_left: Duration,
        respond: impl FnOnce(Vec<Answer>, Time) + Send + 'static,
    ) {
        let context = self.peers().context().clone();
        let (began, trace) = (context.now(), requests.first().map_or_default(|it| it.trace));
        let reply_handles = ReplyHandle::all(requests.len(), move |answers, time| {
            let took = context.now() - began;
            for answer in &answers {
                asker::log(shard, trace, answer, took);
            }
            respond(answers, time);
        });
        // A request that begins at the last moment would be answered too late.
        let begin_by = began + time_left * 3 / 4;
        for (request, reply_handle) in requests.into_iter().zip(reply_handles) {
            // If the request is refused, its reply handle answers the caller.
            inbox.send(ShardInput::Request(request, reply_handle, begin_by)).ok();
        }
    }
}

fn attempt_timeout() -> Duration {
    probe::knob!(AttemptPatience, ATTEMPT_TIMEOUT)
}
