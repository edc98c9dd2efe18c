//! Request router: finds the leader of a shard and retries until it answers or the deadline passes.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::ops::RangeBounds;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::ExecutorInput;
use cluster::meta::ClusterMetadata;
use cluster::recovery::ADVICE;
use cluster::request::{EntityRequest, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::{NodeId, TransportLane};
use entity::limits::ANSWER_BYTES_MAX;
use entity::registry::EncodedOutcome;
use entity::{Caller, Data, EntityAddress, Key, Kind, Never, Query, Release, Time, data};
use futures::{StreamExt, TryStreamExt, stream};
use raft::group::{RaftGroup, RaftGroupStatus};
use raft::peers::{NoAnswer, OutgoingPeerMessage, PeerRequest, PeerTopic, Peers};
use tasks::{Moment, NodeContext, Shared};
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::asker::{self, ReplyHandle};
use crate::batching::RequestBatcher;
use crate::client::REQUEST_DEADLINE;
use crate::detector::{NodeHealth, SILENCE_MAX};
use crate::follow::subscribers::{ShardUpdateFrame, SubscriberPoll, SubscriberPollResponse};
use crate::hosted::HostedGroup;
pub use crate::hosted::HostedShard;
use crate::pause;
use crate::reads::ReadSession;
use crate::shard::{ShardInbox, ShardInput};
use crate::tracer::Tracer;
use crate::wire::{GroupMembers, NodeMessage, NodeReply};

/// Timeout of an attempt without a sign of progress, after which the next node is tried.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// Most nodes that are asked in turn for the members of a group: a node's hint about the leader only
/// helps the next attempt.
const REDIRECTS_MAX: u32 = 3;

/// The lane of the router's requests and messages. Its number is far above every group's, so it shares no lane with
/// replication.
const LANE: TransportLane = TransportLane::usual(1 << 31);

/// Routes requests and messages to the leader of any shard. Clones share state.
#[derive(Clone)]
pub struct Router(Arc<RouterInner>);

struct RouterInner {
    peers: Peers,
    metadata: watch::Receiver<Arc<ClusterMetadata>>,
    /// Nodes to ask for the meta group while this node has no metadata.
    seeds: Vec<NodeId>,
    hosted: Shared<BTreeMap<GroupId, HostedGroup>>,
    leaders: LeaderCache,
    health: Arc<NodeHealth>,
    /// Messages handed to shards whose leader was unknown.
    guesses: Shared<u32>,
    tracer: Arc<Tracer>,
    held: BufferedAnswers,
    batcher: RequestBatcher<OutgoingAttempt>,
}

#[derive(Debug)]
pub(crate) enum RouteTarget {
    Here(ShardInbox),
    There(NodeId),
    Nowhere,
}

impl Router {
    /// `seeds` are asked for the meta group while the metadata is empty. Nodes that `health` counts as down are skipped.
    /// Call it inside the node's runtime.
    pub(crate) fn new(
        peers: Peers,
        metadata: watch::Receiver<Arc<ClusterMetadata>>,
        seeds: Vec<NodeId>,
        health: Arc<NodeHealth>,
    ) -> Self {
        let (hosted, guesses, held) = Default::default();
        let (leaders, tracer) = (LeaderCache::default(), Arc::default());
        let sender = peers.clone();
        let deliver = move |attempt: OutgoingAttempt| attempt.deliver(&sender);
        let batcher = RequestBatcher::new(peers.context().clone(), deliver);
        Self(Arc::new(RouterInner {
            peers,
            metadata,
            seeds,
            hosted,
            leaders,
            health,
            guesses,
            tracer,
            held,
            batcher,
        }))
    }

    /// The nodes and shards as this node knows them.
    pub fn metadata(&self) -> Arc<ClusterMetadata> {
        self.0.metadata.borrow().clone()
    }

    /// The shard of an address, by this node's metadata.
    pub(crate) fn shard_for(&self, to: &EntityAddress) -> Result<ShardId, ShardFailure> {
        self.0.metadata.borrow().shard_for(to)
    }

    /// Subscribes to changes of the metadata.
    pub fn metadata_updates(&self) -> watch::Receiver<Arc<ClusterMetadata>> {
        self.0.metadata.clone()
    }

    /// Whether an operator is draining this node.
    pub fn is_drained(&self) -> bool {
        self.metadata().drains.contains_key(&self.peers().me())
    }

    /// Whether the failure detector counts a node as down.
    pub(crate) fn is_down(&self, node: NodeId) -> bool {
        self.0.health.detector.is_down(node)
    }

    /// Whether the process of a member of a group has ended a moment ago, so that an election may be under way.
    pub(crate) fn has_just_lost_member(&self, group: GroupId) -> bool {
        let (detector, now) = (&self.0.health.detector, self.peers().context().now());
        let members = self.metadata().group_members(group).into_iter();
        members.filter_map(|it| detector.silence(NodeId(it.node), now)).any(|it| it < SILENCE_MAX)
    }

    /// Whether another node has answered this one within the last seconds.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.0.health.progress.is_reachable(node, self.peers().context().now())
    }

    pub fn tracer(&self) -> &Arc<Tracer> {
        &self.0.tracer
    }

    pub fn peers(&self) -> &Peers {
        &self.0.peers
    }

    /// How long a node usually takes to answer. Timeouts that wait for one add it, so that they suit any distance.
    pub(crate) fn round_trip(&self, node: NodeId) -> Duration {
        self.0.health.progress.round_trip(node)
    }

    /// The longest [round trip](Self::round_trip) to a member of a group.
    pub(crate) fn round_trip_max(&self, group: GroupId) -> Duration {
        let members = self.metadata().group_members(group).into_iter();
        members.map(|it| self.round_trip(NodeId(it.node))).max().unwrap_or_default()
    }

    fn held_answers(&self) -> &BufferedAnswers {
        &self.0.held
    }

    pub(crate) fn hosted_groups(&self) -> &Shared<BTreeMap<GroupId, HostedGroup>> {
        &self.0.hosted
    }

    /// The group of a shard, as far as this node knows.
    pub(crate) fn group_of(&self, shard: ShardId) -> GroupId {
        self.0.metadata.borrow().group_of(shard)
    }

    /// Waits until the cluster metadata satisfies a predicate.
    pub(crate) async fn wait_for(&self, is_true: impl Fn(&ClusterMetadata) -> bool) {
        if self.metadata_updates().wait_for(|it| is_true(it)).await.is_err() {
            // The node has ended.
            std::future::pending::<()>().await;
        }
    }

    /// The latest time of a shard that an answer has reported. A sender whose clock is behind uses
    /// it as the birth of its commands.
    pub fn time(&self, shard: ShardId) -> Time {
        self.0.leaders.time(shard)
    }

    fn learn_time(&self, shard: ShardId, time: Time) {
        self.0.leaders.learn_time(shard, time);
    }

    /// Sends requests to entities of one shard, and returns the answers in order. Retries keep their command ids, last
    /// until `deadline` by this node's clock, and follow entities that a split moves.
    pub async fn ask(
        &self,
        shard: ShardId,
        requests: Vec<EntityRequest>,
        deadline: Moment,
    ) -> Vec<ShardResponse> {
        self.ask_until(shard, requests, deadline, deadline).await
    }

    /// Queries a shard or the meta group, for the node's own tasks, which have no client. None after a timeout of one
    /// second.
    pub(crate) async fn query<Q: Query<Error = Never>>(
        &self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Option<Q::Reply> {
        let to = EntityAddress { kind: <Q::Kind as Kind>::TAG, key: of.to_bytes() };
        let (shard, body) = (self.shard_for(&to).ok()?, query.encoded(Release::NEWEST));
        let (caller, verb, trace) = (Caller::Operator, RequestKind::Query, Trace::default());
        let request = EntityRequest { to, caller, verb, tag: Q::TAG, body, trace };
        let deadline = self.peers().context().now() + ATTEMPT_TIMEOUT;
        match self.ask(shard, vec![request], deadline).await.pop()? {
            ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => Q::Reply::decode(&bytes).ok(),
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) | ShardResponse::Failure(_) => None,
        }
    }

    /// Like [`Router::ask`], for a caller that stops waiting at `wanted_until`.
    pub(crate) async fn ask_until(
        &self,
        shard: ShardId,
        requests: Vec<EntityRequest>,
        mut deadline: Moment,
        wanted_until: Moment,
    ) -> Vec<ShardResponse> {
        let (context, mut attempt) = (self.0.peers.context(), 0);
        let mut open = PendingRequests::new(shard, requests);
        loop {
            open.locate(&self.0.metadata.borrow(), shard);
            let mut asked = None;
            while let Some(next) = open.shard_after(asked) {
                let requests = open.requests_for(next);
                let asking = || self.attempt(next, requests, attempt, wanted_until);
                let answers = if wanted_until > deadline {
                    // Boxed, to keep the future of other requests small.
                    Box::pin(self.await_long(next, asking(), &mut deadline, wanted_until)).await
                } else {
                    asking().await
                };
                open.answered(next, answers.ok());
                asked = Some(next);
            }
            if open.is_settled() {
                break;
            }
            attempt += 1;
            let pause = pause::for_shard(attempt, self, shard);
            if context.now() + pause >= deadline {
                break;
            }
            if Box::pin(pause::until_rerouted(pause, self, shard)).await {
                attempt = 0;
            }
        }
        ReadSession::current().inspect(|it| it.saw(context.now(), Duration::ZERO));
        open.end()
    }

    /// Picks the node for an attempt: this one if it leads the shard, else the cached leader. Without either, even
    /// attempts go to the leader known to the local member, if any, and all others to the members in turn. It skips
    /// nodes that count as down, unless all do.
    pub(crate) fn target(&self, shard: ShardId, attempt: u32) -> RouteTarget {
        if let Some(inbox) = self.inbox(shard) {
            return RouteTarget::Here(inbox);
        }
        self.leader_of(self.group_of(shard), attempt)
            .map_or(RouteTarget::Nowhere, RouteTarget::There)
    }

    fn leader_of(&self, group: GroupId, attempt: u32) -> Option<NodeId> {
        let is_lost = probe::buggify!(WrongNodeAsked);
        let (me, detector) = (self.0.peers.me(), &self.0.health.detector);
        let may_be = |it: &NodeId| *it != me && !detector.is_down(*it);
        let said = self.0.leaders.of(group, self.0.peers.context());
        let believed = || {
            self.group(group).filter(|_| attempt.is_multiple_of(2))?.leader_node().filter(may_be)
        };
        if let Some(node) = said.filter(may_be).or_else(believed)
            && !is_lost
        {
            return Some(node);
        }
        let metadata = self.metadata();
        let members = metadata.group_members(group).into_iter().map(|it| NodeId(it.node));
        let mut others: Vec<_> = members.filter(|it| *it != me).collect();
        if group == META.0 && metadata.members(META).is_empty() {
            others.extend(self.0.seeds.iter().filter(|it| **it != me));
        }
        if others.iter().any(may_be) {
            others.retain(may_be);
        }
        others.get(attempt as usize / 2 % others.len().max(1)).copied()
    }

    /// Records a node's hint about the leader of a shard. Returns whether the cached leader changed.
    pub fn learn(&self, shard: ShardId, leader: Option<NodeId>) -> bool {
        self.learn_of_group(self.group_of(shard), leader)
    }

    pub(crate) fn learn_of_group(&self, group: GroupId, leader: Option<NodeId>) -> bool {
        self.0.leaders.learn(group, leader, self.0.peers.context())
    }

    /// The members of a group, if its leader is found and a quorum confirms it.
    pub async fn members(&self, group: GroupId) -> Option<GroupMembers> {
        if probe::buggify!(MembersUnsaid) {
            return None;
        }
        let first = self.guess();
        for attempt in 0..REDIRECTS_MAX {
            let reply = if self.with_group(group, |it| it.led.is_some()) == Some(true) {
                Ok(self.members_here(group).await)
            } else {
                let node = self.leader_of(group, first.wrapping_add(attempt))?;
                self.ask_leader(group, node, NodeMessage::Members(ShardId(group)), ATTEMPT_TIMEOUT)
                    .await
            };
            if let Ok(NodeReply::Members(members)) = reply {
                return Some(members);
            }
        }
        None
    }

    /// Sends a subscription poll to the leader of a shard. None if the leader does not know the session.
    pub(crate) async fn watch(
        &self,
        shard: ShardId,
        watch: SubscriberPoll,
    ) -> Result<Option<SubscriberPollResponse>, NoAnswer> {
        let (context, me) = (self.0.peers.context(), self.0.peers.me());
        let reply = match self.target(shard, self.guess()) {
            RouteTarget::Here(_) => {
                let answer = self.watch_here(shard, me, watch);
                let answer = timeout(context.true_time(ATTEMPT_TIMEOUT), answer);
                answer.await.map_err(|_late| NoAnswer)?
            }
            RouteTarget::There(node) => {
                self.ask_leader(
                    self.group_of(shard),
                    node,
                    NodeMessage::Watch(shard, watch),
                    ATTEMPT_TIMEOUT,
                )
                .await?
            }
            RouteTarget::Nowhere => return Err(NoAnswer),
        };
        if let NodeReply::Watched(watched) = reply { Ok(watched) } else { Err(NoAnswer) }
    }

    /// Handles a subscription poll for a shard that this node may lead.
    pub(crate) async fn watch_here(
        &self,
        shard: ShardId,
        from: NodeId,
        watch: SubscriberPoll,
    ) -> NodeReply {
        let hosted = self.hosted(shard).unwrap_or_default();
        if let Some(inbox) = hosted.inbox.filter(|_| !probe::buggify!(WatchUnanswered)) {
            let (sender, receiver) = oneshot::channel();
            let is_sent = inbox.send(ShardInput::Watch(from, watch, sender)).is_ok();
            // An activation that ends without answering has not confirmed its leadership.
            if is_sent && let Ok(watched) = receiver.await {
                return NodeReply::Watched(watched);
            }
        }
        NodeReply::NotHere(hosted.group.and_then(|it| it.leader_node()))
    }

    /// Sends a request to a node that may lead a group.
    async fn ask_leader(
        &self,
        group: GroupId,
        node: NodeId,
        message: NodeMessage,
        limit: Duration,
    ) -> Result<NodeReply, NoAnswer> {
        let asked = self.0.peers.ask(node, LANE, limit, PeerTopic::Node, &message.encode()).await;
        self.reply_of_leader(group, node, asked)
    }

    /// Decodes the reply of a node that may lead a group, and updates the leader cache from it.
    fn reply_of_leader(
        &self,
        group: GroupId,
        node: NodeId,
        asked: Result<Bytes, NoAnswer>,
    ) -> Result<NodeReply, NoAnswer> {
        let reply = asked.and_then(|bytes| NodeReply::decode(&bytes).map_err(|_layout| NoAnswer));
        if let Ok(NodeReply::NotHere(leader)) = &reply {
            probe::sometimes!(Redirected, leader.is_some());
            self.learn_of_group(group, leader.filter(|it| *it != node));
        } else if reply.is_err() {
            self.learn_of_group(group, None);
        }
        reply
    }

    /// Sends a message to another node. None if it counts as down, or does not respond in time.
    pub(crate) async fn ask_node(&self, node: NodeId, message: NodeMessage) -> Option<NodeReply> {
        if self.0.health.detector.is_down(node) {
            return None;
        }
        let reply =
            self.0.peers.ask(node, LANE, ATTEMPT_TIMEOUT, PeerTopic::Node, &message.encode()).await;
        NodeReply::decode(&reply.ok()?).ok()
    }

    /// Sends a frame of a shard's changes to a subscriber.
    pub(crate) fn send_frame(&self, to: NodeId, shard: ShardId, frame: ShardUpdateFrame) {
        let body = NodeMessage::Frame(shard, frame).encode();
        for _ in 0..=u8::from(probe::buggify!(FrameTwice)) {
            self.0.peers.notify(to, LANE, PeerTopic::Node, &body);
        }
    }

    /// Answers with the members of a group, if this node leads it.
    pub(crate) async fn members_here(&self, group: GroupId) -> NodeReply {
        let group = self.group(group);
        let leader = group.as_ref().and_then(RaftGroup::leader_node);
        if let Some(group) = group
            && (group.leading_term().is_some() && group.is_confirmed().await
                || probe::mutant!(MembersUnconfirmed))
        {
            let RaftGroupStatus { voters, learners, is_changing, .. } = group.status();
            return NodeReply::Members(GroupMembers { voters, learners, is_changing });
        }
        NodeReply::NotHere(leader.filter(|it| *it != self.0.peers.me()))
    }

    /// Counts the messages sent to shards, so that a retry picks another member.
    fn guess(&self) -> u32 {
        self.0.guesses.with(|it| {
            *it = it.wrapping_add(2);
            *it
        })
    }

    /// Passes input to a shard, if its leader is found. There is no confirmation: senders resend what
    /// matters.
    pub fn hand(
        &self,
        shard: ShardId,
        input: ExecutorInput,
        message: impl FnOnce() -> NodeMessage,
    ) {
        let target = self.target(shard, self.guess());
        tracing::trace!(shard = shard.0, ?target, ?input);
        match target {
            RouteTarget::Here(inbox) => {
                if inbox.send(ShardInput::Input(input)).is_err() {
                    tracing::debug!(shard = shard.0, "shard queue full");
                }
            }
            RouteTarget::There(node) => {
                let body = message().encode();
                self.0.peers.notify(node, LANE, PeerTopic::Node, &body);
            }
            RouteTarget::Nowhere => {}
        }
    }

    /// Passes input `from` another node to a shard that this node leads. If it does not lead it,
    /// redirects the sender to the likely leader.
    pub fn take(&self, from: NodeId, shard: ShardId, input: ExecutorInput) {
        let hosted = self.hosted(shard).unwrap_or_default();
        tracing::trace!(shard = shard.0, from = from.0, is_here = hosted.inbox.is_some(), ?input);
        let Some(inbox) = hosted.inbox else {
            let leader = hosted.group.and_then(|it| it.leader_node()).filter(|it| *it != from);
            let body = NodeMessage::Elsewhere(shard, leader).encode();
            return self.0.peers.notify(from, LANE, PeerTopic::Node, &body);
        };
        if inbox.send(ShardInput::Input(input)).is_err() {
            tracing::debug!(shard = shard.0, "shard queue full");
        }
    }
}

// One attempt to have the leader of a shard answer some requests.
//
// An attempt lasts for as long as the leader is known to work on it, up to the caller's deadline. A repeat of a slow
// request would only queue behind the original, and add to the load that made it slow.

/// Poll interval for the quorum, once the time for retries is over.
const QUORUM_PERIOD: Duration = Duration::from_millis(200);

/// An attempt on its way to the node's runtime.
enum OutgoingAttempt {
    Here(ShardInbox, ShardRequests, oneshot::Sender<(Vec<ShardResponse>, Time)>),
    There(OutgoingPeerMessage),
}

/// Requests of one caller to a shard that this node leads.
struct ShardRequests {
    shard: ShardId,
    requests: Vec<EntityRequest>,
    began: Moment,
    /// How long the caller waits, counted from `began`.
    time_left: Duration,
}

impl Router {
    /// Sends requests to the likely leader. `attempt` counts the earlier attempts.
    pub(crate) async fn attempt(
        &self,
        shard: ShardId,
        requests: Vec<EntityRequest>,
        attempt: u32,
        deadline: Moment,
    ) -> Result<Vec<ShardResponse>, NoAnswer> {
        match self.target(shard, attempt) {
            RouteTarget::Here(inbox) => self.ask_here(shard, &inbox, requests, deadline).await,
            RouteTarget::There(node) => self.ask_there(shard, node, requests, deadline).await,
            RouteTarget::Nowhere => {
                Ok(vec![ShardResponse::Failure(ShardFailure::Moved); requests.len()])
            }
        }
    }

    /// Awaits an attempt that is wanted beyond the `deadline` of retries. It continues while a quorum of the shard is
    /// up, and the time for which a leader has worked on it does not count against that deadline.
    async fn await_long(
        &self,
        shard: ShardId,
        attempt: impl Future<Output = Result<Vec<ShardResponse>, NoAnswer>>,
        deadline: &mut Moment,
        wanted_until: Moment,
    ) -> Result<Vec<ShardResponse>, NoAnswer> {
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
        let members = self.metadata().members(shard);
        2 * members.iter().filter(|it| self.is_down(NodeId(it.node))).count() < members.len()
    }

    async fn ask_here(
        &self,
        shard: ShardId,
        inbox: &ShardInbox,
        requests: Vec<EntityRequest>,
        deadline: Moment,
    ) -> Result<Vec<ShardResponse>, NoAnswer> {
        let (context, (sender, mut reply)) = (self.peers().context(), oneshot::channel());
        let began = context.now();
        let requests = ShardRequests { shard, requests, began, time_left: deadline - began };
        let call = self.0.batcher.send(OutgoingAttempt::Here(inbox.clone(), requests, sender));
        loop {
            let limit = attempt_timeout().min(deadline - context.now());
            if let Some(reply) = call.within(limit, &mut reply).await {
                let (answers, time) = reply?;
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
        requests: Vec<EntityRequest>,
        deadline: Moment,
    ) -> Result<Vec<ShardResponse>, NoAnswer> {
        let (count, group) = (requests.len(), self.group_of(shard));
        let time_left = Some(deadline - self.peers().context().now());
        let message = NodeMessage::Requests(shard, requests, time_left).encode();
        let asked = self.exchange(group, node, message, deadline).await;
        let mut reply = self.reply_of_leader(group, node, asked)?;
        if let NodeReply::Held(answers, time, held) = reply {
            reply = NodeReply::Answers(Box::pin(self.pull(node, answers, held)).await?, time);
        }
        if let NodeReply::NotHere(_) = reply {
            return Ok(vec![ShardResponse::Failure(ShardFailure::Moved); count]);
        }
        if let NodeReply::Answers(answers, time) = reply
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
        message: Bytes,
        deadline: Moment,
    ) -> Result<Bytes, NoAnswer> {
        let (mut asked, outgoing) = self.peers().prepare(node, LANE, PeerTopic::Node, &message);
        drop(message);
        let call = self.0.batcher.send(OutgoingAttempt::There(outgoing));
        let half = || (attempt_timeout() / 2).min(deadline - self.peers().context().now());
        loop {
            if let Some(answer) = call.within(half(), asked.receiver()).await {
                return answer;
            }
            // An inquiry that overtook its request would not be confirmed.
            self.0.batcher.flush();
            asked.inquire();
            if let Some(answer) = call.within(half(), asked.receiver()).await {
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
        requests: Vec<EntityRequest>,
        time_left: Option<Duration>,
        question: PeerRequest,
    ) {
        let in_progress = self.peers().work_on(question);
        let Some(inbox) = self.inbox(shard) else {
            let group = self.hosted(shard).and_then(|it| it.group);
            let reply = NodeReply::NotHere(group.and_then(|it| it.leader_node()));
            return in_progress.answer(&reply.encode());
        };
        let router = self.clone();
        let respond =
            move |answers, time| in_progress.answer(&router.reply_with(answers, time).encode());
        let (context, time_left) = (self.peers().context(), time_left.unwrap_or(REQUEST_DEADLINE));
        let requests = ShardRequests { shard, requests, began: context.now(), time_left };
        requests.enqueue(&inbox, context.clone(), respond);
    }
}

impl OutgoingAttempt {
    fn deliver(self, peers: &Peers) {
        match self {
            Self::Here(inbox, requests, sender) => {
                // The caller may have given up.
                let respond = |answers, time| sender.send((answers, time)).unwrap_or_default();
                requests.enqueue(&inbox, peers.context().clone(), respond);
            }
            Self::There(message) => peers.transmit(message),
        }
    }
}

impl ShardRequests {
    fn enqueue(
        self,
        inbox: &ShardInbox,
        context: NodeContext,
        respond: impl FnOnce(Vec<ShardResponse>, Time) + Send + 'static,
    ) {
        let Self { shard, requests, began, time_left } = self;
        let trace = requests.first().map_or_default(|it| it.trace);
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

// Pending requests to a shard: retries across several attempts, and the outcome of each.

/// Requests to one shard, retried until each has a final outcome or the deadline passes.
pub(crate) struct PendingRequests(Vec<PendingRequestEntry>);

struct PendingRequestEntry {
    request: EntityRequest,
    /// The shard of its entity, and the one to which a split is moving it. Without a split they are the same.
    homes: [ShardId; 2],
    answer: Option<ShardResponse>,
    /// Whether an attempt may still have an effect, or has had one without an answer.
    in_doubt: bool,
}

impl PendingRequests {
    pub(crate) fn new(shard: ShardId, requests: Vec<EntityRequest>) -> Self {
        let homes = [shard; 2];
        let entry = |request| PendingRequestEntry { request, homes, answer: None, in_doubt: false };
        Self(requests.into_iter().map(entry).collect())
    }

    /// Looks up the shards for the next round of attempts. `shard` stands in where the metadata knows none.
    fn locate(&mut self, metadata: &ClusterMetadata, shard: ShardId) {
        for entry in self.0.iter_mut().filter(|it| !it.is_settled()) {
            let home = metadata.shard_for(&entry.request.to).unwrap_or(shard);
            entry.homes = [home, metadata.next_shard_for(&entry.request.to).unwrap_or(home)];
        }
    }

    /// The requests that need another attempt.
    fn unsettled(&self) -> impl Iterator<Item = &PendingRequestEntry> {
        self.0.iter().filter(|it| !it.is_settled())
    }

    /// The next shard to ask in this round. During a split the parent is asked first, then the child.
    fn shard_after(&self, asked: Option<ShardId>) -> Option<ShardId> {
        self.unsettled().flat_map(|it| it.homes).filter(|it| Some(*it) > asked).min()
    }

    fn requests_for(&self, shard: ShardId) -> Vec<EntityRequest> {
        // A vector that grew would have room for at least four.
        let mut requests = Vec::with_capacity(self.0.len());
        let asked = self.unsettled().filter(|it| it.homes.contains(&shard));
        requests.extend(asked.map(|it| it.request.clone()));
        requests
    }

    /// Whether nothing is left to try.
    fn is_settled(&self) -> bool {
        self.0.iter().all(PendingRequestEntry::is_settled)
    }

    /// Records the answers to the [requests for](Self::requests_for) a shard, in order. None if the outcome of the
    /// attempt is unknown.
    fn answered(&mut self, shard: ShardId, answers: Option<Vec<ShardResponse>>) {
        let open = self.0.iter_mut().filter(|it| !it.is_settled() && it.homes.contains(&shard));
        match answers {
            Some(answers) => open.zip(answers).for_each(|(entry, answer)| entry.answered(answer)),
            None => open.for_each(|entry| entry.in_doubt = true),
        }
    }

    /// Returns the final answers, in order.
    pub(crate) fn end(self) -> Vec<ShardResponse> {
        probe::sometimes!(TimeUp, !self.is_settled());
        self.0.into_iter().map(PendingRequestEntry::end).collect()
    }
}

impl PendingRequestEntry {
    fn answered(&mut self, answer: ShardResponse) {
        self.in_doubt |= answer == ShardResponse::Failure(ShardFailure::Unknown);
        self.answer = Some(answer);
    }

    /// Whether another attempt could not change the result.
    fn is_settled(&self) -> bool {
        match &self.answer {
            None | Some(ShardResponse::Failure(ShardFailure::Moved | ShardFailure::Unknown)) => {
                false
            }
            // An earlier attempt may still be queued on a node that accepted it.
            Some(ShardResponse::Failure(ShardFailure::Overloaded)) => !self.in_doubt,
            Some(ShardResponse::Outcome(_) | ShardResponse::Failure(_)) => true,
        }
    }

    fn end(self) -> ShardResponse {
        let is_command = matches!(self.request.verb, RequestKind::Command(_));
        let answer = self.answer.unwrap_or(ShardResponse::Failure(ShardFailure::Moved));
        let ShardResponse::Failure(failure) = answer else { return answer };
        ShardResponse::Failure(if self.in_doubt && is_command && !is_always_so(&failure) {
            // An earlier attempt may have succeeded, or may still succeed.
            ShardFailure::Unknown
        } else if failure == ShardFailure::Unknown {
            ShardFailure::Moved
        } else {
            failure
        })
    }
}

/// Whether a failure is deterministic, so that every attempt would get it.
fn is_always_so(failure: &ShardFailure) -> bool {
    match failure {
        ShardFailure::NoSuchShard
        | ShardFailure::Malformed
        | ShardFailure::KeyReused
        | ShardFailure::Repeated(_)
        | ShardFailure::TooLong { .. } => true,
        ShardFailure::Moved
        | ShardFailure::Overloaded
        | ShardFailure::Unknown
        | ShardFailure::Expired
        | ShardFailure::TooManyKeys
        | ShardFailure::Limit(_)
        | ShardFailure::Unreadable
        | ShardFailure::Panicked
        | ShardFailure::Quarantined
        | ShardFailure::StorageFull => false,
    }
}

// Leader cache: the last known leader of each group, learned from answers and messages of other nodes.

/// TTL of a cached leader without confirmation: a leader that goes down sends no notice.
const BELIEVED: Duration = Duration::from_secs(1);

/// Cache of the leader of each group, and of the time of each shard.
#[derive(Default)]
pub(crate) struct LeaderCache {
    nodes: Shared<BTreeMap<GroupId, Option<(NodeId, Moment)>>>,
    times: Shared<BTreeMap<ShardId, Time>>,
}

impl LeaderCache {
    /// The leader of a group, if a node has named it lately.
    pub(crate) fn of(&self, group: GroupId, context: &NodeContext) -> Option<NodeId> {
        let (node, at) = self.nodes.with(|it| *it.get(&group)?)?;
        let is_known = context.now() - at < probe::knob!(BelievedFor, BELIEVED);
        (is_known && !probe::buggify!(LeaderForgotten)).then_some(node)
    }

    /// Records a node's hint about the leader of a group, which may be empty. Returns whether the cached leader
    /// changed.
    pub(crate) fn learn(
        &self,
        group: GroupId,
        leader: Option<NodeId>,
        context: &NodeContext,
    ) -> bool {
        let before = self.of(group, context);
        let known = leader.map(|it| (it, context.now()));
        self.nodes.with(|all| all.insert(group, known));
        leader.is_some() && leader != before
    }

    /// The latest time of a shard that an answer has reported.
    pub(crate) fn time(&self, shard: ShardId) -> Time {
        self.times.with(|known| known.get(&shard).copied().unwrap_or_default())
    }

    /// Records the time of a shard from one of its answers. It may fall: a new leader continues from the last record.
    fn learn_time(&self, shard: ShardId, time: Time) {
        // Requests that never reached the executor are answered without a time.
        if time != Time::default() {
            self.times.with(|known| known.insert(shard, time));
        }
    }
}

// Answers that are too long for a message. The leader holds their bytes, and the node that has asked pulls them in parts,
// on the lane of bulk data.

/// Most bytes of the answers in one message.
const INLINE_BYTES_MAX: usize = 2 * ANSWER_BYTES_MAX;

/// A node that holds this many bytes takes no further long answers.
const HELD_BYTES_MAX: usize = 1 << 30;

/// Bytes of a part.
const PART_BYTES: usize = 256 << 10;

/// Parts that are on their way at once.
const PARTS_AT_ONCE: usize = 4;

/// Timeout for a part, and the number of attempts.
const PART_TIMEOUT: Duration = Duration::from_secs(2);
const PART_ATTEMPTS: u32 = 3;

const ANSWER_PART_LANE: TransportLane = TransportLane::bulk(0);

/// Buffered answers by [`LongAnswerHandle::id`], and whether a part was requested recently.
pub(crate) type BufferedAnswers = Shared<BTreeMap<u64, (Vec<Bytes>, bool)>>;

/// Handle of answers that the leader buffers for pulling.
#[data(json)]
pub struct LongAnswerHandle {
    id: u64,
    /// The length of each outcome.
    lengths: Vec<u32>,
}

/// Request for one part of buffered answers.
#[data(json)]
#[derive(Copy)]
pub struct AnswerPart {
    id: u64,
    outcome: u32,
    offset: u32,
}

impl Router {
    /// The reply that carries answers to another node.
    fn reply_with(&self, mut answers: Vec<ShardResponse>, time: Time) -> NodeReply {
        let bytes: usize = outcomes(&mut answers).map(|it| it.len()).sum();
        if bytes <= INLINE_BYTES_MAX {
            return NodeReply::Answers(answers, time);
        }
        let (router, id) = (self.clone(), self.peers().context().seed());
        let held: Vec<_> = outcomes(&mut answers).map(|it| it.slice(..)).collect();
        let lengths =
            held.iter().map(|it| it.len().try_into().expect("within the limit")).collect();
        let is_held = self.held_answers().with(|all| {
            let total: usize = all.values().flat_map(|it| &it.0).map(Bytes::len).sum();
            if total < HELD_BYTES_MAX {
                all.insert(id, (held, true));
            }
            total < HELD_BYTES_MAX
        });
        if !is_held {
            drop_longest(&mut answers);
            return NodeReply::Answers(answers, time);
        }
        outcomes(&mut answers).for_each(Bytes::clear);
        // The other node may have gone.
        self.peers().context().spawn(async move {
            while router
                .held_answers()
                .with(|all| all.get_mut(&id).is_some_and(|it| take(&mut it.1)))
            {
                router.peers().context().sleep(PART_ATTEMPTS * PART_TIMEOUT).await;
            }
            router.held_answers().with(|all| all.remove(&id));
        });
        NodeReply::Held(answers, time, LongAnswerHandle { id, lengths })
    }

    /// Answers a [`NodeMessage::Part`]. The response is empty if the answers are no longer buffered.
    pub(crate) fn send_part(&self, part: AnswerPart, question: Option<PeerRequest>) {
        let Some(question) = question else {
            return drop(self.held_answers().with(|all| all.remove(&part.id)));
        };
        let outcome = self.held_answers().with(|all| {
            let (outcomes, is_used) = all.get_mut(&part.id)?;
            *is_used = true;
            outcomes.get(part.outcome as usize).cloned()
        });
        let rest =
            outcome.as_ref().and_then(|it| it.get(part.offset as usize..)).unwrap_or_default();
        self.peers().answer(question, &rest[..rest.len().min(PART_BYTES)]);
    }

    /// Pulls the bytes of answers from the node that buffers them.
    pub(crate) async fn pull(
        &self,
        node: NodeId,
        mut answers: Vec<ShardResponse>,
        LongAnswerHandle { id, lengths }: LongAnswerHandle,
    ) -> Result<Vec<ShardResponse>, NoAnswer> {
        let mut wanted = Vec::new();
        for (outcome, length) in (0..).zip(&lengths) {
            wanted.extend((0..*length).step_by(PART_BYTES).map(|offset| AnswerPart {
                id,
                outcome,
                offset,
            }));
        }
        let mut pulled: Vec<_> =
            lengths.iter().map(|it| Vec::with_capacity(*it as usize)).collect();
        let parts = stream::iter(wanted).map(|it| self.pull_part(node, it)).buffered(PARTS_AT_ONCE);
        let ended = parts
            .map_ok(|(outcome, bytes)| pulled[outcome as usize].extend_from_slice(&bytes))
            .try_collect::<()>()
            .await;
        let done = NodeMessage::Part(AnswerPart { id, outcome: 0, offset: 0 });
        self.peers().notify(node, ANSWER_PART_LANE, PeerTopic::Node, &done.encode());
        outcomes(&mut answers).zip(pulled).for_each(|(to, bytes)| *to = bytes.into());
        ended.map(|()| answers)
    }

    async fn pull_part(&self, node: NodeId, part: AnswerPart) -> Result<(u32, Bytes), NoAnswer> {
        let message = NodeMessage::Part(part).encode();
        for _ in 0..PART_ATTEMPTS {
            match self
                .peers()
                .ask(node, ANSWER_PART_LANE, PART_TIMEOUT, PeerTopic::Node, &message)
                .await
            {
                Ok(bytes) if !bytes.is_empty() => return Ok((part.outcome, bytes)),
                Err(NoAnswer) if !self.is_down(node) => {}
                Ok(_) | Err(NoAnswer) => break,
            }
        }
        Err(NoAnswer)
    }
}

/// Keeps the shortest answers that fit into a message. The asking node retries the others.
fn drop_longest(answers: &mut [ShardResponse]) {
    let length = |answer: &ShardResponse| match answer {
        ShardResponse::Outcome(outcome) => outcome.bytes().len(),
        ShardResponse::Failure(_) => 0,
    };
    let mut by_length: Vec<_> = answers.iter_mut().map(|it| (length(it), it)).collect();
    by_length.sort_by_key(|it| it.0);
    let mut total = 0;
    for (bytes, answer) in by_length {
        total += bytes;
        if total > INLINE_BYTES_MAX {
            // A command has committed, and `Overloaded` would say that nothing has happened.
            *answer = ShardResponse::Failure(ShardFailure::Unknown);
        }
    }
}

fn outcomes(answers: &mut [ShardResponse]) -> impl Iterator<Item = &mut Bytes> {
    answers.iter_mut().filter_map(|it| match it {
        ShardResponse::Outcome(EncodedOutcome::Reply(bytes) | EncodedOutcome::Refusal(bytes)) => {
            Some(bytes)
        }
        ShardResponse::Failure(_) => None,
    })
}

// Diagnosis of a lost quorum, for the messages that operators read.

impl Router {
    /// Describes which nodes are down and what to do, if one of these shards has no majority of voters that are up. It
    /// asks no other node.
    pub fn lost_quorum(&self, shards: impl RangeBounds<ShardId>) -> Option<String> {
        let (metadata, mut names) = (self.metadata(), BTreeSet::new());
        for shard in metadata.shards().filter(|it| shards.contains(it)) {
            // While a shard moves, its assignment is ahead of its voters.
            let voters: Vec<_> = match self.hosted(shard).and_then(|it| it.group) {
                Some(group) => group.status().voters.iter().map(|it| NodeId(it.node)).collect(),
                None => metadata.members(shard).iter().map(|it| NodeId(it.node)).collect(),
            };
            let down = || voters.iter().filter(|it| self.is_down(**it));
            if 2 * down().count() >= voters.len() {
                names.extend(down().filter_map(|it| Some(&metadata.nodes.get(it)?.name[..])));
            }
        }
        let names = Vec::from_iter(names).join(", ");
        (!names.is_empty()).then(|| {
            format!(
                "There is no quorum, because these nodes do not answer: {names}. Start them with their data folders, \
                 or mend the network. {ADVICE}"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use cluster::request::RequestId;
    use entity::Caller;

    use super::*;

    const SHARD: ShardId = ShardId(0);

    fn command() -> EntityRequest {
        let id = RequestId::Inside { sender: 1, number: 1, birth: Time(1), acknowledged: 0 };
        EntityRequest {
            to: EntityAddress { kind: 1, key: Vec::new() },
            caller: Caller::Anyone,
            verb: RequestKind::Command(id),
            tag: 1,
            body: Bytes::new(),
            trace: Trace::default(),
        }
    }

    fn end(attempts: Vec<Option<ShardFailure>>) -> (bool, ShardResponse) {
        let mut open = PendingRequests::new(SHARD, vec![command()]);
        for attempt in attempts {
            assert!(!open.is_settled(), "another attempt makes no sense");
            open.answered(SHARD, attempt.map(|it| vec![ShardResponse::Failure(it)]));
        }
        let is_settled = open.is_settled();
        (is_settled, open.end().remove(0))
    }

    #[test]
    fn a_request_that_never_arrived_is_safe_to_retry() {
        let moved = ShardResponse::Failure(ShardFailure::Moved);
        assert_eq!(end(vec![]), (false, moved.clone()));
        assert_eq!(end(vec![Some(ShardFailure::Moved)]), (false, moved));
        assert_eq!(
            end(vec![Some(ShardFailure::Moved), Some(ShardFailure::Overloaded)]),
            (true, ShardResponse::Failure(ShardFailure::Overloaded))
        );
    }

    #[test]
    fn a_request_that_may_have_arrived_has_an_unknown_outcome() {
        let unknown = ShardResponse::Failure(ShardFailure::Unknown);
        for last in [ShardFailure::Moved, ShardFailure::Overloaded, ShardFailure::Unknown] {
            assert_eq!(end(vec![None, Some(last)]), (false, unknown.clone()));
        }
        for last in [ShardFailure::TooManyKeys, ShardFailure::Panicked, ShardFailure::Expired] {
            assert_eq!(end(vec![None, Some(last.clone())]), (true, unknown.clone()));
            assert_eq!(end(vec![Some(ShardFailure::Unknown), Some(last)]), (true, unknown.clone()));
        }
    }

    #[test]
    fn what_is_always_so_is_said_even_in_doubt() {
        let malformed = ShardResponse::Failure(ShardFailure::Malformed);
        assert_eq!(end(vec![None, Some(ShardFailure::Malformed)]), (true, malformed));
    }

    #[test]
    fn an_outcome_settles_it() {
        let mut open = PendingRequests::new(SHARD, vec![command(), command()]);
        open.answered(SHARD, None);
        let done = ShardResponse::Outcome(EncodedOutcome::Reply(Bytes::new()));
        open.answered(SHARD, Some(vec![done.clone(), ShardResponse::Failure(ShardFailure::Moved)]));
        assert_eq!(open.unsettled().count(), 1);
        assert_eq!(open.end(), [done, ShardResponse::Failure(ShardFailure::Unknown)]);
    }

    #[test]
    fn a_full_node_drops_only_the_answers_that_do_not_fit() {
        let reply =
            |bytes: usize| ShardResponse::Outcome(EncodedOutcome::Reply(vec![0_u8; bytes].into()));
        let [moved, unknown] =
            [ShardFailure::Moved, ShardFailure::Unknown].map(ShardResponse::Failure);
        let mut answers =
            [reply(INLINE_BYTES_MAX), reply(2), moved.clone(), reply(ANSWER_BYTES_MAX)];
        drop_longest(&mut answers);
        assert_eq!(answers, [unknown, reply(2), moved, reply(ANSWER_BYTES_MAX)]);
    }
}
