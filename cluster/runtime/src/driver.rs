//! Placement driver: assigns Raft groups to nodes and moves them, one at a time, and then shards between groups. Runs on
//! the leader of the meta group.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::meta::api::{Assign, Retire};
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::GroupId;
use cluster::transport::NodeId;

use crate::host::HostParts;
use crate::meta;
use crate::migration::planner::MigrationPlanner;
use crate::router::Router;
use crate::wire::GroupMembers;

/// Poll interval for the placement of groups.
const PERIOD: Duration = Duration::from_secs(1);

/// Moves groups to where they should be, one after the other, as long as this node leads the meta
/// group. A node that is silent or does not answer for `replace_after` is assigned no replicas.
pub(crate) async fn drive(parts: &HostParts) {
    let (shards, health, replace_after) = (&parts.router, &parts.health, parts.replace_after);
    let (context, mut planner) = (shards.peers().context(), MigrationPlanner::new(parts));
    loop {
        context.tick(probe::knob!(PlacementPeriod, PERIOD)).await;
        if probe::buggify!(PlacementSkipped) {
            continue;
        }
        let (metadata, now) = (shards.metadata(), context.now());
        let mut gone = health.detector.silent(replace_after, now);
        gone.extend(health.progress.unresponsive(replace_after));
        if planner.tidy(&metadata, &gone).await {
            continue;
        }
        let is_reachable =
            |it: NodeId| it == shards.peers().me() || health.progress.is_reachable(it, now);
        let (assign, replaced) =
            (next_move(&metadata, &gone, is_reachable, None), replaced(&metadata));
        let migration = planner.due(&metadata, &gone, is_reachable);
        if assign.is_none() && replaced.is_none() && migration.is_none() {
            continue;
        }
        // A drained node may never finish its new replica: its disk may be full.
        let given_up = gone.iter().chain(metadata.drains.keys()).copied().collect();
        let assign = match under_way(shards, &metadata, &given_up).await {
            MoveState::Clear => assign,
            MoveState::Lost(shard, voters) => {
                let again = next_move(&metadata, &gone, is_reachable, Some(shard));
                let Some(assign) = again else { continue };
                probe::sometimes!(MoveLost);
                Some(Assign { voters, ..assign })
            }
            MoveState::Busy => continue,
        };
        let Some(assign) = assign else {
            retire(shards, replaced).await;
            if let Some(migration) = migration {
                planner.begin(&migration).await;
            }
            continue;
        };
        tracing::info!(?assign, "moving group");
        if let Err(error) = meta::once(shards, "assign", &assign).await {
            tracing::warn!(%error, "moving group failed");
            continue;
        }
        probe::sometimes!(ShardMoved);
        probe::sometimes!(NodeReplaced, !gone.is_empty());
    }
}

/// A node that was replaced by another one of the same name, and must give up all its replicas.
fn replaced(metadata: &ClusterMetadata) -> Option<NodeId> {
    let is_newer = |(node, name): (&NodeId, &str)| {
        metadata.nodes.iter().any(|(other, it)| other > node && it.name == name)
    };
    let mut nodes = metadata.nodes.iter();
    nodes.find(|(node, it)| is_newer((*node, &it.name))).map(|(node, _)| *node)
}

async fn retire(shards: &Router, node: Option<NodeId>) {
    let Some(node) = node else { return };
    tracing::info!(peer = node.0, "removing replaced node from the cluster");
    if let Err(error) = meta::once(shards, "retire", &Retire { node }).await {
        tracing::warn!(%error, "removing replaced node failed");
    }
}

/// The first group whose placement differs from its target, and that target. Replicas stay in place and in order where
/// they can, and move only to responsive nodes. The caller may restrict the choice to one group.
fn next_move(
    metadata: &ClusterMetadata,
    gone: &BTreeSet<NodeId>,
    is_reachable: impl Fn(NodeId) -> bool,
    only: Option<GroupId>,
) -> Option<Assign> {
    let mut placement = metadata.group_placement(gone);
    // Only a drain may lower the number of replicas, when no other node can take one.
    let keeps_all = metadata.drains.is_empty() || probe::mutant!(DrainKeepsCopies);
    let copies = if keeps_all { metadata.cluster.copies.into() } else { metadata.copies() };
    let mut shards = metadata.assignments.iter().filter(|it| only.is_none_or(|only| *it.0 == only));
    shards.find_map(|(shard, assignment)| {
        let wanted = placement.remove(shard)?;
        let held: Vec<_> = assignment.members.iter().map(|it| NodeId(it.node)).collect();
        // A cluster that has lost too many nodes waits for them, or for others.
        let can_begin = wanted.iter().all(|it| held.contains(it) || is_reachable(*it));
        let is_possible = can_begin && wanted.len() >= held.len().min(copies).max(1);
        let is_other = is_possible && wanted != held;
        let (shard, after, voters) = (*shard, assignment.version, Vec::new());
        is_other.then_some(Assign { shard, after, nodes: wanted, voters })
    })
}

/// State of the current move.
enum MoveState {
    /// Every group has the members that it should have.
    Clear,
    /// The group is moving to a node that is gone or drained. Lists its current voters.
    Lost(GroupId, Vec<RaftMember>),
    /// A move is in progress: one group moves at a time.
    Busy,
}

async fn under_way(
    shards: &Router,
    metadata: &ClusterMetadata,
    gone: &BTreeSet<NodeId>,
) -> MoveState {
    let mut way = MoveState::Clear;
    for (shard, assignment) in &metadata.assignments {
        let wanted: BTreeSet<_> = assignment.members.iter().copied().collect();
        way = match (shards.members(*shard).await, way) {
            (Some(it), way) if it.are(&wanted) => way,
            (Some(it), MoveState::Clear) if is_lost(&wanted, &it, gone) => {
                MoveState::Lost(*shard, it.voters.into_iter().collect())
            }
            (Some(_) | None, _) => {
                tracing::debug!(group = shard, "group move in progress");
                return MoveState::Busy;
            }
        };
    }
    way
}

/// Whether a move waits for a new voter whose node is gone, with no membership change under way.
fn is_lost(wanted: &BTreeSet<RaftMember>, members: &GroupMembers, gone: &BTreeSet<NodeId>) -> bool {
    let mut missing = wanted.difference(&members.voters);
    !members.is_changing && missing.any(|it| gone.contains(&NodeId(it.node)))
}

#[cfg(test)]
mod tests {
    use cluster::meta::api::NodeDrain;
    use cluster::meta::{ClusterRecord, NodeRecord, RaftMember, ReplicaAssignment};
    use probe::{Mutant, assert_kills};

    use super::*;

    fn metadata(nodes: u32, weight: impl Fn(u32) -> u32) -> ClusterMetadata {
        let node = |number: u32| {
            let record = NodeRecord {
                name: format!("n{number}"),
                disk: u128::from(number),
                zone: String::new(),
                weight: weight(number),
                address: String::new(),
                release: 1,
            };
            (NodeId(number), record)
        };
        let cluster = ClusterRecord { copies: 3, shards: 8, ..ClusterRecord::default() };
        let mut metadata = ClusterMetadata::default();
        (metadata.cluster, metadata.nodes) = (cluster, (1..=nodes).map(node).collect());
        metadata
    }

    /// Applies moves until none is due. Returns their number.
    fn settle(metadata: &mut ClusterMetadata, gone: &BTreeSet<NodeId>) -> usize {
        let mut moves = 0;
        while let Some(Assign { shard, after, nodes, .. }) =
            next_move(metadata, gone, |_| true, None)
        {
            let member = |node: NodeId| RaftMember { node: node.0, life: 1 };
            let members = nodes.into_iter().map(member).collect();
            metadata.assignments.insert(shard, ReplicaAssignment { version: after + 1, members });
            moves += 1;
            assert!(moves < 1_000, "it never ends");
        }
        moves
    }

    fn holds(metadata: &ClusterMetadata, node: u32) -> usize {
        let members = metadata.assignments.values().flat_map(|it| &it.members);
        members.filter(|it| it.node == node).count()
    }

    #[test]
    fn shards_follow_nodes_and_rest() {
        let mut cluster = metadata(3, |_| 100);
        for shard in 0..8 {
            cluster.assignments.insert(shard, ReplicaAssignment { version: 0, members: vec![] });
        }
        settle(&mut cluster, &BTreeSet::new());
        assert_eq!(next_move(&cluster, &BTreeSet::new(), |_| true, None), None);
        assert_eq!(holds(&cluster, 1), 8);
        let joined = metadata(4, |_| 100);
        cluster.nodes = joined.nodes;
        assert!(settle(&mut cluster, &BTreeSet::new()) > 0);
        assert!(holds(&cluster, 4) > 2);
        let drained = metadata(4, |node| if node == 2 { 0 } else { 100 });
        cluster.nodes = drained.nodes;
        settle(&mut cluster, &BTreeSet::new());
        assert_eq!(holds(&cluster, 2), 0);
    }

    #[test]
    fn a_drain_leaves_fewer_replicas_where_no_node_takes_them() {
        let mut cluster = metadata(3, |_| 100);
        cluster.assignments.insert(0, ReplicaAssignment { version: 0, members: vec![] });
        settle(&mut cluster, &BTreeSet::new());
        cluster.nodes = metadata(3, |node| if node == 2 { 0 } else { 100 }).nodes;
        assert_eq!(settle(&mut cluster, &BTreeSet::new()), 0);
        cluster.drains.insert(NodeId(2), NodeDrain::default());
        assert_eq!(settle(&mut cluster, &BTreeSet::from([NodeId(3)])), 0);
        settle(&mut cluster, &BTreeSet::new());
        assert_eq!([1, 2, 3].map(|it| holds(&cluster, it)), [1, 0, 1]);
    }

    #[test]
    fn replicas_of_a_lost_node_are_replaced() {
        let mut cluster = metadata(4, |_| 100);
        for shard in 0..8 {
            cluster.assignments.insert(shard, ReplicaAssignment { version: 0, members: vec![] });
        }
        settle(&mut cluster, &BTreeSet::new());
        settle(&mut cluster, &BTreeSet::from([NodeId(1)]));
        assert_eq!(holds(&cluster, 1), 0);
        assert_eq!((2..=4).map(|node| holds(&cluster, node)).sum::<usize>(), 24);
        assert_eq!(settle(&mut cluster, &BTreeSet::from([NodeId(1), NodeId(2)])), 0);
    }

    #[test]
    fn nothing_moves_to_a_node_that_does_not_answer() {
        let mut cluster = metadata(3, |_| 100);
        for shard in 0..8 {
            cluster.assignments.insert(shard, ReplicaAssignment { version: 0, members: vec![] });
        }
        settle(&mut cluster, &BTreeSet::new());
        cluster.nodes = metadata(5, |_| 100).nodes;
        let nobody = BTreeSet::new();
        let moved = next_move(&cluster, &nobody, |it| it != NodeId(5), None).unwrap();
        assert!(!moved.nodes.contains(&NodeId(5)), "{moved:?}");
        assert_eq!(next_move(&cluster, &nobody, |it| it.0 < 4, None), None);
    }

    #[test]
    fn a_shard_on_its_way_to_a_lost_node_goes_somewhere_else() {
        let member = |node: u32| RaftMember { node, life: 1 };
        let (wanted, voters) =
            (BTreeSet::from([1, 2, 5].map(member)), [1, 2, 3].map(member).into());
        let learners = BTreeSet::from([member(5)]);
        let members = GroupMembers { voters, learners, is_changing: false };
        let lost = |members: &GroupMembers, gone: u32| {
            is_lost(&wanted, members, &BTreeSet::from([NodeId(gone)]))
        };
        assert!(lost(&members, 5));
        assert!(!lost(&members, 3) && !lost(&members, 2), "nobody waits for these");
        assert!(
            !lost(&GroupMembers { is_changing: true, ..members }, 5),
            "it cannot be taken back"
        );
        let mut cluster = metadata(5, |_| 100);
        for shard in 0..8 {
            let members = [1, 2, 5].map(member).into();
            cluster.assignments.insert(shard, ReplicaAssignment { version: 1, members });
        }
        let gone = BTreeSet::from([NodeId(5)]);
        let again = next_move(&cluster, &gone, |_| true, Some(3)).unwrap();
        assert!(again.shard == 3 && !again.nodes.contains(&NodeId(5)), "{again:?}");
    }

    #[test]
    fn mutants_are_killed() {
        assert_kills(
            Mutant::DrainKeepsCopies,
            a_drain_leaves_fewer_replicas_where_no_node_takes_them,
        );
    }
}
