//! In-memory engine with a scripted disk, for tests and simulations.
//!
//! Crashes are like those of the real engine: for each group, each keyspace keeps its own prefix of the unflushed
//! changes, so rows may be newer than their group's mark. A replay above the mark makes them consistent again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::{Arc, MutexGuard, PoisonError};

use bytes::Bytes;
use entity::transaction::{Range, ScanOrder};

use crate::check;
use crate::keyspace::{Keyspace, keyspace_of};
use crate::limits::{CHUNK_BYTES_MAX, SCAN_ROWS_MAX};
use crate::port::{
    AppliedMark, ApplyBatch, Engine, EngineBackPressure, EngineError, EngineGroupId,
    EngineGroupState, EngineRow, EngineSnapshot, RowChange, SnapshotInstall,
};

type MemoryRows = BTreeMap<Bytes, Bytes>;

#[expect(clippy::disallowed_types, reason = "an engine is shared by threads, and so is its disk")]
type MemoryDiskMutex<T> = std::sync::Mutex<T>;

/// A simulated disk, which outlives each [`MemoryEngine`] on it.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk(Arc<MemoryDiskMutex<MemoryDiskState>>);

/// An engine on a [`MemoryDisk`]. It halts once another one is opened on that disk.
#[derive(Clone, Debug)]
pub struct MemoryEngine {
    disk: MemoryDisk,
    /// Identifies this engine among those opened on the disk.
    opened: u64,
}

#[derive(Debug, Default)]
struct MemoryDiskState {
    groups: BTreeMap<EngineGroupId, MemoryGroup>,
    generations: u32,
    /// Undo records of each apply since the last flush, oldest first.
    unflushed: Vec<BTreeMap<EngineGroupId, UndoRecord>>,
    opened: u64,
    is_full: bool,
    is_flush_failing: bool,
}

#[derive(Debug)]
struct MemoryGroup {
    mark: AppliedMark,
    /// Shared with its snapshots, and copied on write.
    rows: Arc<MemoryRows>,
    damage: Option<String>,
}

/// The state before an apply, for undoing it.
#[derive(Debug)]
struct UndoRecord {
    generation: u32,
    /// None if the apply created the group.
    mark: Option<AppliedMark>,
    rows: BTreeMap<Bytes, Option<Bytes>>,
}

/// How many of the applies since the last flush a group still has after a crash.
#[derive(Clone, Copy, Debug)]
struct SurvivingApplies {
    state: usize,
    streams: usize,
    marks: usize,
}

impl MemoryDisk {
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens the disk after an orderly stop: nothing is lost. An engine opened before halts.
    pub fn open(&self) -> MemoryEngine {
        let mut disk = self.lock();
        disk.unflushed.clear();
        disk.reopen(self)
    }

    /// Opens the disk after a crash. `choose(n)` returns a number below `n`: how many unflushed applies of each group
    /// survive in each keyspace. An engine opened before halts.
    pub fn crash(&self, choose: &mut dyn FnMut(u64) -> u64) -> MemoryEngine {
        let mut disk = self.lock();
        let count = disk.unflushed.len();
        let mut kept = || -> usize {
            let kept = choose(count as u64 + 1);
            usize::try_from(kept).map_or(count, |kept| kept.min(count))
        };
        let groups: BTreeSet<EngineGroupId> =
            disk.unflushed.iter().flat_map(BTreeMap::keys).copied().collect();
        let kept = groups.into_iter().map(|group| {
            let (state, streams, meta) = (kept(), kept(), kept());
            (group, SurvivingApplies { state, streams, marks: state.min(streams).min(meta) })
        });
        let kept = kept.collect();
        disk.undo(&kept);
        disk.reopen(self)
    }

    /// Marks the rows of a group as damaged. Returns whether the group exists.
    pub fn damage(&self, group: EngineGroupId, what: &str) -> bool {
        let mut disk = self.lock();
        let Some(group) = disk.groups.get_mut(&group) else { return false };
        group.damage = Some(what.to_owned());
        true
    }

    /// Whether the disk is full from now on.
    pub fn set_full(&self, is_full: bool) {
        self.lock().is_full = is_full;
    }

    /// Whether flushes fail from now on. An engine whose flush failed halts.
    pub fn set_flush_failing(&self, is_failing: bool) {
        self.lock().is_flush_failing = is_failing;
    }

    /// How many applies a crash could undo.
    pub fn unflushed_count(&self) -> usize {
        self.lock().unflushed.len()
    }

    /// Poisoning is ignored: no update is left half done under the lock.
    fn lock(&self) -> MutexGuard<'_, MemoryDiskState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemoryDiskState {
    fn reopen(&mut self, disk: &MemoryDisk) -> MemoryEngine {
        self.opened += 1;
        MemoryEngine { disk: disk.clone(), opened: self.opened }
    }

    /// Undoes the newest applies.
    fn undo(&mut self, kept: &BTreeMap<EngineGroupId, SurvivingApplies>) {
        let unflushed = std::mem::take(&mut self.unflushed);
        for (index, applied) in unflushed.into_iter().enumerate().rev() {
            for (id, before) in applied {
                let Some(group) = self.groups.get_mut(&id) else { continue };
                let SurvivingApplies { state, streams, marks } = kept[&id];
                // A later install or removal was durable, so there is nothing to undo.
                if group.mark.generation != before.generation {
                    continue;
                }
                let is_kept = |keyspace| match keyspace {
                    Keyspace::State => index < state,
                    Keyspace::Streams => index < streams,
                };
                let rows = before.rows.into_iter().filter(|(key, _)| !is_kept(keyspace_of(key)));
                for (key, row) in rows {
                    set(Arc::make_mut(&mut group.rows), key, row);
                }
                match before.mark {
                    _ if index < marks => {}
                    Some(mark) => group.mark = mark,
                    None => drop(self.groups.remove(&id)),
                }
            }
        }
    }

    fn check(&self, batch: &[(EngineGroupId, ApplyBatch)]) -> Result<(), EngineError> {
        for (id, applied) in batch {
            let current = self.groups.get(id);
            if let Some(what) = current.and_then(|group| group.damage.clone()) {
                return Err(EngineError::Damaged { group: *id, what });
            }
            check::applied(*id, applied, current.map(|group| &group.mark));
        }
        let mut changes = batch.iter().flat_map(|(_, applied)| &applied.changes);
        if self.is_full && changes.any(|change| change.value.is_some()) {
            return Err(EngineError::Full);
        }
        Ok(())
    }

    fn apply(&mut self, id: EngineGroupId, applied: ApplyBatch) -> UndoRecord {
        let ApplyBatch { changes, applied, detail } = applied;
        let was_there = self.groups.contains_key(&id);
        if !was_there {
            let mark = AppliedMark { generation: self.next_generation(), ..AppliedMark::default() };
            self.groups.insert(id, MemoryGroup { mark, rows: Arc::default(), damage: None });
        }
        let group = self.groups.get_mut(&id).expect("just inserted");
        let generation = group.mark.generation;
        let mark = was_there.then(|| group.mark.clone());
        let mut before = UndoRecord { generation, mark, rows: BTreeMap::new() };
        let rows = Arc::make_mut(&mut group.rows);
        for RowChange { key, value } in changes {
            let old = set(rows, key.clone(), value);
            before.rows.entry(key).or_insert(old);
        }
        group.mark = AppliedMark { generation, applied, detail };
        before
    }

    fn next_generation(&mut self) -> u32 {
        self.generations += 1;
        self.generations
    }

    fn sound(&self, id: EngineGroupId) -> Result<Option<&MemoryGroup>, EngineError> {
        let group = self.groups.get(&id);
        match group.and_then(|group| group.damage.clone()) {
            Some(what) => Err(EngineError::Damaged { group: id, what }),
            None => Ok(group),
        }
    }
}

fn set(rows: &mut MemoryRows, key: Bytes, row: Option<Bytes>) -> Option<Bytes> {
    match row {
        Some(row) => rows.insert(key, row),
        None => rows.remove(&key),
    }
}

impl MemoryEngine {
    fn lock(&self) -> Result<MutexGuard<'_, MemoryDiskState>, EngineError> {
        let disk = self.disk.lock();
        if disk.opened == self.opened {
            return Ok(disk);
        }
        Err(EngineError::Failed { what: "it has halted".to_owned() })
    }
}

impl Engine for MemoryEngine {
    fn groups(&self) -> Vec<(EngineGroupId, EngineGroupState)> {
        let disk = self.disk.lock();
        disk.groups.iter().map(|(id, group)| (*id, group.state())).collect()
    }

    fn state(&self, group: EngineGroupId) -> Option<EngineGroupState> {
        self.disk.lock().groups.get(&group).map(MemoryGroup::state)
    }

    fn apply(&self, batch: Vec<(EngineGroupId, ApplyBatch)>) -> Result<(), EngineError> {
        check::groups(&batch);
        let mut disk = self.lock()?;
        disk.check(&batch)?;
        let before = batch.into_iter().map(|(id, applied)| (id, disk.apply(id, applied))).collect();
        disk.unflushed.push(before);
        Ok(())
    }

    fn get(&self, group: EngineGroupId, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let disk = self.lock()?;
        Ok(disk.sound(group)?.and_then(|group| group.rows.get(key).cloned()))
    }

    fn scan(&self, group: EngineGroupId, range: &Range) -> Result<Vec<EngineRow>, EngineError> {
        let disk = self.lock()?;
        Ok(disk.sound(group)?.map_or_else(Vec::new, |group| group.scan(range)))
    }

    fn flush(&self) -> Result<BTreeMap<EngineGroupId, u64>, EngineError> {
        let mut disk = self.lock()?;
        if disk.is_flush_failing {
            disk.opened += 1;
            return Err(EngineError::Failed { what: "a flush failed".to_owned() });
        }
        disk.unflushed.clear();
        let sound = disk.groups.iter().filter(|(_, group)| group.damage.is_none());
        Ok(sound.map(|(id, group)| (*id, group.mark.applied)).collect())
    }

    fn snapshot(&self, group: EngineGroupId) -> Result<Box<dyn EngineSnapshot>, EngineError> {
        let disk = self.lock()?;
        let found = disk.sound(group)?;
        let (mark, rows) =
            found.map_or_default(|group| (group.mark.clone(), Arc::clone(&group.rows)));
        Ok(Box::new(MemorySnapshot { mark, rows, last: None }))
    }

    fn install(&self, group: EngineGroupId) -> Result<Box<dyn SnapshotInstall>, EngineError> {
        let generation = self.lock()?.next_generation();
        let engine = self.clone();
        Ok(Box::new(MemoryInstall { engine, group, generation, rows: MemoryRows::new() }))
    }

    fn remove(&self, group: EngineGroupId) -> Result<(), EngineError> {
        self.lock()?.groups.remove(&group);
        Ok(())
    }

    fn failure(&self) -> Option<String> {
        self.lock().err().map(|error| error.to_string())
    }

    fn pressure(&self) -> EngineBackPressure {
        EngineBackPressure::None
    }
}

impl MemoryGroup {
    fn state(&self) -> EngineGroupState {
        match &self.damage {
            Some(what) => EngineGroupState::Damaged(what.clone()),
            None => EngineGroupState::Sound(self.mark.clone()),
        }
    }

    fn scan(&self, range: &Range) -> Vec<EngineRow> {
        if range.from >= range.to {
            return Vec::new();
        }
        let bounds = (Bound::Included(&range.from[..]), Bound::Excluded(&range.to[..]));
        let rows = self.rows.range::<[u8], _>(bounds).map(|(key, row)| (key.clone(), row.clone()));
        let limit = range.limit.min(SCAN_ROWS_MAX);
        match range.order {
            ScanOrder::Up => rows.take(limit).collect(),
            ScanOrder::Down => rows.rev().take(limit).collect(),
        }
    }
}

struct MemorySnapshot {
    mark: AppliedMark,
    rows: Arc<MemoryRows>,
    /// Key of the last row that was returned.
    last: Option<Bytes>,
}

impl EngineSnapshot for MemorySnapshot {
    fn mark(&self) -> &AppliedMark {
        &self.mark
    }

    fn next_chunk(&mut self, bytes_max: usize) -> Result<Option<Vec<EngineRow>>, EngineError> {
        let bytes_max = bytes_max.min(CHUNK_BYTES_MAX);
        let after = self.last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut bytes = 0;
        let mut chunk: Vec<EngineRow> = Vec::new();
        for (key, row) in self.rows.range::<[u8], _>((after, Bound::Unbounded)) {
            bytes += key.len() + row.len();
            if bytes > bytes_max && !chunk.is_empty() {
                break;
            }
            chunk.push((key.clone(), row.clone()));
        }
        let Some((last, _)) = chunk.last() else { return Ok(None) };
        self.last = Some(last.clone());
        Ok(Some(chunk))
    }
}

struct MemoryInstall {
    engine: MemoryEngine,
    group: EngineGroupId,
    generation: u32,
    rows: MemoryRows,
}

impl SnapshotInstall for MemoryInstall {
    fn put(&mut self, rows: Vec<EngineRow>) -> Result<(), EngineError> {
        if self.engine.lock()?.is_full {
            return Err(EngineError::Full);
        }
        check::rows(&rows);
        self.rows.extend(rows);
        Ok(())
    }

    fn finish(self: Box<Self>, applied: u64, detail: Bytes) -> Result<(), EngineError> {
        let Self { engine, group, generation, rows } = *self;
        let mut disk = engine.lock()?;
        if disk.is_full {
            return Err(EngineError::Full);
        }
        let mark = AppliedMark { generation, applied, detail };
        disk.groups.insert(group, MemoryGroup { mark, rows: Arc::new(rows), damage: None });
        Ok(())
    }
}
