//! Holds on the log: entries that compaction leaves until a backup or a view has read them.

use std::collections::BTreeMap;

use cluster::slots::ShardId;
use tasks::{Moment, Shared};

/// For each shard and reader: the last entry that was read, and when the hold ends.
#[derive(Default)]
pub(crate) struct LogHolds(Shared<BTreeMap<(ShardId, String), (u64, Moment)>>);

impl LogHolds {
    pub(crate) fn set(&self, shard: ShardId, target: &str, read: u64, until: Moment) {
        self.0.with(|holds| holds.insert((shard, target.to_owned()), (read, until)));
    }

    /// Up to which entry the log of a shard may be purged.
    pub(crate) fn purgeable(&self, shard: ShardId, now: Moment) -> u64 {
        self.0.with(|holds| {
            holds.retain(|_, (_, until)| *until > now);
            let of_shard = holds.iter().filter(|((it, _), _)| *it == shard);
            of_shard.map(|(_, (read, _))| *read).min().unwrap_or(u64::MAX)
        })
    }
}
