//! Cluster overview for operators: status of nodes, shards and replicas.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::status::{CopyStatus, NodeStatus, ShardStatus};
use cluster::meta::{ClusterMetadata, NodeRecord};
use cluster::transport::NodeId;
use runtime::client::Client;
use runtime::readiness::ReplicaUnreadyReason;
use runtime::report::{CopyReport, NodeReport};

/// The reports of all nodes at one moment.
pub(crate) struct ClusterSnapshot {
    known: Arc<ClusterMetadata>,
    /// `None` for a node that has not answered.
    reports: BTreeMap<NodeId, Option<NodeReport>>,
    /// How long each node that counts as down has been silent.
    silences: BTreeMap<NodeId, Duration>,
}

impl ClusterSnapshot {
    /// Queries all nodes that do not count as down. It takes a second at most.
    pub(crate) async fn take(client: &Client) -> Self {
        let reports = client.node().reports().await;
        let known = client.router().metadata();
        let silence = |node: &NodeId| Some((*node, client.node().silence(*node)?));
        let silences = known.nodes.keys().filter_map(silence).collect();
        Self { known, reports, silences }
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.known.cluster.name
    }

    /// Replica counts: the lowest that a shard has or will have, and the one that the cluster was founded with.
    pub(crate) fn copies(&self) -> (usize, usize) {
        let held = self.known.shards().map(|it| self.known.members(it).len());
        (held.fold(self.known.copies(), usize::min), self.known.cluster.copies.into())
    }

    pub(crate) fn report(&self, node: u32) -> Option<&NodeReport> {
        self.reports.get(&NodeId(node))?.as_ref()
    }

    pub(crate) fn nodes(&self) -> Vec<NodeStatus> {
        self.known.nodes.iter().map(|(node, record)| self.node(*node, record)).collect()
    }

    fn node(&self, node: NodeId, record: &NodeRecord) -> NodeStatus {
        let report = self.report(node.0);
        let copies = report.map_or(&[][..], |it| &it.copies);
        let silence = self.silences.get(&node);
        let NodeRecord { name, zone, weight, address, release, .. } = record.clone();
        NodeStatus {
            node: node.0,
            name,
            zone,
            weight,
            is_draining: self.known.drains.contains_key(&node),
            address,
            release,
            is_there: report.is_some(),
            silent_ms: silence.map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX)),
            version: report.map_or_default(|it| it.version.clone()),
            up_ms: report.map_or(0, |it| it.up_ms),
            copies: copies.len(),
            leads: copies.iter().filter(|it| it.led.is_some()).count(),
            log_bytes: report.map_or(0, |it| it.log_bytes),
            is_storage_full: report.is_some_and(|it| it.is_storage_full),
            used_bytes: report.map_or(0, |it| it.used_bytes),
            free_bytes: report.map_or(0, |it| it.free_bytes),
            clock_ahead_ms: report.and_then(|it| it.clock_ahead_micros).map(|it| it / 1_000),
            is_clock_wrong: report.is_some_and(|it| it.is_clock_wrong),
        }
    }

    /// The shards of the cluster, the meta group last.
    pub(crate) fn shards(&self) -> Vec<ShardStatus> {
        let status = self.known.shards().map(|shard| {
            let nodes = self.known.members(shard).into_iter().map(|it| it.node);
            let copies: Vec<_> = nodes.map(|node| self.copy(node, shard.0)).collect();
            let led = copies.iter().find_map(|it| Some((it.node, it.copy.as_ref()?.led.clone()?)));
            let (leader, led) = led.unzip();
            let is_serving = led.as_ref().is_some_and(|it| it.is_serving);
            let parent = self.known.splits.get(&shard).map(|it| it.parent.0);
            let home = self.known.home(shard);
            let (group, migrates_to) = (Some(home.group), home.migration.map(|it| it.to));
            ShardStatus {
                shard: shard.0,
                parent,
                group,
                migrates_to,
                is_serving,
                leader,
                led,
                copies,
            }
        });
        status.collect()
    }

    fn copy(&self, node: u32, shard: u32) -> CopyStatus {
        let mut copies = self.report(node).into_iter().flat_map(|it| &it.copies);
        CopyStatus { node, copy: copies.find(|it| it.shard == shard).cloned() }
    }
}

/// A replica with pending entries that has applied none for this long is stuck.
const STILL_MAX: Duration = Duration::from_secs(5);

/// Why a replica is not serving at the time of its report, if it is not.
pub(crate) fn trouble(copy: &CopyReport, node: NodeId) -> Option<ReplicaUnreadyReason> {
    let is_served = match (&copy.led, copy.leader) {
        (Some(led), _) => led.is_serving,
        (None, leader) => leader.is_some_and(|it| it != node.0),
    };
    let cases = [
        (!is_served, ReplicaUnreadyReason::NoLeader),
        (!copy.is_quorum_near, ReplicaUnreadyReason::NoQuorum),
        (u128::from(copy.still_ms) > STILL_MAX.as_millis(), ReplicaUnreadyReason::Stalled),
    ];
    cases.into_iter().find_map(|(is_it, why)| is_it.then_some(why))
}

/// Whether every shard that is assigned to this node is served, here or elsewhere. A new node serves requests long
/// before it is [ready](runtime::readiness).
pub async fn is_serving(client: &Client) -> bool {
    let (metadata, me) = (client.router().metadata(), client.router().peers().me());
    let (copies, groups) = (client.node().report().await.copies, metadata.hosted(me));
    let mut assigned = metadata.shards().filter(|it| groups.contains_key(&metadata.group_of(*it)));
    metadata.cluster.incarnation > 0
        && copies.iter().all(|it| trouble(it, me).is_none())
        && assigned.all(|shard| copies.iter().any(|it| it.shard == shard.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_serves_with_leader_quorum_and_progress() {
        let good = CopyReport {
            shard: 1,
            leader: Some(2),
            term: 1,
            is_voter: true,
            applied: 7,
            lag: 0,
            still_ms: 0,
            is_quorum_near: true,
            failure: None,
            led: None,
        };
        let cases = [
            (good.clone(), None),
            (CopyReport { leader: None, ..good.clone() }, Some(ReplicaUnreadyReason::NoLeader)),
            (CopyReport { leader: Some(1), ..good.clone() }, Some(ReplicaUnreadyReason::NoLeader)),
            (
                CopyReport { is_quorum_near: false, ..good.clone() },
                Some(ReplicaUnreadyReason::NoQuorum),
            ),
            (CopyReport { still_ms: 5_000, lag: 1, ..good.clone() }, None),
            (CopyReport { still_ms: 5_001, lag: 1, ..good }, Some(ReplicaUnreadyReason::Stalled)),
        ];
        for (copy, expected) in cases {
            assert_eq!(trouble(&copy, NodeId(1)), expected, "{copy:?}");
        }
    }
}
