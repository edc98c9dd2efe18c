//! Compaction thread: merges tables until there is nothing to merge, and removes replaced ones.
//!
//! fjall itself merges once per flush, whatever the backlog. If that is too little, runs pile up in the first level
//! until commands are refused. Then nothing is flushed, so nothing is merged: a permanent stall.
//!
//! It also removes the files of replaced tables while it holds the lock that all readers and writers need: up
//! to 0.4 s for one compaction where the file system discards freed blocks at once. Held here as well, they
//! are removed without blocking others.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::fs::File;
use std::mem::replace;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::thread::park_timeout;
use std::time::Duration;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace, SeqNo, UserKey};
use itertools::Itertools;
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;
use lsm_tree::{InternalValue, KeyRange, Table, TableId};

use crate::fault::{failed, guarded};
use crate::options::{RUNS_HURRIED, TABLE_BYTES};
use crate::shared::FjallState;
use crate::store::{TableWrite, try_write};

/// Pause before replaced tables are removed, and between the steps that free space.
const REST: Duration = Duration::from_millis(100);

/// fjall raises its watermark after this many snapshots have been closed, and has no call for it. Closing them takes a
/// millisecond.
const SNAPSHOTS_PER_WATERMARK: u32 = 10_000;

/// The tables that a keyspace had, by the number of their version, oldest first.
#[derive(Default)]
struct TableVersions {
    held: VecDeque<(u64, Box<dyn Send + Sync>)>,
    /// The oldest version that fjall had at the last poll.
    oldest: u64,
    /// Whether fjall's older versions may have tables that were replaced.
    has_replaced: bool,
}

/// Compacts until the engine is closed, or a merge fails.
pub(crate) fn compact(shared: &Arc<FjallState>, polling: &PollTimer) {
    let mut keyspaces = <[(TableVersions, TableReclaimer); 3]>::default();
    let mut rest = Some(Duration::ZERO);
    while polling.pause(rest) {
        let is_full = shared.is_disk_full.load(Relaxed);
        shared.store.merging.hurry(is_full || shared.store.runs() >= RUNS_HURRIED);
        let mut rests = Vec::new();
        for ((tables, reclaimer), keyspace) in keyspaces.iter_mut().zip(shared.store.all()) {
            match shared.while_watched(|| guarded(|| step(shared, keyspace, tables, reclaimer))) {
                Ok(rest) => rests.extend(rest),
                Err(error) => return shared.remember(&failed(&error)),
            }
        }
        rest = rests.into_iter().min();
    }
}

/// Merges some tables, or else frees some space. Returns the pause before the next step, if one is needed.
fn step(
    shared: &FjallState,
    keyspace: &Keyspace,
    tables: &mut TableVersions,
    reclaimer: &mut TableReclaimer,
) -> fjall::Result<Option<Duration>> {
    if tables.compact(keyspace, watermark(shared))? {
        tables.has_replaced = true;
        return Ok(Some(Duration::ZERO));
    }
    let outcome = reclaimer.step(shared, keyspace)?;
    tables.has_replaced |= outcome == ReclaimStep::Replaced;
    let is_released = tables.has_replaced && release(shared, keyspace)?;
    tables.has_replaced &= !is_released;
    let is_removing = is_released || tables.held.front().is_some_and(|(id, _)| *id < tables.oldest);
    Ok(match outcome {
        ReclaimStep::Replaced | ReclaimStep::Examined if shared.is_disk_full.load(Relaxed) => {
            Some(Duration::ZERO)
        }
        ReclaimStep::Replaced | ReclaimStep::Examined | ReclaimStep::Postponed => Some(REST),
        ReclaimStep::Idle => is_removing.then_some(REST),
    })
}

/// The sequence number below which no reader has a snapshot.
pub(crate) fn watermark(shared: &FjallState) -> u64 {
    shared.store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
}

/// Makes fjall drop the versions that no reader uses, which it otherwise does only after another flush and another
/// merge. Returns whether only the current one is left.
fn release(shared: &FjallState, keyspace: &Keyspace) -> fjall::Result<bool> {
    // Readers must not see half of a flush.
    let Some(writing) = shared.try_tables() else { return Ok(false) };
    let supervisor = &shared.store.db.supervisor;
    // The watermark stays just below the oldest view, so that view has to be later than the last change.
    supervisor.snapshot_tracker.publish(supervisor.seqno.next());
    shared.show(|_| ());
    drop(writing);
    (0..SNAPSHOTS_PER_WATERMARK).for_each(|_| drop(shared.store.db.snapshot()));
    keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), watermark(shared))?;
    Ok(keyspace.tree.version_free_list_len() == 0)
}

impl TableVersions {
    /// Merges some tables, if that is due. Drops rows that newer ones hide from all readers since
    /// `watermark`. Returns whether there may be more to do.
    fn compact(&mut self, keyspace: &Keyspace, watermark: u64) -> fjall::Result<bool> {
        let version = keyspace.tree.current_version();
        let before = version.id();
        if self.held.back().is_none_or(|(last, _)| *last != before) {
            self.held.push_back((before, Box::new(version)));
        }
        let strategy = Leveled::default().with_table_target_size(TABLE_BYTES);
        keyspace.tree.compact(Arc::new(strategy), watermark)?;
        let after = keyspace.tree.current_version().id();
        self.remove(after.saturating_sub(keyspace.tree.version_free_list_len() as u64));
        Ok(after != before)
    }

    /// Removes tables that no version from `oldest` on used at the last poll: their readers have finished
    /// since. `oldest` is fjall's oldest version now; versions are numbered consecutively.
    fn remove(&mut self, oldest: u64) {
        let oldest = replace(&mut self.oldest, oldest);
        while self.held.front().is_some_and(|(id, _)| *id < oldest) {
            self.held.pop_front();
        }
    }
}

// Polling of the background threads that watch tables. It stops while none is written.

/// Longest pause: replaced tables can be removed when their last reader ends, which sends no notification.
const PARKED_MAX: Duration = Duration::from_secs(5);

/// The pauses of one thread, with the channel that closes when the engine does.
pub(crate) struct PollTimer(pub(crate) Receiver<Infallible>);

impl PollTimer {
    /// Pauses for an interval, or without one until the thread is woken. Returns whether the engine is still open.
    pub(crate) fn pause(&self, interval: Option<Duration>) -> bool {
        let is_open = || self.0.try_recv() == Err(TryRecvError::Empty);
        if is_open() {
            park_timeout(interval.unwrap_or(PARKED_MAX));
        }
        is_open()
    }
}

// Reclaiming of space: replaces tables that consist largely of removed rows.
//
// Compaction follows the sizes of levels, and tombstones are small. So they may never reach the rows that they remove,
// least of all on a full disk, where nothing else is written. lsm-tree can merge only whole levels on request, which
// needs as much free space as they have rows. Instead, what is still needed within the key range of one table is written
// again as a new table, and then all tables within that range are dropped. Reads find the same after each of both steps.

/// Tables are replaced if that frees at least their size divided by this: usually, and on a full disk.
const GAIN_DIVISOR: u64 = 2;
const GAIN_DIVISOR_FULL: u64 = 8;

/// A smaller table is left to compaction.
const TABLE_BYTES_MIN: u64 = 1 << 20;

/// A table is skipped if those within its range are this many times its size. Those are examined separately.
const RANGE_FACTOR_MAX: u64 = 8;

/// Most bytes of rows that are written again at once. They have to fit into one new table, which ends at 64 MiB.
const KEPT_BYTES_MAX: u64 = 48 << 20;

/// Finds and replaces the tables of one keyspace. Its state is rebuilt from the tables after a restart.
#[derive(Default)]
pub(crate) struct TableReclaimer {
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
    /// A flush is in progress, so nothing was done.
    Postponed,
    /// There is nothing to do.
    Idle,
}

/// The tables that overlap a key range, the newest first.
struct OverlappingTables {
    range: KeyRange,
    tables: Vec<Table>,
}

impl TableReclaimer {
    /// Replaces one table with many tombstones in its range, or else counts the tombstones of one. Only the thread that
    /// merges may call it.
    pub(crate) fn step(
        &mut self,
        shared: &FjallState,
        keyspace: &Keyspace,
    ) -> fjall::Result<ReclaimStep> {
        let (is_full, version) =
            (shared.is_disk_full.load(Relaxed), keyspace.tree.current_version());
        if replace(&mut self.was_full, is_full) != is_full {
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
            let mut step = OverlappingTables::of(keyspace, range(table))
                .reclaim(shared, keyspace, table, divisor)?;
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
        // Leave corruption to the reads that need the rows: they fail one group, and not the whole engine.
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
    // The threshold also scales the sizes of levels; the first ratio compensates.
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

impl OverlappingTables {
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
            // Include the next key with its current value, so that the new table extends beyond the range and is not
            // dropped.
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

// Incremental sync of tables to disk, while they are written.
//
// lsm-tree syncs a table when it is complete, 8 MiB at once. The node's log is usually on the same disk, and its writes
// would wait 30 to 50 ms longer.

/// Poll interval for newly written table data.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Minimum size of one sync, in bytes.
const PIECE_BYTES: u64 = 512 * 1024;

/// Polls without growth after which a table counts as complete.
const IDLE_POLLS_MAX: u32 = 50;

/// The tables of a keyspace that are being written.
struct GrowingTables {
    /// All with smaller numbers have been found.
    next: u64,
    tables: Vec<GrowingTable>,
}

/// A table that is being written.
struct GrowingTable {
    file: File,
    length: u64,
    synced: u64,
    /// Polls since it last grew.
    idle_polls: u32,
}

/// Syncs growing tables until the engine is closed.
pub(crate) fn write_back(shared: &Arc<FjallState>, polling: &PollTimer) {
    let keyspaces = shared.store.all().map(|it| (it, it.path().join("tables")));
    let mut growing =
        keyspaces.each_ref().map(|(it, _)| GrowingTables::from(it.tree.next_table_id()));
    let is_writing = || shared.writing.load(Relaxed) > 0;
    while polling.pause(
        (is_writing() || growing.iter().any(|it| !it.tables.is_empty())).then_some(POLL_INTERVAL),
    ) {
        for (growing, (keyspace, folder)) in growing.iter_mut().zip(&keyspaces) {
            growing.poll(folder, keyspace.tree.next_table_id());
        }
    }
}

impl GrowingTables {
    /// Tables from this number on are new.
    fn from(next: u64) -> Self {
        Self { next, tables: Vec::new() }
    }

    /// Syncs the data written since the last poll, if there is enough. `next` is the number of the next
    /// table. Returns the bytes synced.
    fn poll(&mut self, folder: &Path, next: u64) -> u64 {
        // A missing file was abandoned, or is being created right now: then it is synced all at once.
        let new = (self.next..next).filter_map(|it| File::open(folder.join(it.to_string())).ok());
        self.tables.extend(new.map(|file| GrowingTable {
            file,
            length: 0,
            synced: 0,
            idle_polls: 0,
        }));
        self.next = next;
        let synced = self.tables.iter_mut().map(GrowingTable::poll).sum();
        self.tables.retain(|it| it.idle_polls < IDLE_POLLS_MAX);
        synced
    }
}

impl GrowingTable {
    fn poll(&mut self) -> u64 {
        let length = self.file.metadata().map_or(self.length, |it| it.len());
        self.idle_polls = if length > self.length { 0 } else { self.idle_polls + 1 };
        self.length = length;
        let piece = length.saturating_sub(self.synced);
        if piece < PIECE_BYTES {
            return 0;
        }
        // The flush that writes the table syncs it in the end, and gets errors from before: the system reports them
        // once to each open file.
        drop(self.file.sync_data());
        self.synced = length;
        piece
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write;
    use std::path::PathBuf;

    use bytes::Bytes;
    use engine::{ApplyBatch, Engine as _, EngineBackPressure, RowChange};
    use testkit::wait_until;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::FjallEngine;
    use crate::options::FjallOptions;
    use crate::store::write;

    fn opened(name: &str) -> (PathBuf, FjallEngine) {
        let folder = std::env::temp_dir().join(format!("engine-{name}-{}", std::process::id()));
        let options =
            FjallOptions { memory_bytes: 1 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };
        let engine = FjallEngine::open(&folder, options).unwrap();
        (folder, engine)
    }

    /// Writes and flushes a row, which adds a run.
    fn flush_run(engine: &FjallEngine, applied: u64) {
        engine.apply(vec![(1, ApplyBatch { applied, ..ApplyBatch::default() })]).unwrap();
        engine.flush().unwrap();
    }

    #[test]
    fn runs_are_merged_although_nothing_is_flushed() {
        let (folder, mut engine) = opened("merged");
        engine.stop();
        (1..=20).for_each(|applied| flush_run(&engine, applied));
        assert_eq!(engine.pressure(), EngineBackPressure::Rising, "fjall itself merges nothing");
        drop(engine);
        let (_, engine) = opened("merged");
        wait_until("the runs are merged", || engine.pressure() == EngineBackPressure::None);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn replaced_tables_are_removed_when_nobody_can_be_reading_them() {
        let (folder, mut engine) = opened("replaced");
        engine.stop();
        let (state, mut tables) = (&engine.shared.store.state, TableVersions::default());
        let tracker = &engine.shared.store.db.supervisor.snapshot_tracker;
        let mut compact = || tables.compact(state, tracker.get_seqno_safe_to_gc()).unwrap();
        let files =
            || fs::read_dir(state.path().join("tables")).unwrap().map(|it| it.unwrap().path());
        (1..=5).for_each(|applied| flush_run(&engine, applied));
        let first = files().min().unwrap();
        assert!(compact());
        assert_eq!((files().count(), state.tree.table_count()), (6, 1));
        // fjall drops replaced tables at its next merge.
        (6..=9).for_each(|applied| flush_run(&engine, applied));
        assert!(compact());
        assert!(first.exists(), "somebody may be reading it");
        assert!(!compact());
        assert!(!first.exists());
        assert_eq!((files().count(), state.tree.table_count()), (6, 1));
        drop((tables, engine));
        fs::remove_dir_all(folder).unwrap();
    }

    const OPTIONS: FjallOptions =
        FjallOptions { memory_bytes: 256 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };

    fn folder(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("engine-reclaim-{name}-{}", std::process::id()))
    }

    fn key(number: u64) -> Bytes {
        [&[0, 1, 0, 3, 0, 1][..], &number.to_be_bytes()].concat().into()
    }

    /// Writes or removes rows, and flushes them.
    fn flush(engine: &FjallEngine, numbers: impl Iterator<Item = u64>, value: Option<&Bytes>) {
        let changes = numbers.map(|it| RowChange { key: key(it), value: value.cloned() }).collect();
        engine.apply(vec![(1, ApplyBatch { changes, ..ApplyBatch::default() })]).unwrap();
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

        // Freeing only a quarter is worthwhile only on a full disk.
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

    /// Tables with key ranges of all widths are written, merged and replaced, however little that frees.
    #[test]
    fn replacing_tables_changes_no_row() {
        let folder = folder("model");
        let mut engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        engine.stop();
        let (state, mut model, mut draws) = (&engine.shared.store.state, BTreeMap::new(), 0_u64..);
        let mut below = |max: usize| {
            usize::try_from(xxh3_64(&draws.next().unwrap().to_le_bytes()) % max as u64).unwrap()
        };
        // Each odd key is the immediate successor of the key before it.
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
                OverlappingTables::of(state, range(table)).replace(state).unwrap(),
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

    #[test]
    fn what_has_been_written_is_synced_once() {
        let folder = std::env::temp_dir().join(format!("engine-growing-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("6"), vec![1; 1 << 20]).unwrap();
        let mut growing = GrowingTables::from(7);
        assert_eq!(growing.poll(&folder, 7), 0, "it was whole before");
        let mut table = File::create(folder.join("8")).unwrap();
        let mut write =
            |bytes: u64| table.write_all(&vec![1; usize::try_from(bytes).unwrap()]).unwrap();
        write(PIECE_BYTES - 1);
        assert_eq!(growing.poll(&folder, 9), 0);
        write(1);
        assert_eq!(growing.poll(&folder, 9), PIECE_BYTES);
        write(3 * PIECE_BYTES);
        assert_eq!(growing.poll(&folder, 9), 3 * PIECE_BYTES);
        for _ in 0..IDLE_POLLS_MAX {
            assert_eq!((growing.tables.len(), growing.poll(&folder, 9)), (1, 0));
        }
        assert!(growing.tables.is_empty(), "its file can be removed");
        fs::remove_dir_all(folder).unwrap();
    }
}
