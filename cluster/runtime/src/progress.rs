//! Health checks of replicas and nodes: detects a stalled disk, replicas that neither sync nor apply their entries, and
//! nodes that do not respond to requests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::sharing::GroupId;
use cluster::transport::{NodeId, TransportLane};
use futures::future::join_all;
use raft::group::RaftGroupStatus;
use raft::peers::PeerTopic;
use tasks::{Moment, Shared};
use wal::Appender;

use crate::host::HostParts;
use crate::skew::{self, ClockReading};
use crate::wire::{NodeMessage, NodeReply};

/// Poll interval for progress, and the timeout for the answers of other nodes.
const PERIOD: Duration = Duration::from_millis(500);

/// A node that has not answered for this long is unreachable.
const NEAR_MAX: Duration = Duration::from_secs(3);

/// A disk is stalled when one write to the log has waited this long. Cloud disks pause for a few seconds now and then.
const DISK_STALL_MAX: Duration = Duration::from_secs(10);

/// Tracks the progress of each replica, and the responsiveness of each node.
#[derive(Debug, Default)]
pub(crate) struct ProgressMonitor {
    steps: Shared<BTreeMap<GroupId, ReplicaProgress>>,
    asked: Shared<BTreeMap<NodeId, NodeProbeState>>,
}

#[derive(Debug, Default)]
struct NodeProbeState {
    /// When the last answered probe was sent.
    answered: Option<Moment>,
    /// Unanswered probes since then. Counted rather than timed: time also passes while this node is
    /// suspended.
    unanswered: u32,
    round_trip: Duration,
}

#[derive(Debug)]
struct ReplicaProgress {
    applied: u64,
    since: Moment,
}

impl ProgressMonitor {
    /// For how long a replica has had entries to sync or apply, and has made no progress.
    pub(crate) fn still(&self, group: GroupId, now: Moment) -> Duration {
        let since = self.steps.with(|steps| steps.get(&group).map(|it| it.since));
        since.map_or(Duration::ZERO, |since| now - since)
    }

    /// Whether a node has answered lately, so that both directions work.
    pub(crate) fn is_reachable(&self, node: NodeId, now: Moment) -> bool {
        let answered = self.asked.with(|it| it.get(&node).and_then(|it| it.answered));
        answered.is_some_and(|at| now - at < NEAR_MAX)
    }

    /// Whether the voters that have answered lately are a majority, together with this replica.
    pub(crate) fn is_quorum_near(&self, status: &RaftGroupStatus, now: Moment) -> bool {
        let nodes = status.voters.iter().map(|it| it.node);
        let near =
            nodes.filter(|it| *it == status.member.node || self.is_reachable(NodeId(*it), now));
        near.count() * 2 > status.voters.len()
    }

    /// The nodes that have not answered for `duration`, even if their own messages arrive.
    pub(crate) fn unresponsive(&self, duration: Duration) -> BTreeSet<NodeId> {
        let is_unresponsive = |(node, it): (&NodeId, &NodeProbeState)| {
            (PERIOD * it.unanswered > duration).then_some(*node)
        };
        self.asked.with(|asked| asked.iter().filter_map(is_unresponsive).collect())
    }

    /// Whether a node has answered nothing for a while.
    pub(crate) fn is_unresponsive(&self, node: NodeId) -> bool {
        let unanswered = self.asked.with(|it| it.get(&node).map_or(0, |it| it.unanswered));
        PERIOD * unanswered > NEAR_MAX
    }

    /// How long a node usually takes to answer. Zero before it has.
    pub(crate) fn round_trip(&self, node: NodeId) -> Duration {
        self.asked.with(|it| it.get(&node).map(|it| it.round_trip)).unwrap_or_default()
    }

    /// Records a probe of a node: when it was sent, and its round trip if it was answered.
    fn record(&self, node: NodeId, asked: Moment, took: Option<Duration>) {
        self.asked.with(|all| {
            let it = all.entry(node).or_default();
            *it = if let Some(took) = took {
                // It falls at once and rises slowly: one late answer says little about the distance.
                let rise = took.saturating_sub(it.round_trip) / 8;
                let round_trip = it.answered.map_or(took, |_| took.min(it.round_trip + rise));
                NodeProbeState { answered: Some(asked), unanswered: 0, round_trip }
            } else {
                NodeProbeState { unanswered: it.unanswered.saturating_add(1), ..*it }
            };
        });
    }

    /// Records a replica's applied index and the end of its log.
    fn seen(&self, group: GroupId, applied: u64, last: u64, now: Moment) {
        self.steps.with(|steps| {
            let step = steps.entry(group).or_insert(ReplicaProgress { applied, since: now });
            if applied != step.applied || applied >= last {
                *step = ReplicaProgress { applied, since: now };
            }
        });
    }

    fn keep(&self, is_here: impl Fn(GroupId) -> bool) {
        self.steps.with(|steps| steps.retain(|group, _| is_here(*group)));
    }
}

/// The index up to which a replica has both synced and applied its log. A follower applies what others have synced.
pub(crate) fn settled_index(log: &Appender, status: &RaftGroupStatus) -> u64 {
    status.applied.min(status.last.saturating_sub(log.group(status.group).unsynced_count()))
}

/// Watches the disk and the progress of every replica, as long as the node lives.
pub(crate) async fn watch_storage(parts: &HostParts) {
    let HostParts { router, appender, disk, health, .. } = parts;
    let context = router.peers().context();
    // Counted rather than timed: time also passes while this node is suspended.
    let (mut oldest, mut polls) = (None, 0_u32);
    loop {
        context.tick(PERIOD).await;
        let groups = router.groups();
        health.progress.keep(|id| groups.iter().any(|it| it.id() == id));
        for status in groups.iter().map(raft::group::RaftGroup::status) {
            let settled = settled_index(appender, &status);
            health.progress.seen(status.group, settled, status.last, context.now());
        }
        let before = std::mem::replace(&mut oldest, appender.oldest_unsynced());
        polls = if oldest.is_some() && oldest == before { polls.saturating_add(1) } else { 0 };
        let is_stalled = PERIOD * polls >= DISK_STALL_MAX;
        match (disk.set_stalled(is_stalled), is_stalled) {
            (false, true) => tracing::error!("disk stalled; giving up leadership of all shards"),
            (true, false) => tracing::info!("disk responds again"),
            (false, false) | (true, true) => {}
        }
    }
}

/// Probes every node periodically, as long as this one lives.
pub(crate) async fn watch(parts: &HostParts) {
    let router = &parts.router;
    let context = router.peers().context().clone();
    loop {
        let next = context.now() + context.until_tick(PERIOD);
        let nodes = skew::voters(parts);
        join_all(nodes.iter().map(|node| ask(parts, *node, nodes.len()))).await;
        parts.health.skew.vote(&parts.clock, skew::is_alone(parts), context.now());
        tokio::select! {
            biased;
            () = context.sleep_until(next) => {}
            () = skew::jumped(parts) => {}
        }
    }
}

async fn ask(parts: &HostParts, node: NodeId, node_count: usize) {
    let HostParts { router, health, clock, .. } = parts;
    if node == router.peers().me() {
        return;
    }
    let context = router.peers().context();
    let (probe, asked) = (NodeMessage::Probe.encode(), context.now());
    let answer =
        router.peers().ask(node, TransportLane::CONTROL, PERIOD, PeerTopic::Node, &probe).await;
    let answer = answer.map(|it| NodeReply::decode(&it));
    health.progress.record(node, asked, answer.is_ok().then(|| context.now() - asked));
    let Ok(Ok(NodeReply::Here(_, theirs))) = answer else { return };
    health.skew.record(clock, node, ClockReading::new(theirs, asked, context.now()), node_count);
}

#[cfg(test)]
mod tests {
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_does_not_answer_is_unresponsive() {
        let (context, progress, node) =
            (NodeContext::new(1, ClockDrift::default()), ProgressMonitor::default(), NodeId(2));
        let second = Duration::from_secs(1);
        progress.record(node, context.now(), Some(PERIOD));
        context.sleep(Duration::from_hours(1)).await;
        assert_eq!(progress.unresponsive(second), BTreeSet::new(), "nobody has asked");
        for count in 0..4 {
            assert_eq!(progress.unresponsive(second).contains(&node), count > 2);
            progress.record(node, context.now(), None);
        }
        assert!(!progress.is_reachable(node, context.now()));
        progress.record(node, context.now(), Some(PERIOD));
        assert_eq!(
            (progress.unresponsive(second), progress.is_reachable(node, context.now())),
            (BTreeSet::new(), true)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn only_what_could_be_applied_and_is_not_stands_still() {
        let (context, progress, group) =
            (NodeContext::new(1, ClockDrift::default()), ProgressMonitor::default(), 1);
        let mut still = Vec::new();
        let second = Duration::from_secs(1);
        for (applied, last) in [(5, 5), (5, 5), (5, 6), (5, 7), (6, 7), (6, 7), (7, 7)] {
            context.sleep(second).await;
            progress.seen(group, applied, last, context.now());
            still.push(progress.still(group, context.now()).as_secs());
        }
        assert_eq!(still, [0, 0, 1, 2, 0, 1, 0]);
        progress.keep(|_| false);
        context.sleep(second).await;
        assert_eq!(progress.still(group, context.now()), Duration::ZERO);
    }
}
