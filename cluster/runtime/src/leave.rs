//! Graceful shutdown: a node transfers its leaderships before it ends, so that no request waits for an
//! election.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::meta::RaftMember;
use cluster::slots::ShardId;
use cluster::transport::{NodeId, TransportLane};
use futures::future::join_all;
use raft::group::RaftGroup;
use raft::peers::PeerTopic;
use tasks::Moment;
use tokio::sync::watch;

use crate::detector::FailureDetector;
use crate::membership;
use crate::router::Router;
use crate::wire::{NodeHeartbeat, NodeMessage, NodeReply};

/// Timeout for transferring all leaderships, once volatile entities are saved. The remaining groups hold elections, as
/// after a crash.
pub const LEAVE_MAX: Duration = Duration::from_secs(2);

/// Extra time for saving volatile entities. Service managers commonly kill a process 30 seconds after the stop signal.
const SAVING_MAX: Duration = Duration::from_secs(15);

/// Poll interval while handing over leadership.
const PERIOD: Duration = Duration::from_millis(20);

/// How quickly a node must answer, beyond its round trip, to qualify as a successor.
const ALIVE: Duration = Duration::from_millis(100);

/// Longest wait until the other nodes have the shutdown notice.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a node keeps answering that it leads nothing after its shutdown notice has arrived: requests that were sent
/// before are still in flight.
const FAREWELL: Duration = Duration::from_millis(50);

/// Signals the graceful shutdown of this node.
#[derive(Debug, Default)]
pub(crate) struct ShutdownSignal(watch::Sender<Option<ShutdownState>>);

#[derive(Clone, Copy, Debug)]
struct ShutdownState {
    began_at: Moment,
    deadline: Moment,
}

impl ShutdownSignal {
    /// Marks the node as leaving.
    fn begin(&self, now: Moment) {
        self.0.send_replace(Some(ShutdownState { began_at: now, deadline: now + LEAVE_MAX }));
    }

    /// Waits until the node is leaving.
    async fn begun(&self) {
        // Cannot fail: `self` owns the sender.
        self.0.subscribe().wait_for(Option::is_some).await.map(drop).ok();
    }

    pub(crate) fn is_begun(&self) -> bool {
        self.0.borrow().is_some()
    }

    /// Moves the deadline of a node that is leaving, because a shard is still saving volatile entities.
    pub(crate) fn prolong(&self, now: Moment) {
        self.0.send_if_modified(|leaving| {
            if let Some(it) = leaving {
                it.deadline = now.min(it.began_at + SAVING_MAX) + LEAVE_MAX;
            }
            // No notification is needed: the deadline is polled.
            false
        });
    }

    fn is_overdue(&self, at: Moment) -> bool {
        self.0.borrow().is_some_and(|it| at >= it.deadline)
    }
}

/// Hands over every shard that this node leads, as long as another node stays, then sends a shutdown notice
/// that names the new leaders. Its votes are needed until it knows them.
pub(crate) async fn leave(shards: &Router, leave: &ShutdownSignal, detector: &FailureDetector) {
    let context = shards.peers().context();
    leave.begin(context.now());
    while is_needed(shards)
        && !leave.is_overdue(context.now())
        && may_any_stay(shards, detector).await
    {
        context.sleep(PERIOD).await;
    }
    let farewell = NodeMessage::Ending(leaders(shards)).encode();
    for node in others(shards) {
        shards.peers().notify(node, TransportLane::CONTROL, PeerTopic::Node, &farewell);
    }
    // A lane keeps its order, so a node that answers a probe has the notice.
    let delivered = |node| async move {
        let deadline = context.now() + NOTICE_TIMEOUT;
        while !detector.is_down(node)
            && context.now() < deadline
            && probe_node(shards, node, TransportLane::CONTROL).await.is_none()
        {
            context.sleep(PERIOD).await;
        }
    };
    join_all(others(shards).into_iter().map(delivered)).await;
    context.sleep(FAREWELL).await;
}

/// Waits for the shutdown to begin, and then for successors to lead a group.
pub(crate) async fn successors(
    shards: &Router,
    leave: &ShutdownSignal,
    group: &RaftGroup,
) -> Vec<RaftMember> {
    leave.begun().await;
    heirs(shards, group).await
}

/// Waits until a shutdown has only just enough time left to transfer leadership.
pub(crate) async fn hurry(leave: &ShutdownSignal, group: &RaftGroup) {
    leave.begun().await;
    loop {
        group.context().sleep(PERIOD).await;
        if leave.is_overdue(group.context().now() + LEAVE_MAX / 4) {
            return;
        }
    }
}

/// Waits until this replica is assigned a new member id, and then for successors. Leadership has to move first: the new
/// member cannot start while this one leads, and the group would not remove this one before the new one runs.
pub(crate) async fn superseded(shards: &Router, group: &RaftGroup) -> Vec<RaftMember> {
    let member = group.member();
    let is_later = |it: &RaftMember| {
        it.node == member.node && it.life > member.life && !probe::mutant!(SupersededLeaderStays)
    };
    shards.wait_for(|it| it.group_members(group.id()).iter().any(is_later)).await;
    probe::sometimes!(LeaderSuperseded);
    heirs(shards, group).await
}

/// Waits for members that can take over leadership. Healthy ones come first, and among them those that stay in the
/// group. An unhealthy leader is better than none.
async fn heirs(shards: &Router, group: &RaftGroup) -> Vec<RaftMember> {
    loop {
        let status = group.status();
        let voters = membership::voters(&shards.metadata().group_members(group.id()), &status);
        let voters = voters.into_iter().filter(|_| status.leads);
        let asked = voters.map(|it| membership::probe_successor(shards, group, &status, it));
        let there: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
        let of = |sign: NodeHeartbeat| there.iter().filter(move |it| it.0 == sign).map(|it| it.1);
        let heirs: Vec<_> = of(NodeHeartbeat::Fit).chain(of(NodeHeartbeat::Unfit)).collect();
        if !heirs.is_empty() {
            return heirs;
        }
        group.context().sleep(PERIOD).await;
    }
}

/// Sends a liveness probe to a node.
pub(crate) async fn probe_node(
    shards: &Router,
    node: NodeId,
    lane: TransportLane,
) -> Option<NodeHeartbeat> {
    let probe = NodeMessage::Probe.encode();
    let limit = probe::knob!(HeirPatience, ALIVE) + shards.round_trip(node);
    let asked = shards.peers().ask(node, lane, limit, PeerTopic::Node, &probe).await;
    match NodeReply::decode(&asked.ok()?) {
        Ok(NodeReply::Here(sign, _)) => Some(sign),
        Ok(_) | Err(_) => None,
    }
}

/// Whether a node is up, and not shutting down.
pub(crate) async fn stays(shards: &Router, node: NodeId, lane: TransportLane) -> bool {
    matches!(probe_node(shards, node, lane).await, Some(NodeHeartbeat::Fit | NodeHeartbeat::Unfit))
}

fn is_needed(shards: &Router) -> bool {
    let mut groups = shards.groups().into_iter();
    groups.any(|it| it.is_presumed_leader() || it.leader().is_none())
}

/// The leaders of the groups that have a replica here, where it is another node.
fn leaders(shards: &Router) -> BTreeMap<ShardId, NodeId> {
    let known =
        shards.groups().into_iter().filter_map(|it| Some((ShardId(it.id()), it.leader_node()?)));
    known.filter(|(_, node)| *node != shards.peers().me()).collect()
}

/// Whether any other node may stay: the last ones of a cluster that ends as a whole have no successor. One that does
/// not answer at once counts until it is found to be down, since either machine may be busy for a moment.
async fn may_any_stay(shards: &Router, detector: &FailureDetector) -> bool {
    let may_stay = |node| async move {
        match probe_node(shards, node, TransportLane::CONTROL).await {
            Some(sign) => matches!(sign, NodeHeartbeat::Fit | NodeHeartbeat::Unfit),
            None => !detector.is_down(node),
        }
    };
    join_all(others(shards).into_iter().map(may_stay)).await.into_iter().any(|it| it)
}

fn others(shards: &Router) -> Vec<NodeId> {
    let (metadata, me) = (shards.metadata(), shards.peers().me());
    metadata.nodes.keys().copied().filter(|it| *it != me).collect()
}
