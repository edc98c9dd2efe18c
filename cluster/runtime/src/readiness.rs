//! Readiness: whether this node counts for the quorum of each of its groups, so that another node may stop.
//!
//! A replica counts if it is a voter and is current: it has lately passed the barrier of a
//! [strong read](raft::quorum_reads), which takes a leader, a quorum, and all committed entries.
//!
//! A replica that is being moved here does not affect a ready node until it has voted. Its group has all its votes
//! meanwhile, and otherwise every move would take a sound node out of service.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::meta::backups::RestoreStage;
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use futures::future::join_all;
use raft::group::RaftGroup;
use tasks::Shared;
use tokio::time::timeout;

use crate::host::HostParts;
use crate::node::Node;

/// Interval between the checks of a node whose replicas are all ready.
const PERIOD: Duration = Duration::from_secs(1);

/// Interval between the checks of any other node, and between attempts at a barrier.
const RETRY_PERIOD: Duration = Duration::from_millis(200);

/// A replica stops being current when it has not passed a barrier in this time. Elections and bursts of writes are shorter.
const BEHIND_AFTER: Duration = Duration::from_secs(10);

/// It becomes current when it passes one in this time. The gap to [`BEHIND_AFTER`] keeps readiness from flapping.
const CURRENT_WITHIN: Duration = Duration::from_secs(3);

/// Why a replica does not count for the quorum of its group.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum ReplicaUnreadyReason {
    /// It is not running.
    NotStarted,
    /// It knows no leader that responds.
    NoLeader,
    /// Too few nodes of the group respond for a quorum.
    NoQuorum,
    /// It has entries to sync or apply, and makes no progress.
    Stalled,
    /// It lacks entries that its group committed seconds ago.
    Behind,
    /// It has no vote yet.
    NotVoter,
}

/// Why a node is not ready.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NodeUnreadyReason {
    /// It does not know yet that it is in a cluster.
    NoCluster,
    /// The release of the cluster is too old, and is raised once all nodes run this program.
    BelowFloor,
    /// Its cluster was raised to the floor or restored, and the stored data is being migrated.
    DataMigration,
    /// Its disk does not complete writes.
    DiskStalled,
    /// Its replicas of these shards do not count.
    Shards(BTreeMap<ReplicaUnreadyReason, Vec<ShardId>>),
    /// The earlier node of its name is still in the cluster, so some group may still count on that one's vote.
    Replacing(NodeId),
}

/// The results of a node's readiness checks.
#[derive(Debug, Default)]
pub(crate) struct Readiness(Shared<ReadinessState>);

#[derive(Debug, Default)]
struct ReadinessState {
    phase: ReadinessPhase,
    /// The replicas that are current.
    current: BTreeMap<GroupId, RaftMember>,
    /// For each group that is assigned to this node: the last of its members that has been a current voter.
    voted: BTreeMap<GroupId, RaftMember>,
    /// Whether the node has seen its cluster below the floor, or being restored.
    has_old_data: bool,
    is_migrating: bool,
}

/// Decides in which groups the node has to vote.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum ReadinessPhase {
    /// The node is new, or was drained: it must vote in all groups that placement will give it.
    Joining,
    /// The node has not been ready since its start: it must vote in all groups assigned to it.
    #[default]
    Starting,
    /// The node must vote in the groups in which it has voted before.
    Serving,
}

impl Node {
    /// Whether this node counts for the quorum of each of its groups. It does not block, or contact another node.
    pub fn readiness(&self) -> Result<(), NodeUnreadyReason> {
        assess(self.parts())?;
        let is_migrating = self.parts().health.readiness.0.with(|it| it.is_migrating);
        if is_migrating { Err(NodeUnreadyReason::DataMigration) } else { Ok(()) }
    }

    /// Keeps the node from being ready, if its cluster was raised to the floor or restored since its start. Returns
    /// whether it was. Otherwise the cluster has served with its data before, and keeps serving.
    pub fn begin_data_migration(&self) -> bool {
        self.parts().health.readiness.0.with(|state| {
            state.is_migrating = state.has_old_data;
            state.is_migrating
        })
    }

    /// Lets the node be ready again.
    pub fn end_data_migration(&self) {
        self.parts().health.readiness.0.with(|it| it.is_migrating = false);
    }
}

impl Readiness {
    /// Notes that the node has started without any replica.
    pub(crate) fn start_empty(&self) {
        self.0.with(|it| it.phase = ReadinessPhase::Joining);
    }

    /// Notes whether metadata is that of a cluster which has yet to serve with its data.
    pub(crate) fn observe(&self, metadata: &ClusterMetadata) {
        let is_restoring = metadata.restore != RestoreStage::Done;
        self.0.with(|it| it.has_old_data |= metadata.is_below_floor() || is_restoring);
    }
}

/// Checks all replicas, as long as the node lives. They begin together, so their barriers share messages.
pub(crate) async fn watch(parts: &HostParts) {
    let context = parts.router.peers().context();
    loop {
        let period = if assess(parts).is_ok() { PERIOD } else { RETRY_PERIOD };
        context.tick(period).await;
        join_all(parts.router.groups().iter().map(|it| check(parts, it))).await;
    }
}

async fn check(parts: &HostParts, group: &RaftGroup) {
    let (state, id, member) = (&parts.health.readiness.0, group.id(), group.member());
    let was_current = state.with(|it| it.current.get(&id) == Some(&member));
    let limit = group.context().true_time(if was_current { BEHIND_AFTER } else { CURRENT_WITHIN });
    let has_passed = timeout(limit, pass_barrier(parts, id)).await == Ok(true);
    let status = group.status();
    state.with(|state| {
        if !has_passed {
            state.current.remove(&id);
            return;
        }
        state.current.insert(id, member);
        // In a joint configuration the voter that it replaces is still needed.
        if status.voters.contains(&member) && !status.is_changing {
            state.voted.insert(id, member);
        }
    });
}

/// Waits until this node's replica of a group has applied all that is committed. False if it stops before that.
async fn pass_barrier(parts: &HostParts, id: GroupId) -> bool {
    while let Some(group) = parts.router.group(id) {
        if parts.router.metadata().cluster.incarnation > 0
            && parts.quorum_reads.apply_logs(&group).await
        {
            return true;
        }
        group.context().tick(RETRY_PERIOD).await;
    }
    false
}

fn assess(parts: &HostParts) -> Result<(), NodeUnreadyReason> {
    let (metadata, me) = (parts.router.metadata(), parts.router.peers().me());
    if metadata.cluster.incarnation == 0 || !metadata.nodes.contains_key(&me) {
        return Err(NodeUnreadyReason::NoCluster);
    }
    if metadata.is_below_floor() {
        return Err(NodeUnreadyReason::BelowFloor);
    }
    let (assigned, predecessor) = (metadata.hosted(me), predecessor(&metadata, me));
    let is_drained = metadata.drains.contains_key(&me);
    let lacks_replicas = || {
        let copies = metadata.copies();
        metadata.assignments.values().any(|it| it.members.len() < copies)
    };
    parts.health.readiness.0.with(|state| {
        // A node may be restarted before it has finished joining.
        if is_drained
            || state.phase == ReadinessPhase::Starting && (assigned.is_empty() || lacks_replicas())
        {
            state.phase = ReadinessPhase::Joining;
        }
        if parts.disk.is_stalled() {
            return Err(NodeUnreadyReason::DiskStalled);
        }
        state.voted.retain(|group, _| assigned.contains_key(group));
        let required = state.required_votes(parts, &metadata, &assigned);
        // Every node follows the meta group. A replica that is being moved away may vote until its successor does.
        let running = parts.router.groups().into_iter().map(|it| it.id());
        let running = running.filter(|_| state.phase != ReadinessPhase::Serving);
        let groups: BTreeSet<_> = required.iter().copied().chain(running).chain([META.0]).collect();
        state.current.retain(|group, _| parts.router.group(*group).is_some());
        let mut unready: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for group in groups {
            let has_vote = |member| {
                let voted = state.voted.get(&group);
                !required.contains(&group)
                    || voted == Some(&member) && voted >= assigned.get(&group)
            };
            let why = match current_member(parts, group, &mut state.current) {
                Ok(member) if has_vote(member) => continue,
                Ok(_) => ReplicaUnreadyReason::NotVoter,
                Err(why) => why,
            };
            unready.entry(why).or_default().extend(metadata.shards_of(group));
        }
        // A group without shards is about to get its first, or to be dissolved.
        unready.retain(|_, shards| !shards.is_empty());
        if !unready.is_empty() {
            return Err(NodeUnreadyReason::Shards(unready));
        }
        if let Some(node) = predecessor {
            return Err(NodeUnreadyReason::Replacing(node));
        }
        if !is_drained {
            state.phase = ReadinessPhase::Serving;
        }
        Ok(())
    })
}

impl ReadinessState {
    /// The groups in which this node has to vote.
    fn required_votes(
        &self,
        parts: &HostParts,
        metadata: &ClusterMetadata,
        assigned: &BTreeMap<GroupId, RaftMember>,
    ) -> BTreeSet<GroupId> {
        let (me, assigned) = (parts.router.peers().me(), assigned.keys().copied());
        match self.phase {
            ReadinessPhase::Joining => {
                // The node may have joined to replace one that is down.
                let down =
                    metadata.nodes.keys().copied().filter(|it| parts.router.is_down(*it)).collect();
                let placement = metadata.group_placement(&down).into_iter();
                let placed = placement.filter(|it| it.1.contains(&me));
                placed.map(|it| it.0).chain(assigned).collect()
            }
            ReadinessPhase::Starting => assigned.collect(),
            ReadinessPhase::Serving => self.voted.keys().copied().collect(),
        }
    }
}

/// This node's member of a group, if it is current. One that has lost its quorum has to pass a barrier again.
fn current_member(
    parts: &HostParts,
    group: GroupId,
    current: &mut BTreeMap<GroupId, RaftMember>,
) -> Result<RaftMember, ReplicaUnreadyReason> {
    let status = parts.router.group(group).ok_or(ReplicaUnreadyReason::NotStarted)?.status();
    let (progress, now) = (&parts.health.progress, parts.router.peers().context().now());
    if !status.voters.is_empty() && !progress.is_quorum_near(&status, now) {
        current.remove(&group);
        Err(ReplicaUnreadyReason::NoQuorum)
    } else if current.get(&group) == Some(&status.member) {
        Ok(status.member)
    } else if status.leader.is_none_or(|it| progress.is_unresponsive(NodeId(it.node))) {
        Err(ReplicaUnreadyReason::NoLeader)
    } else if progress.still(group, now) >= CURRENT_WITHIN {
        Err(ReplicaUnreadyReason::Stalled)
    } else {
        Err(ReplicaUnreadyReason::Behind)
    }
}

/// An earlier node with the name of this one. It is retired once all groups have their new voters.
fn predecessor(metadata: &ClusterMetadata, me: NodeId) -> Option<NodeId> {
    let name = &metadata.nodes.get(&me)?.name;
    metadata.nodes.range(..me).find(|(_, it)| it.name == *name).map(|(node, _)| *node)
}

impl ReplicaUnreadyReason {
    pub fn why(self) -> &'static str {
        match self {
            Self::NotStarted => "replica not started yet",
            Self::NoLeader => "no known leader",
            Self::NoQuorum => "no quorum reachable",
            Self::Stalled => "apply stalled",
            Self::Behind => "replica is catching up",
            Self::NotVoter => "replica has no vote yet",
        }
    }
}
