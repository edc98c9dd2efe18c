//! Reclaiming of space: replaces tables that consist largely of removed rows.
//!
//! Compaction follows the sizes of levels, and tombstones are small. So they may never reach the rows that they remove,
//! least of all on a full disk, where nothing else is written. lsm-tree can merge only whole levels on request, which
//! needs as much free space as they have rows. Instead, what is still needed within the key range of one table is written
//! again as a new table, and then all tables within that range are dropped. Reads find the same after each of both steps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace, SeqNo, UserKey};
use itertools::Itertools;
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{InternalValue, KeyRange, Table, TableId};

use crate::compactor::watermark;
use crate::options::TABLE_BYTES;
use crate::shared::FjallState;
use crate::store::{TableWrite, try_write};

/// Tables are replaced if at least one in so many of their bytes is freed: usually, and on a full disk.
const GAIN_DIVISOR: u64 = 2;
const GAIN_DIVISOR_FULL: u64 = 8;

/// A smaller table is left to compaction.
const TABLE_BYTES_MIN: u64 = 1 << 20;

/// A table is left if those within its range are so many times its size. They have their own turns.
const RANGE_FACTOR_MAX: u64 = 8;

/// Most bytes of rows that are written again at once. They have to fit into one new table, which ends at 64 MiB.
const KEPT_BYTES_MAX: u64 = 48 << 20;

/// Finds and replaces the tables of one keyspace. It keeps nothing that the tables do not tell again after a restart.
#[derive(Default)]
pub(crate) struct Reclaimer {
    /// For each table with tombstones: how many of them are in the key range of each older table. Those that are in
    /// none count for the table itself.
    tombstones: BTreeMap<TableId, BTreeMap<TableId, u64>>,
    /// Tables that were not worth replacing, and how many tombstones counted for them then.
    declined: BTreeMap<TableId, u64>,
    /// Whether the disk was full when they were declined.
    was_full: bool,
    /// The version of the keyspace in which nothing is left to do.
    finished: Option<u64>,
}

/// The result of a reclamation step.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ReclaimStep {
    /// It has replaced tables.
    Replaced,
    /// It has read tables.
    Examined,
    /// Nothing, because a flush is under way.
    Postponed,
    /// There is nothing to do.
    Idle,
}

/// The tables that overlap a key range, the newest first.
struct Overlap {
    range: KeyRange,
    tables: Vec<Table>,
}

impl Reclaimer {
    /// Replaces one table with many tombstones in its range, or else counts the tombstones of one. Only the thread that
    /// merges may call it.
    pub(crate) fn step(
        &mut self,
        shared: &FjallState,
        keyspace: &Keyspace,
    ) -> fjall::Result<ReclaimStep> {
        let (is_full, version) =
            (shared.is_disk_full.load(Relaxed), keyspace.tree.current_version());
        if std::mem::replace(&mut self.was_full, is_full) != is_full {
            (self.declined, self.finished) = Default::default();
        }
        if self.finished == Some(version.id()) {
            return Ok(ReclaimStep::Idle);
        }
        let tables: Vec<_> = version.iter_tables().collect();
        let ids: BTreeSet<_> = tables.iter().map(|it| it.id()).collect();
        self.tombstones.retain(|id, _| ids.contains(id));
        self.declined.retain(|id, _| ids.contains(id));
        let divisor = if is_full { GAIN_DIVISOR_FULL } else { GAIN_DIVISOR };
        if let Some((table, count)) = self.candidate(&tables, divisor) {
            let mut step =
                Overlap::of(keyspace, range(table)).reclaim(shared, keyspace, table, divisor)?;
            if step == ReclaimStep::Examined
                && is_full
                && version.l0().list_ids().contains(&table.id())
            {
                step = merge_first_level(shared, keyspace)?;
            }
            if step == ReclaimStep::Examined {
                self.declined.insert(table.id(), count);
            } else if step == ReclaimStep::Replaced {
                for other in
                    tables.iter().filter(|it| range(it).overlaps_with_key_range(range(table)))
                {
                    self.declined.remove(&other.id());
                }
            }
            return Ok(step);
        }
        let is_counted = |table: &Table| {
            let counts = self.tombstones.get(&table.id());
            table.tombstone_count() == 0
                || counts.is_some_and(|it| it.keys().all(|id| ids.contains(id)))
        };
        let Some(at) = tables.iter().position(|it| !is_counted(it)) else {
            self.finished = Some(version.id());
            return Ok(ReclaimStep::Idle);
        };
        // Damage is left to the reads that need the rows: they give up one group, and not the whole engine.
        let counts = count_tombstones(shared, tables[at], &tables[at + 1..]).unwrap_or_default();
        self.tombstones.insert(tables[at].id(), counts);
        Ok(ReclaimStep::Examined)
    }

    /// The oldest table whose tombstones could free enough if each removed a whole block, and their number. A table that
    /// was declined needs a quarter more.
    fn candidate<'a>(&self, tables: &[&'a Table], divisor: u64) -> Option<(&'a Table, u64)> {
        let mut counts = BTreeMap::<TableId, u64>::new();
        for (id, count) in self.tombstones.values().flatten() {
            *counts.entry(*id).or_default() += count;
        }
        tables.iter().rev().find_map(|table| {
            let count = *counts.get(&table.id())?;
            let is_due = table.metadata.file_size >= TABLE_BYTES_MIN
                && count * divisor >= table.metadata.data_block_count
                && self.declined.get(&table.id()).is_none_or(|it| count > it + it / 4);
            is_due.then_some((*table, count))
        })
    }
}

fn count_tombstones(
    shared: &FjallState,
    table: &Table,
    older: &[&Table],
) -> lsm_tree::Result<BTreeMap<TableId, u64>> {
    let older = older.iter().filter(|it| range(it).overlaps_with_key_range(range(table)));
    let mut ahead = older.sorted_by_key(|it| range(it).min()).peekable();
    let (mut around, mut counts, mut rows) = (Vec::new(), BTreeMap::new(), 0);
    for row in table.scan()? {
        let row = row?;
        shared.store.merging.count(&mut rows, row.value.len());
        if row.is_tombstone() {
            let key = &row.key.user_key;
            around.extend(ahead.peeking_take_while(|it| range(it).min() <= key));
            around.retain(|it: &&&Table| key <= range(it).max());
            for id in around.iter().map(|it| it.id()).chain(around.is_empty().then(|| table.id())) {
                *counts.entry(id).or_default() += 1;
            }
        }
    }
    Ok(counts)
}

/// Merges a part of the newest tables before there are enough of them. Their key ranges are too wide to be replaced.
fn merge_first_level(shared: &FjallState, keyspace: &Keyspace) -> fjall::Result<ReclaimStep> {
    let before = keyspace.tree.current_version();
    if !has_room(shared, before.l0().size()) {
        return Ok(ReclaimStep::Examined);
    }
    // The threshold also scales the sizes of levels. The first ratio makes up for that.
    let strategy = Leveled::default().with_table_target_size(TABLE_BYTES);
    let strategy = strategy.with_l0_threshold(1).with_level_ratio_policy(vec![40.0, 10.0]);
    keyspace.tree.compact(Arc::new(strategy), watermark(shared))?;
    Ok(if keyspace.tree.current_version().id() == before.id() {
        ReclaimStep::Examined
    } else {
        ReclaimStep::Replaced
    })
}

/// Whether tables of about this size can be written. The engine fails if a write does not fit.
fn has_room(shared: &FjallState, bytes: u64) -> bool {
    shared.free_bytes().is_ok_and(|free| free > 2 * bytes + TABLE_BYTES)
}

impl Overlap {
    fn of(keyspace: &Keyspace, keys: &KeyRange) -> Self {
        let version = keyspace.tree.current_version();
        let tables = version.iter_tables().filter(|it| range(it).overlaps_with_key_range(keys));
        Self { range: keys.clone(), tables: tables.cloned().collect() }
    }

    /// The tables that lie within the range, with their positions among all.
    fn inner(&self) -> impl Iterator<Item = (usize, &Table)> {
        self.tables.iter().enumerate().filter(|(_, it)| self.range.contains_range(range(it)))
    }

    /// Replaces the tables within the range of `table`, if enough is gained.
    fn reclaim(
        &self,
        shared: &FjallState,
        keyspace: &Keyspace,
        table: &Table,
        divisor: u64,
    ) -> fjall::Result<ReclaimStep> {
        let bytes: u64 = self.inner().map(|(_, it)| it.metadata.file_size).sum();
        // As when tombstones are counted, damage is left to reads.
        if bytes > RANGE_FACTOR_MAX * table.metadata.file_size
            || !self.is_worthwhile(shared, divisor).unwrap_or(false)
        {
            return Ok(ReclaimStep::Examined);
        }
        let Some(_writing) = shared.try_tables() else { return Ok(ReclaimStep::Postponed) };
        // A flush may have come meanwhile.
        Self::of(keyspace, &self.range).replace(keyspace)
    }

    fn is_worthwhile(&self, shared: &FjallState, divisor: u64) -> lsm_tree::Result<bool> {
        let (mut all, mut kept, mut rows) = (0, 0, 0);
        for row in self.rows()? {
            let (row, is_needed) = row?;
            shared.store.merging.count(&mut rows, row.value.len());
            let bytes = (row.key.user_key.len() + row.value.len()) as u64;
            all += bytes;
            kept += if is_needed { bytes } else { 0 };
            if kept > KEPT_BYTES_MAX {
                return Ok(false);
            }
        }
        Ok((all - kept) * divisor >= all && has_room(shared, kept))
    }

    /// Writes the needed rows as a new table, and drops the tables within the range. No other may be written meanwhile.
    fn replace(&self, keyspace: &Keyspace) -> fjall::Result<ReclaimStep> {
        let needed = |(row, is_needed): (InternalValue, bool)| {
            let is_there = !row.is_tombstone();
            is_needed.then(|| (row.key.user_key, is_there.then_some(row.value)))
        };
        let mut rows = self.rows()?.filter_map_ok(needed).map(|it| Ok(it?)).peekable();
        if rows.peek().is_some() {
            // With the next key, as it is now, the new table reaches beyond the range and is not dropped.
            let next = UserKey::from([&self.range.max()[..], &[0]].concat());
            let beyond: TableWrite = (next.clone(), keyspace.get(&next)?);
            try_write(keyspace, rows.chain([Ok(beyond)]))?;
        }
        let ids = |it: &Self| it.inner().map(|(_, table)| table.id()).collect::<BTreeSet<_>>();
        if ids(&Self::of(keyspace, &self.range)) != ids(self) {
            // The rows have filled several tables, of which only the last reaches beyond the range.
            return Ok(ReclaimStep::Examined);
        }
        keyspace.tree.drop_range::<&[u8], _>(&self.range.min()[..]..=&self.range.max()[..])?;
        Ok(ReclaimStep::Replaced)
    }

    /// All rows and tombstones of the inner tables in the order of keys, each with whether a read needs it once those
    /// tables are gone.
    fn rows(
        &self,
    ) -> lsm_tree::Result<impl Iterator<Item = lsm_tree::Result<(InternalValue, bool)>>> {
        type Positioned = lsm_tree::Result<(usize, InternalValue)>;
        let scan = |(at, table): (usize, &Table)| Ok(table.scan()?.map_ok(move |row| (at, row)));
        let scans = self.inner().map(scan).collect::<lsm_tree::Result<Vec<_>>>()?;
        let comes_first = |one: &Positioned, other: &Positioned| match (one, other) {
            (Ok(one), Ok(other)) => (&one.1.key.user_key, one.0) < (&other.1.key.user_key, other.0),
            _ => one.is_err(),
        };
        let outer = self.tables.iter().enumerate();
        let outer: Vec<_> = outer.filter(|(_, it)| !self.range.contains_range(range(it))).collect();
        let mut last = None;
        Ok(scans.into_iter().kmerge_by(comes_first).map(move |row| {
            let (at, row) = row?;
            let key = &row.key.user_key;
            if last.replace(key.clone()).as_ref() == Some(key) {
                return Ok((row, false));
            }
            let mut may_hide = false;
            for (other_at, other) in outer.iter().filter(|(_, it)| range(it).contains_key(key)) {
                if *other_at > at {
                    may_hide = true;
                } else if other.get(key, SeqNo::MAX, Bloom::get_hash(key))?.is_some() {
                    return Ok((row, false));
                }
            }
            let is_needed = may_hide || !row.is_tombstone();
            Ok((row, is_needed))
        }))
    }
}

fn range(table: &Table) -> &KeyRange {
    &table.metadata.key_range
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;

    use bytes::Bytes;
    use engine::{Applied, Change, Engine as _};
    use testkit::wait_until;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::FjallEngine;
    use crate::options::Options;
    use crate::store::write;

    const OPTIONS: Options =
        Options { memory_bytes: 256 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };

    fn folder(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("engine-reclaim-{name}-{}", std::process::id()))
    }

    fn key(number: u64) -> Bytes {
        [&[0, 1, 0, 3, 0, 1][..], &number.to_be_bytes()].concat().into()
    }

    /// Writes or removes rows, and flushes them.
    fn flush(engine: &FjallEngine, numbers: impl Iterator<Item = u64>, value: Option<&Bytes>) {
        let changes = numbers.map(|it| Change { key: key(it), value: value.cloned() }).collect();
        engine.apply(vec![(1, Applied { changes, ..Applied::default() })]).unwrap();
        engine.flush().unwrap();
    }

    fn wait_for_megabytes(engine: &FjallEngine, expected: u64) {
        wait_until(&format!("the files have {expected} MB"), || {
            let keyspaces = engine.shared.store.all().into_iter();
            let files = keyspaces.flat_map(|it| fs::read_dir(it.path().join("tables")).unwrap());
            let bytes: u64 =
                files.filter_map(|it| it.ok()?.metadata().ok()).map(|it| it.len()).sum();
            bytes / 1_000_000 == expected
        });
    }

    #[test]
    fn removed_rows_leave_the_disk_without_further_writes() {
        let (folder, value) = (folder("freed"), Bytes::from(vec![7; 50_000]));
        let mut engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        flush(&engine, 0..200, Some(&value));
        wait_for_megabytes(&engine, 10);
        engine.stop();
        flush(&engine, 0..120, None);
        drop(engine);
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        wait_for_megabytes(&engine, 4);

        // A quarter is worth it only on a full disk.
        flush(&engine, 120..140, None);
        engine.set_disk_full(true);
        wait_for_megabytes(&engine, 3);
        for number in 0..200 {
            assert_eq!(engine.get(1, &key(number)), Ok((number >= 140).then(|| value.clone())));
        }
        flush(&engine, 140..200, None);
        wait_for_megabytes(&engine, 0);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    /// Tables of all widths come, are merged, and are replaced, whatever that gains.
    #[test]
    fn replacing_tables_changes_no_row() {
        let folder = folder("model");
        let mut engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        engine.stop();
        let (state, mut model, mut draws) = (&engine.shared.store.state, BTreeMap::new(), 0_u64..);
        let mut below = |max: usize| {
            usize::try_from(xxh3_64(&draws.next().unwrap().to_le_bytes()) % max as u64).unwrap()
        };
        // Every other key is the next one after another.
        let key =
            |number: usize| UserKey::from(&[u8::try_from(number / 2).unwrap(), 0][..=number % 2]);
        for round in 0..60_u8 {
            for _ in 0..2 {
                let (from, count) = (below(60), 1 + below(20));
                let mut rows = Vec::new();
                for number in from..from + count {
                    if number == from || below(2) == 0 {
                        let value = (below(2) == 0)
                            .then(|| [round, u8::try_from(below(256)).unwrap()].into());
                        rows.push((key(number), value));
                    }
                }
                model.extend(rows.clone());
                write(state, rows.into_iter()).unwrap();
            }
            if below(8) == 0 {
                merge_first_level(&engine.shared, state).unwrap();
            }
            let version = state.tree.current_version();
            let Some(table) = version.iter_tables().nth(below(version.table_count().max(1))) else {
                continue;
            };
            assert_eq!(
                Overlap::of(state, range(table)).replace(state).unwrap(),
                ReclaimStep::Replaced
            );
            assert!(state.tree.current_version().iter_tables().all(|it| it.id() != table.id()));
            for (key, value) in &model {
                assert_eq!(state.get(key).unwrap(), *value, "{key:?} in round {round}");
            }
            assert_eq!(state.iter().count(), model.values().flatten().count(), "round {round}");
        }
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }
}
