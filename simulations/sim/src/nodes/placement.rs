//! The roster as the meta group has committed it, and what must be true of each change of it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::record::Record;
use cluster::transport::NodeId;

use crate::finding::{Finding, Oracle};

/// Follows the records of the meta group.
#[derive(Default)]
pub struct PlacementChecker {
    rows: BTreeMap<Bytes, Bytes>,
    /// What these rows say. A node may know less.
    pub roster: ClusterMetadata,
}

impl PlacementChecker {
    /// Takes in the next record.
    ///
    /// # Errors
    ///
    /// When a shard is assigned to a node that is not in the cluster, or two nodes are emptied at once.
    pub fn record(&mut self, record: &Record) -> Result<(), Finding> {
        let (from, to) = ClusterMetadata::rows();
        for write in record.writes.iter().filter(|it| from[..] <= it.key && it.key < to[..]) {
            match &write.value {
                Some(row) => self.rows.insert(write.key.clone(), row.clone()),
                None => self.rows.remove(&write.key),
            };
        }
        let before = std::mem::replace(&mut self.roster, ClusterMetadata::read(self.rows.clone()));
        let (after, holders) = (&self.roster, holders(&self.roster));
        let stranger = holders.iter().find(|it| !after.nodes.contains_key(it));
        Oracle::Moves.checks(stranger.is_none(), || {
            format!("shards are assigned to {stranger:?}, which is not in the cluster")
        })?;
        let is_busy = |it: &&NodeId| holders.contains(it) && !before.hosted(**it).is_empty();
        let busy: Vec<_> = after.drains.keys().filter(is_busy).collect();
        let has_begun = busy.iter().any(|it| !before.drains.contains_key(it));
        Oracle::Moves.checks(busy.len() < 2 || !has_begun, || format!("{busy:?} drain at once"))
    }

    /// What is left to move while all nodes answer, if anything is.
    pub fn unsettled(&self) -> Option<String> {
        let (roster, holders) = (&self.roster, holders(&self.roster));
        let drained = roster.drains.keys().find(|it| holders.contains(it));
        if let Some(node) = drained.filter(|_| roster.copies() > 0) {
            return Some(format!("node {} is drained, and is not empty", node.0));
        }
        roster.placement(&BTreeSet::new()).into_iter().find_map(|(shard, wanted)| {
            let held: Vec<_> = roster.members(shard).iter().map(|it| NodeId(it.node)).collect();
            let is_due = wanted.len() >= held.len() && wanted != held;
            is_due.then(|| format!("shard {} is on {held:?}, not on {wanted:?}", shard.0))
        })
    }
}

fn holders(roster: &ClusterMetadata) -> BTreeSet<NodeId> {
    let members = roster.assignments.values().flat_map(|it| &it.members);
    members.map(|it| NodeId(it.node)).collect()
}
