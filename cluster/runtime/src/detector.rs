//! Failure detector: finds unresponsive nodes by missing heartbeats or a closed port, and begins
//! elections in the groups that they led. This is sooner than each group would notice by itself, with fewer heartbeats.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::meta::RaftMember;
use cluster::slots::ShardId;
use cluster::transport::{NodeId, TransportLane};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use raft::group::RaftGroup;
use raft::peers::PeerTopic;
use tasks::{Moment, Shared};
use tokio::time::timeout;

use crate::progress::ProgressMonitor;
use crate::readiness::Readiness;
use crate::router::Router;
use crate::skew::ClockVote;
use crate::wire::NodeMessage;

/// Interval between the heartbeats that a node sends.
const PERIOD: Duration = Duration::from_millis(200);

/// Silence after which a node counts as down.
pub(crate) const SILENCE_MAX: Duration = Duration::from_millis(800);

/// Time without a poll of the detector after which this node counts itself as stalled. It is far above the delays of a
/// busy node, and a request that has waited here can still be answered elsewhere within its deadline.
const STALL_MAX: Duration = Duration::from_secs(6);

/// Interval between probes of a port. A node is probed when it has been silent for half of it.
const PROBE_PERIOD: Duration = Duration::from_millis(50);

/// Messages within this time after a node's shutdown notice were already in flight, and do not mark it as
/// up again. No process restarts that quickly.
const ENDING_MAX: Duration = Duration::from_millis(300);

/// Failure detector based on the messages that this node has received; reports of third nodes do not count.
#[derive(Default)]
pub(crate) struct FailureDetector {
    heard: Shared<HeartbeatState>,
}

#[derive(Default)]
struct HeartbeatState {
    nodes: BTreeMap<NodeId, LastHeartbeat>,
    looked: Option<Moment>,
}

struct LastHeartbeat {
    at: Moment,
    is_down: bool,
    /// When its shutdown notice came.
    ended: Option<Moment>,
}

impl HeartbeatState {
    /// The last heartbeat of a node. An unknown node counts as having just sent one.
    fn of(&mut self, node: NodeId, now: Moment) -> &mut LastHeartbeat {
        self.nodes.entry(node).or_insert(LastHeartbeat { at: now, is_down: false, ended: None })
    }
}

impl FailureDetector {
    /// Records a message from a node. Returns whether it counted as down until then.
    pub(crate) fn heard(&self, node: NodeId, now: Moment) -> bool {
        self.heard.with(|heard| {
            let sign = heard.of(node, now);
            sign.at = now;
            let is_back = sign.ended.is_none_or(|it| now - it > ENDING_MAX) && sign.is_down;
            if is_back {
                (sign.is_down, sign.ended) = (false, None);
            }
            is_back
        })
    }

    /// Records that the process of a node ends. Returns whether it counted as up until then.
    fn ended(&self, node: NodeId, now: Moment) -> bool {
        self.heard.with(|heard| {
            let sign = heard.of(node, now);
            sign.ended = Some(now);
            !std::mem::replace(&mut sign.is_down, true)
        })
    }

    /// The nodes that have fallen silent since the last call.
    fn fallen(&self, others: &[NodeId], now: Moment) -> Vec<NodeId> {
        self.heard.with(|heard| {
            let looked = heard.looked.replace(now);
            // A long gap between polls means that this node was suspended itself.
            if looked.is_none_or(|it| now - it > 2 * probe::knob!(SignPeriod, PERIOD)) {
                heard.nodes.values_mut().for_each(|sign| sign.at = now);
            }
            let is_new = |node: &NodeId| {
                let sign = heard.of(*node, now);
                let silence = probe::knob!(SilenceMax, SILENCE_MAX);
                let is_down = now - sign.at > silence || probe::buggify!(FalseAlarm);
                is_down && !std::mem::replace(&mut sign.is_down, is_down)
            };
            others.iter().copied().filter(is_new).collect()
        })
    }

    /// The nodes that have been silent for longer than `duration`.
    pub(crate) fn silent(&self, duration: Duration, now: Moment) -> BTreeSet<NodeId> {
        let is_silent = |(node, sign): (&NodeId, &LastHeartbeat)| {
            (sign.is_down && now - sign.at > duration).then_some(*node)
        };
        self.heard.with(|heard| heard.nodes.iter().filter_map(is_silent).collect())
    }

    /// The nodes that count as up, and have been silent for longer than `duration`.
    fn quiet(&self, duration: Duration, now: Moment) -> BTreeSet<NodeId> {
        let is_quiet = |(node, sign): (&NodeId, &LastHeartbeat)| {
            (!sign.is_down && now - sign.at > duration).then_some(*node)
        };
        self.heard.with(|heard| heard.nodes.iter().filter_map(is_quiet).collect())
    }

    /// How long a node that counts as down has been silent.
    pub(crate) fn silence(&self, node: NodeId, now: Moment) -> Option<Duration> {
        let sign =
            |heard: &mut HeartbeatState| heard.nodes.get(&node).map(|it| (it.is_down, it.at));
        self.heard.with(sign).and_then(|(is_down, at)| is_down.then(|| now - at))
    }

    /// Whether the tasks of this node have stopped running.
    pub(crate) fn is_stalled(&self, now: Moment) -> bool {
        self.heard.with(|heard| heard.looked.is_some_and(|it| now - it > STALL_MAX))
    }

    /// Whether a node counts as down.
    pub(crate) fn is_down(&self, node: NodeId) -> bool {
        self.heard.with(|heard| heard.nodes.get(&node).is_some_and(|it| it.is_down))
    }
}

/// Sends heartbeats and checks those of other nodes, as long as the node lives.
pub(crate) async fn watch(shards: &Router, health: &Arc<NodeHealth>) {
    let (context, me) = (shards.peers().context().clone(), shards.peers().me());
    let sign = NodeMessage::Probe.encode();
    loop {
        context.tick(probe::knob!(SignPeriod, PERIOD)).await;
        let metadata = shards.metadata();
        let others: Vec<_> = metadata.nodes.keys().copied().filter(|it| *it != me).collect();
        for node in &others {
            shards.peers().notify(*node, TransportLane::CONTROL, PeerTopic::Node, &sign);
        }
        if probe::buggify!(ElectionCalled) {
            for group in shards.groups() {
                group.force_election().await;
            }
        }
        let fallen = health.detector.fallen(&others, context.now());
        // This node may be able to send but not to receive: the others should not wait for its answers.
        if !others.is_empty() && others.iter().all(|it| health.detector.is_down(*it)) {
            shards.peers().fall_silent();
            for node in &others {
                shards.peers().call(*node);
            }
        }
        for node in fallen {
            tracing::warn!(peer = node.0, "node unresponsive");
            fail_over(shards, health, node, &BTreeMap::new());
        }
    }
}

/// Probes the ports of silent nodes, as long as this one lives. If a process has died, its machine reports that at
/// once.
///
/// Idle nodes are probed too: the replica that has to call the election may not be the one that a client waits on.
pub(crate) async fn probe_ports(shards: &Router, health: &Arc<NodeHealth>) {
    let peers = shards.peers();
    loop {
        peers.context().tick(PROBE_PERIOD).await;
        let now = peers.context().now();
        for node in health.detector.quiet(PROBE_PERIOD / 2, now) {
            if peers.is_port_closed(node) && health.detector.ended(node, now) {
                probe::sometimes!(PortClosed);
                tracing::warn!(peer = node.0, "node has died: its port is closed");
                fail_over(shards, health, node, &BTreeMap::new());
            }
        }
    }
}

/// Handles a message from a node. If it counted as down, the leaders here replicate to it again at once: a
/// group may lose another member next.
pub(crate) fn heard(shards: &Router, health: &NodeHealth, node: NodeId) {
    let context = shards.peers().context();
    if !health.detector.heard(node, context.now()) {
        return;
    }
    // Requests sent while it was down will not be answered.
    shards.peers().give_up(node, PeerTopic::Raft);
    let groups = shards.groups();
    context.spawn(async move {
        for group in groups {
            group.resume_replication(node).await;
        }
    });
}

/// Handles a node's shutdown notice, which names the new leaders: requests stop waiting for its answers, and
/// elections do not wait for it to fall silent.
pub(crate) fn ends(
    shards: &Router,
    health: &Arc<NodeHealth>,
    node: NodeId,
    heirs: &BTreeMap<ShardId, NodeId>,
) {
    let now = shards.peers().context().now();
    tracing::info!(peer = node.0, "peer announced its shutdown");
    if node == shards.peers().me() || !health.detector.ended(node, now) {
        return;
    }
    fail_over(shards, health, node, heirs);
}

/// Fails over from a node that is down: starts elections in the groups that it led. Those with a successor in `heirs`
/// get a grace period first.
fn fail_over(
    shards: &Router,
    health: &Arc<NodeHealth>,
    node: NodeId,
    heirs: &BTreeMap<ShardId, NodeId>,
) {
    give_up(shards, node);
    for group in shards.groups() {
        let heir = heirs.get(&ShardId(group.id())).copied();
        if let Some(heir) = heir {
            shards.learn_of_group(group.id(), Some(heir));
        }
        // This node may not know the new leader yet, and an election would depose it.
        let grace = heir.map_or(Duration::ZERO, |_| STAGGER + shards.round_trip_max(group.id()));
        LeaderElection::new(shards, health, group, node).begin(grace);
    }
}

/// Fails the pending requests to a node. They may still have taken effect.
fn give_up(shards: &Router, node: NodeId) {
    shards.peers().give_up(node, PeerTopic::Rpc);
    let were_waiting = shards.peers().give_up(node, PeerTopic::Node);
    probe::sometimes!(FellWhileAsked, were_waiting);
}

// Leader elections after the failure of a node: the other members of each group that it may have led call them,
// one member after the other.

/// Length of one member's turn to call elections: it is likely to have won one by then.
const STAGGER: Duration = Duration::from_millis(250);

/// How quickly others have to answer for an election to be called, beyond their round trip.
const ANSWER_MAX: Duration = Duration::from_millis(100);

/// Elections that a member calls in its turn. The first may fail on a vote that it did not know of: another member has
/// stood before, and lost because its log was shorter.
const CALLS: u32 = 3;

/// Pause between a member's elections: far longer than one takes.
const CALL_PAUSE: Duration = Duration::from_millis(80);

/// Turns that each member gets. After them the groups rely on their own election timers.
const ROUNDS: usize = 3;

/// This node's part in electing a new leader for a group.
pub(crate) struct LeaderElection {
    router: Router,
    health: Arc<NodeHealth>,
    group: RaftGroup,
    /// The node that may have led the group, and counts as down.
    down: NodeId,
}

impl LeaderElection {
    /// An election in a group that the node `down` may have led.
    pub(crate) fn new(
        router: &Router,
        health: &Arc<NodeHealth>,
        group: RaftGroup,
        down: NodeId,
    ) -> Self {
        Self { router: router.clone(), health: Arc::clone(health), group, down }
    }

    /// Begins in the background, once `grace` has passed.
    pub(crate) fn begin(self, grace: Duration) {
        let context = self.router.peers().context().clone();
        let begin = context.now() + grace;
        context.spawn(async move { self.run(begin).await });
    }

    /// Calls elections until the group has a leader that is not down: one member after the other.
    async fn run(&self, begin: Moment) {
        let Self { health, group, down, .. } = self;
        let metadata = self.router.metadata();
        let members: Vec<_> = metadata.group_members(self.group.id()).into_iter().collect();
        let heirs: Vec<_> = members.iter().copied().filter(|it| it.node != down.0).collect();
        let Some(place) = heirs.iter().position(|it| *it == group.member()) else { return };
        let context = group.context();
        let leads = || group.leader_node().is_some_and(|it| it != *down);
        context.sleep_until(begin).await;
        let rank = if leads() { place } else { self.rank(&heirs, place).await };
        // An election takes two round trips: the reachability check, and the votes.
        let round_trip = self.router.round_trip_max(self.group.id());
        let pause = probe::knob!(CallPause, CALL_PAUSE) + round_trip;
        let stagger = probe::knob!(Stagger, STAGGER) + 2 * CALLS * round_trip;
        for turn in (rank..ROUNDS * heirs.len()).step_by(heirs.len()) {
            let due = begin + stagger * u32::try_from(turn).expect("a few copies");
            context.sleep(due - context.now()).await;
            // A node with a wrong clock would transfer leadership at once, so all others go first.
            if turn < heirs.len() && health.skew.is_wrong() {
                continue;
            }
            for call in 0..CALLS {
                if leads() || !health.detector.is_down(*down) {
                    return;
                }
                if context.now() - due + pause > stagger {
                    break;
                }
                // This node may be the partitioned one: it could not win, and its higher term would depose the leader
                // when it reconnects.
                if !self.is_quorum_there(&members).await {
                    continue;
                }
                probe::sometimes!(ElectionCalled);
                tracing::debug!(
                    group = group.id(),
                    term = group.status().term,
                    "calling a leader election"
                );
                // A forced election would abort the one before it, which may only be slow. A pre-vote does not.
                if call % 2 == 0 {
                    group.force_election().await;
                } else {
                    group.elect().await;
                }
                context.sleep(pause).await;
            }
        }
    }

    /// How many of the `heirs` have their turn before this one, which is at `place`. Longer logs come first, because a
    /// shorter one may get no votes. The assignment orders equal logs, and those that are not known in time.
    async fn rank(&self, heirs: &[RaftMember], place: usize) -> usize {
        let (Self { router, group, .. }, voters) = (self, self.group.status().voters);
        let limit = group.context().true_time(ANSWER_MAX + router.round_trip_max(group.id()));
        let can_stand = |it: &RaftMember| voters.contains(it) && !router.is_down(NodeId(it.node));
        let rivals = heirs.iter().enumerate().filter(|(at, it)| *at != place && can_stand(it));
        let orders = rivals.map(|(at, rival)| async move {
            let by_log = timeout(limit, group.compare_log(*rival)).await.ok().flatten();
            by_log.unwrap_or(Ordering::Equal).then(place.cmp(&at))
        });
        join_all(orders.collect::<Vec<_>>()).await.into_iter().filter(|it| it.is_gt()).count()
    }

    /// Whether enough members answer to elect this one.
    async fn is_quorum_there(&self, members: &[RaftMember]) -> bool {
        let (probe, me) = (NodeMessage::Probe.encode(), self.group.member());
        let others = members.iter().filter(|it| **it != me);
        let (peers, lane) = (self.router.peers(), TransportLane::CONTROL);
        let limit = ANSWER_MAX + self.router.round_trip_max(self.group.id());
        let ask =
            |it: &RaftMember| peers.ask(NodeId(it.node), lane, limit, PeerTopic::Node, &probe);
        let mut asked: FuturesUnordered<_> = others.map(ask).collect();
        let mut there = 1;
        while there * 2 <= members.len()
            && let Some(answer) = asked.next().await
        {
            there += usize::from(answer.is_ok());
        }
        there * 2 > members.len()
    }
}

// Node health: what a node knows of the failures of others, of the progress of its replicas, and of its clock.

/// Health of the cluster as one node sees it. Its tasks share one.
#[derive(Default)]
pub(crate) struct NodeHealth {
    /// Detects silent nodes.
    pub(crate) detector: FailureDetector,
    /// Tracks which nodes respond, and whether the replicas of this node apply their logs.
    pub(crate) progress: ProgressMonitor,
    /// Whether its replicas count for their quorums.
    pub(crate) readiness: Readiness,
    /// Whether the clock of this node is right.
    pub(crate) skew: ClockVote,
}

#[cfg(test)]
mod tests {
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    const OTHERS: [NodeId; 2] = [NodeId(2), NodeId(3)];

    async fn pass(
        context: &NodeContext,
        detector: &FailureDetector,
        heard: &[NodeId],
        times: u32,
    ) -> Vec<NodeId> {
        let mut fallen = Vec::new();
        for _ in 0..times {
            context.sleep(PERIOD).await;
            for node in heard {
                detector.heard(*node, context.now());
            }
            fallen.extend(detector.fallen(&OTHERS, context.now()));
        }
        fallen
    }

    #[tokio::test(start_paused = true)]
    async fn silence_is_noticed_once() {
        let (context, detector) =
            (NodeContext::new(1, ClockDrift::default()), FailureDetector::default());
        assert_eq!(pass(&context, &detector, &OTHERS, 10).await, []);
        assert_eq!(pass(&context, &detector, &[NodeId(2)], 10).await, [NodeId(3)]);
        assert!(detector.is_down(NodeId(3)) && !detector.is_down(NodeId(2)));
        let silence = |node| detector.silence(NodeId(node), context.now());
        assert_eq!((silence(2), silence(3)), (None, Some(10 * PERIOD)));
        assert_eq!(pass(&context, &detector, &OTHERS, 10).await, []);
        assert!(!detector.is_down(NodeId(3)));
        assert_eq!(pass(&context, &detector, &[], 10).await, OTHERS);
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_announces_its_shutdown_and_may_return() {
        let (context, detector) =
            (NodeContext::new(1, ClockDrift::default()), FailureDetector::default());
        assert_eq!(pass(&context, &detector, &OTHERS, 3).await, []);
        assert!(
            detector.ended(NodeId(3), context.now()) && !detector.ended(NodeId(3), context.now())
        );
        let other = NodeId(2);
        assert_eq!(pass(&context, &detector, &OTHERS, 1).await, [], "what was under way comes");
        assert!(detector.is_down(NodeId(3)) && !detector.is_down(other));
        assert_eq!(pass(&context, &detector, &[other], 10).await, [], "it is known");
        assert_eq!(pass(&context, &detector, &OTHERS, 3).await, []);
        assert!(!detector.is_down(NodeId(3)));
        assert_eq!(pass(&context, &detector, &[other], 10).await, [NodeId(3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_paused_node_suspects_no_others() {
        let (context, detector) =
            (NodeContext::new(1, ClockDrift::default()), FailureDetector::default());
        assert_eq!(pass(&context, &detector, &OTHERS, 3).await, []);
        context.sleep(Duration::from_mins(1)).await;
        assert_eq!(pass(&context, &detector, &OTHERS, 3).await, []);
    }
}
