//! Cuts of a world that went through faults: snapshots of different moments and the records behind them are restored, and
//! every envelope must then be handled or in its outbox, never both.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::backup::{ConsistentCut, earliest_cut};
use cluster::envelope::Envelope;
use cluster::record::{Fence, Record, RowWrite};
use cluster::slots::ShardId;
use cluster::storage::{self, RowClass};
use entity::{Data, Time};
use workload::chance::Rng;

use super::watch::ObservedLinkIn;
use crate::finding::{Finding, Oracle};

/// Cuts of each world.
const CUTS: usize = 8;

/// Most records that commit between the first snapshot of a cut and the last.
const SPREAD_RECORDS: usize = 40;

/// The incarnation of the restored cluster.
const INCARNATION: u64 = 2;

type CutRows = BTreeMap<Bytes, Bytes>;

/// The records of all shards in the order of their commits, with only their writes to links.
#[derive(Default)]
pub(super) struct LinkHistory(Vec<(ShardId, Record)>);

impl LinkHistory {
    pub(super) fn add(&mut self, shard: ShardId, mut record: Record) {
        let classes =
            [RowClass::Outbox, RowClass::LinkOut, RowClass::LinkIn].map(|it| Some(it as u8));
        record.writes.retain(|it| classes.contains(&storage::class_of(&it.key)));
        if !record.writes.is_empty() {
            self.0.push((shard, record));
        }
    }

    pub(super) fn check(&self, seed: u64, shards: u32) -> Result<(), Finding> {
        let mut chance = Rng::of(seed, "cuts");
        for _ in 0..CUTS.min(self.0.len()) {
            let last = chance.index(self.0.len());
            let taken = |_| last.saturating_sub(chance.index(SPREAD_RECORDS));
            let snapshots: Vec<_> = (0..shards).map(taken).collect();
            let times: BTreeMap<_, _> = self.0[..last].iter().map(|it| (it.0, it.1.time)).collect();
            let later =
                self.0[last..].get(chance.index(2 * SPREAD_RECORDS)).filter(|_| chance.flips());
            let at = earliest_cut(times.into_values()).max(later.map_or(Time(0), |it| it.1.time));
            self.check_cut(&snapshots, at)?;
        }
        Ok(())
    }

    /// `snapshots` has for each shard how many records had committed when its snapshot was taken.
    fn check_cut(&self, snapshots: &[usize], at: Time) -> Result<(), Finding> {
        let shards = || (0..).map(ShardId).zip(snapshots);
        let backup: Vec<_> =
            shards().flat_map(|(shard, taken)| self.backup(shard, *taken)).collect();
        let mut cut = ConsistentCut::new(at);
        for (shard, record) in &backup {
            cut.note(*shard, record);
        }
        cut.check()
            .map_err(|link| Oracle::Links.finds(format!("the cut at {at} has a {link:?}")))?;
        let mut restored = vec![CutRows::new(); snapshots.len()];
        for (shard, record) in backup {
            apply(&mut restored[shard.0 as usize], cut.writes(shard, record, INCARNATION));
        }
        for (from, _) in shards() {
            let sent = of(&self.0, from).filter(|it| it.time <= at).flat_map(|it| &it.writes);
            let sent = sent.filter(|it| it.value.is_some()).filter_map(|it| envelope_of(&it.key));
            let is_open = |(to, number): &(ShardId, u64)| {
                let link = restored[to.0 as usize].get(&storage::link_in(from));
                *number
                    > link.and_then(|it| ObservedLinkIn::decode(it).ok()).map_or(0, |it| it.handled)
            };
            let mut open: Vec<_> = sent.filter(is_open).collect();
            open.sort();
            let rows = restored[from.0 as usize].iter();
            let rows = rows
                .filter(|it| Envelope::open(it.1).is_ok_and(|it| it.incarnation == INCARNATION));
            let outbox: Vec<_> = rows.filter_map(|it| envelope_of(it.0)).collect();
            Oracle::Links.checks(outbox == open, || {
                format!(
                    "restored at {at}, shard {} has the envelopes {outbox:?} instead of {open:?}",
                    from.0
                )
            })?;
        }
        Ok(())
    }

    /// The snapshot of a shard, and its records since.
    fn backup(&self, shard: ShardId, taken: usize) -> impl Iterator<Item = (ShardId, Record)> {
        let (before, since) = self.0.split_at(taken);
        let mut rows = CutRows::new();
        apply(&mut rows, of(before, shard).flat_map(|it| it.writes.clone()));
        let writes =
            rows.into_iter().map(|(key, value)| RowWrite { key, value: Some(value) }).collect();
        let snapshot = Record { fence: Fence::default(), time: Time(0), writes };
        [snapshot].into_iter().chain(of(since, shard).cloned()).map(move |it| (shard, it))
    }
}

fn of(records: &[(ShardId, Record)], shard: ShardId) -> impl Iterator<Item = &Record> {
    records.iter().filter(move |it| it.0 == shard).map(|it| &it.1)
}

/// Receiver and number, if it is the key of an envelope.
fn envelope_of(key: &[u8]) -> Option<(ShardId, u64)> {
    storage::outbox_of(key).filter(|_| storage::class_of(key) == Some(RowClass::Outbox as u8))
}

fn apply(rows: &mut CutRows, writes: impl IntoIterator<Item = RowWrite>) {
    for RowWrite { key, value } in writes {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
}
