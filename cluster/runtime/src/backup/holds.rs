//! Holds on the log: entries that compaction leaves until a backup or a view has read them.

use std::collections::BTreeMap;

use cluster::meta::ClusterMetadata;
use cluster::sharing::{GroupId, epoch_and_index};
use cluster::slots::ShardId;
use tasks::{Moment, Shared};

/// For each shard and reader: the last entry that was read, and when the hold ends.
#[derive(Default)]
pub(crate) struct LogHolds(Shared<BTreeMap<(ShardId, String), (u64, Moment)>>);

impl LogHolds {
    pub(crate) fn set(&self, shard: ShardId, target: &str, read: u64, until: Moment) {
        self.0.with(|holds| holds.insert((shard, target.to_owned()), (read, until)));
    }

    /// The last entry that a reader has read, while it has a hold.
    pub(crate) fn read_by(&self, shard: ShardId, target: &str) -> Option<u64> {
        self.0.with(|holds| holds.get(&(shard, target.to_owned())).map(|it| it.0))
    }

    /// Up to which entry the log of a group may be purged.
    pub(crate) fn purgeable(&self, metadata: &ClusterMetadata, group: GroupId, now: Moment) -> u64 {
        let held = |shard, read| {
            let (home, (epoch, index)) = (metadata.home(shard), epoch_and_index(read));
            let former = home.former.filter(|it| it.0 == group).map(|_| home.epoch - 1);
            let here = former.or((home.group == group).then_some(home.epoch))?;
            (epoch <= here).then_some(if epoch == here { index } else { 0 })
        };
        self.0.with(|holds| {
            holds.retain(|_, (_, until)| *until > now);
            let indexes = holds.iter().filter_map(|((shard, _), (read, _))| held(*shard, *read));
            indexes.min().unwrap_or(u64::MAX)
        })
    }
}
