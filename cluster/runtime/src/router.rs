//! Request router: finds the leader of a shard and retries until it answers or the deadline passes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::ExecutorInput;
use cluster::meta::ClusterMetadata;
use cluster::request::{Answer, Failure, Request};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::{Lane, NodeId};
use entity::{Address, Time};
use raft::group::{Group, Status};
use raft::peers::{NoAnswer, Peers, Topic};
use tasks::{Moment, Shared};
use tokio::sync::{oneshot, watch};

use crate::detector::SILENCE_MAX;
use crate::follow::message::{Frame, Watch, Watched};
use crate::health::NodeHealth;
use crate::hosted::HostedGroup;
pub use crate::hosted::HostedShard;
use crate::leaders::LeaderCache;
use crate::long_answers::HeldAnswers;
use crate::open::PendingRequests;
use crate::pause;
use crate::reads::Reads;
use crate::shard::{ShardInbox, ShardInput};
use crate::tracer::Tracer;
use crate::wire::{Members, Message, Reply};

/// Timeout of an attempt without a sign of progress, after which the next node is tried.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// Most nodes that are asked in turn for the members of a group: a node's hint about the leader only
/// helps the next attempt.
const REDIRECTS_MAX: u32 = 3;

/// The lane for all traffic except replication. Its number is far above every group's.
pub(crate) const LANE: Lane = Lane::usual(1 << 31);

/// Routes requests and messages to the leader of any shard. Clones share state.
#[derive(Clone)]
pub struct Router(Arc<RouterInner>);

struct RouterInner {
    peers: Peers,
    roster: watch::Receiver<Arc<ClusterMetadata>>,
    /// Nodes to ask for the meta group while this node has no roster.
    seeds: Vec<NodeId>,
    hosted: Shared<BTreeMap<GroupId, HostedGroup>>,
    leaders: LeaderCache,
    health: Arc<NodeHealth>,
    /// Messages handed to shards whose leader was unknown.
    guesses: Shared<u32>,
    tracer: Arc<Tracer>,
    held: HeldAnswers,
}

#[derive(Debug)]
pub(crate) enum RouteTarget {
    Here(ShardInbox),
    There(NodeId),
    Nowhere,
}

impl Router {
    /// `seeds` are asked for the meta group while the roster is empty. Nodes that `health` counts as down are skipped.
    pub(crate) fn new(
        peers: Peers,
        roster: watch::Receiver<Arc<ClusterMetadata>>,
        seeds: Vec<NodeId>,
        health: Arc<NodeHealth>,
    ) -> Self {
        let (hosted, guesses, held) = Default::default();
        let (leaders, tracer) = (LeaderCache::default(), Arc::default());
        Self(Arc::new(RouterInner {
            peers,
            roster,
            seeds,
            hosted,
            leaders,
            health,
            guesses,
            tracer,
            held,
        }))
    }

    /// The nodes and shards as this node knows them.
    pub fn roster(&self) -> Arc<ClusterMetadata> {
        self.0.roster.borrow().clone()
    }

    /// The shard of an address, by this node's roster.
    pub(crate) fn shard_for(&self, to: &Address) -> Result<ShardId, Failure> {
        self.0.roster.borrow().shard_for(to)
    }

    /// Subscribes to changes of the roster.
    pub fn rosters(&self) -> watch::Receiver<Arc<ClusterMetadata>> {
        self.0.roster.clone()
    }

    /// Whether an operator is draining this node.
    pub fn is_drained(&self) -> bool {
        self.roster().drains.contains_key(&self.peers().me())
    }

    /// Whether the failure detector counts a node as down.
    pub(crate) fn is_down(&self, node: NodeId) -> bool {
        self.0.health.detector.is_down(node)
    }

    /// Whether the process of a member of a group has ended a moment ago, so that an election may be under way.
    pub(crate) fn has_just_lost_member(&self, group: GroupId) -> bool {
        let (detector, now) = (&self.0.health.detector, self.peers().context().now());
        let members = self.roster().group_members(group).into_iter();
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
        let members = self.roster().group_members(group).into_iter();
        members.map(|it| self.round_trip(NodeId(it.node))).max().unwrap_or_default()
    }

    pub(crate) fn held_answers(&self) -> &HeldAnswers {
        &self.0.held
    }

    pub(crate) fn hosted_groups(&self) -> &Shared<BTreeMap<GroupId, HostedGroup>> {
        &self.0.hosted
    }

    /// The group of a shard, as far as this node knows.
    pub(crate) fn group_of(&self, shard: ShardId) -> GroupId {
        self.0.roster.borrow().group_of(shard)
    }

    /// Waits until something is true of the roster.
    pub(crate) async fn wait_for(&self, is_true: impl Fn(&ClusterMetadata) -> bool) {
        if self.rosters().wait_for(|it| is_true(it)).await.is_err() {
            // The node has ended.
            std::future::pending::<()>().await;
        }
    }

    /// The latest time of a shard that an answer has reported. A sender whose clock is behind uses
    /// it as the birth of its commands.
    pub fn time(&self, shard: ShardId) -> Time {
        self.0.leaders.time(shard)
    }

    pub(crate) fn learn_time(&self, shard: ShardId, time: Time) {
        self.0.leaders.learn_time(shard, time);
    }

    /// Sends requests to entities of one shard, and returns the answers in order. Retries keep their command ids, last
    /// until `deadline` by this node's clock, and follow entities that a split moves.
    pub async fn ask(
        &self,
        shard: ShardId,
        requests: Vec<Request>,
        deadline: Moment,
    ) -> Vec<Answer> {
        self.ask_until(shard, requests, deadline, deadline).await
    }

    /// Like [`Router::ask`], for a caller that stops waiting at `wanted_until`.
    pub(crate) async fn ask_until(
        &self,
        shard: ShardId,
        requests: Vec<Request>,
        mut deadline: Moment,
        wanted_until: Moment,
    ) -> Vec<Answer> {
        let (context, mut attempt) = (self.0.peers.context(), 0);
        let mut open = PendingRequests::new(requests);
        loop {
            // During a split the parent is asked first, then the child.
            let roster = self.roster();
            let homes = |it: &Request| {
                let home = roster.shard_for(&it.to).unwrap_or(shard);
                [home, roster.next_shard_for(&it.to).unwrap_or(home)]
            };
            let mut asked = None;
            while let Some(next) =
                open.unsettled().flat_map(homes).filter(|it| Some(*it) > asked).min()
            {
                let is_asked = |it: &Request| homes(it).contains(&next);
                let requests = open.unsettled().filter(|it| is_asked(it)).cloned().collect();
                let asking = || self.attempt(next, requests, attempt, wanted_until);
                let answers = if wanted_until > deadline {
                    // Boxed, to keep the future of other requests small.
                    Box::pin(self.await_long(next, asking(), &mut deadline, wanted_until)).await
                } else {
                    asking().await
                };
                open.answered(is_asked, answers.ok());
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
            if Box::pin(pause::or_news(pause, self, shard)).await {
                attempt = 0;
            }
        }
        Reads::current().inspect(|it| it.saw(context.now(), Duration::ZERO));
        open.end()
    }

    /// Picks the node for an attempt: the cached leader, else the leader known to the local member. On every second
    /// attempt, or without either, it tries the members in turn. It skips nodes that count as down, unless all do.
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
        let roster = self.roster();
        let members = roster.group_members(group).into_iter().map(|it| NodeId(it.node));
        let mut others: Vec<_> = members.filter(|it| *it != me).collect();
        if group == META.0 && roster.members(META).is_empty() {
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
    pub async fn members(&self, group: GroupId) -> Option<Members> {
        if probe::buggify!(MembersUnsaid) {
            return None;
        }
        let first = self.guess();
        for attempt in 0..REDIRECTS_MAX {
            let reply = if self.with_group(group, |it| it.led.is_some()) == Some(true) {
                Ok(self.members_here(group).await)
            } else {
                let node = self.leader_of(group, first.wrapping_add(attempt))?;
                self.ask_leader(group, node, Message::Members(ShardId(group)), ATTEMPT_TIMEOUT)
                    .await
            };
            if let Ok(Reply::Members(members)) = reply {
                return Some(members);
            }
        }
        None
    }

    /// Sends a subscription poll to the leader of a shard. None if the leader does not know the session.
    pub(crate) async fn watch(
        &self,
        shard: ShardId,
        watch: Watch,
    ) -> Result<Option<Watched>, NoAnswer> {
        let (context, me) = (self.0.peers.context(), self.0.peers.me());
        let reply = match self.target(shard, self.guess()) {
            RouteTarget::Here(_) => {
                let answer = self.watch_here(shard, me, watch);
                let answer = tokio::time::timeout(context.true_time(ATTEMPT_TIMEOUT), answer);
                answer.await.map_err(|_late| NoAnswer)?
            }
            RouteTarget::There(node) => {
                self.ask_leader(
                    self.group_of(shard),
                    node,
                    Message::Watch(shard, watch),
                    ATTEMPT_TIMEOUT,
                )
                .await?
            }
            RouteTarget::Nowhere => return Err(NoAnswer),
        };
        if let Reply::Watched(watched) = reply { Ok(watched) } else { Err(NoAnswer) }
    }

    /// Handles a subscription poll for a shard that this node may lead.
    pub(crate) async fn watch_here(&self, shard: ShardId, from: NodeId, watch: Watch) -> Reply {
        let hosted = self.hosted(shard).unwrap_or_default();
        if let Some(inbox) = hosted.inbox.filter(|_| !probe::buggify!(WatchUnanswered)) {
            let (sender, receiver) = oneshot::channel();
            let is_sent = inbox.send(ShardInput::Watch(from, watch, sender)).is_ok();
            // An activation that ends without answering has not confirmed its leadership.
            if is_sent && let Ok(watched) = receiver.await {
                return Reply::Watched(watched);
            }
        }
        Reply::NotHere(hosted.group.and_then(|it| it.leader_node()))
    }

    /// Asks a node that may lead a group.
    async fn ask_leader(
        &self,
        group: GroupId,
        node: NodeId,
        message: Message,
        limit: Duration,
    ) -> Result<Reply, NoAnswer> {
        let asked = self.0.peers.ask(node, LANE, limit, Topic::Node, &message.encode()).await;
        self.reply_of_leader(group, node, asked)
    }

    /// Decodes the reply of a node that may lead a group, and updates the leader cache from it.
    pub(crate) fn reply_of_leader(
        &self,
        group: GroupId,
        node: NodeId,
        asked: Result<Bytes, NoAnswer>,
    ) -> Result<Reply, NoAnswer> {
        let reply = asked.and_then(|bytes| Reply::decode(&bytes).map_err(|_layout| NoAnswer));
        if let Ok(Reply::NotHere(leader)) = &reply {
            probe::sometimes!(Redirected, leader.is_some());
            self.learn_of_group(group, leader.filter(|it| *it != node));
        } else if reply.is_err() {
            self.learn_of_group(group, None);
        }
        reply
    }

    /// Asks another node. None: it counts as down, or does not answer in time.
    pub(crate) async fn ask_node(&self, node: NodeId, message: Message) -> Option<Reply> {
        if self.0.health.detector.is_down(node) {
            return None;
        }
        let reply =
            self.0.peers.ask(node, LANE, ATTEMPT_TIMEOUT, Topic::Node, &message.encode()).await;
        Reply::decode(&reply.ok()?).ok()
    }

    /// Sends what has changed in a shard to a node that follows it.
    pub(crate) fn send_frame(&self, to: NodeId, shard: ShardId, frame: Frame) {
        let body = Message::Frame(shard, frame).encode();
        for _ in 0..=u8::from(probe::buggify!(FrameTwice)) {
            self.0.peers.notify(to, LANE, Topic::Node, &body);
        }
    }

    /// Answers with the members of a group, if this node leads it.
    pub(crate) async fn members_here(&self, group: GroupId) -> Reply {
        let group = self.group(group);
        let leader = group.as_ref().and_then(Group::leader_node);
        if let Some(group) = group
            && (group.leading_term().is_some() && group.is_confirmed().await
                || probe::mutant!(MembersUnconfirmed))
        {
            let Status { voters, learners, is_changing, .. } = group.status();
            return Reply::Members(Members { voters, learners, is_changing });
        }
        Reply::NotHere(leader.filter(|it| *it != self.0.peers.me()))
    }

    /// Counts what is sent to shards, so that a repeat tries another member.
    fn guess(&self) -> u32 {
        self.0.guesses.with(|it| {
            *it = it.wrapping_add(2);
            *it
        })
    }

    /// Passes input to a shard, if its leader is found. There is no confirmation: senders resend what
    /// matters.
    pub fn hand(&self, shard: ShardId, input: ExecutorInput, message: impl FnOnce() -> Message) {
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
                self.0.peers.notify(node, LANE, Topic::Node, &body);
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
            let body = Message::Elsewhere(shard, leader).encode();
            return self.0.peers.notify(from, LANE, Topic::Node, &body);
        };
        if inbox.send(ShardInput::Input(input)).is_err() {
            tracing::debug!(shard = shard.0, "shard queue full");
        }
    }
}
