//! Reads a group snapshot.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, KeyspaceSpan, keyspace_of};
use engine::limits::CHUNK_BYTES_MAX;
use engine::{
    AppliedMark, EngineError, EngineGroupId, EngineRow, EngineSnapshot, SnapshotInstall, check,
};
use entity::transaction::ScanOrder;

use crate::buffer::{Memtable, newest};
use crate::fault::guarded;
use crate::options::INSTALL_BATCH_BYTES;
use crate::recent::copied;
use crate::shared::{EngineGroup, EngineJob, FjallState};
use crate::store::{
    GenerationRange, GenerationView, StoredMark, key_of, mark_of_group, mark_of_rows,
};

/// A point-in-time view of a group's rows.
struct FjallSnapshot {
    shared: Arc<FjallState>,
    group: EngineGroupId,
    mark: AppliedMark,
    /// The unflushed buffers, the newest first.
    newer: Vec<Arc<Memtable>>,
    older: Arc<fjall::Snapshot>,
    /// The last key that was returned.
    last: Bytes,
}

/// Takes a snapshot of a group, which need not exist.
pub(crate) fn snapshot(
    shared: &Arc<FjallState>,
    group: EngineGroupId,
) -> Result<Box<dyn EngineSnapshot>, EngineError> {
    shared.check()?;
    let mut visible = shared.visible_mut();
    visible.sound(group)?;
    let older = Arc::clone(&visible.view);
    let Some(EngineGroup::Sound(sound)) = visible.groups.get_mut(&group) else {
        return Ok(Box::new(EmptySnapshot(AppliedMark::default())));
    };
    let (mark, newer) = (sound.mark.clone(), sound.recent.seal().to_vec());
    let (shared, last) = (Arc::clone(shared), Bytes::new());
    Ok(Box::new(FjallSnapshot { shared, group, mark, newer, older, last }))
}

impl EngineSnapshot for FjallSnapshot {
    fn mark(&self) -> &AppliedMark {
        &self.mark
    }

    fn next_chunk(&mut self, bytes_max: usize) -> Result<Option<Vec<EngineRow>>, EngineError> {
        let bytes_max = bytes_max.min(CHUNK_BYTES_MAX);
        let chunk = guarded(|| self.chunk(bytes_max));
        let chunk =
            chunk.map_err(|error| self.shared.damage(self.group, self.mark.generation, &error))?;
        if let Some((last, _)) = chunk.last() {
            self.last = last.clone();
        }
        Ok((!chunk.is_empty()).then_some(chunk))
    }
}

impl FjallSnapshot {
    fn chunk(&self, bytes_max: usize) -> fjall::Result<Vec<EngineRow>> {
        let (keyspaces, within) =
            (KeyspaceSpan::Both.keyspaces(), (Excluded(&self.last[..]), Unbounded));
        let newer = newest(self.newer.iter().map(|it| &**it), keyspaces, within, ScanOrder::Up);
        let newer = newer.map(|(key, row)| (copied(key), row.map(copied)));
        let older = GenerationView { view: &self.older, number: self.mark.generation };
        let part = GenerationRange { keyspaces, within, order: ScanOrder::Up };
        let mut bytes = 0;
        let mut chunk = Vec::new();
        for row in self.shared.store.rows(older, part, newer) {
            let (key, value) = row?;
            bytes += key.len() + value.len();
            if bytes > bytes_max && !chunk.is_empty() {
                break;
            }
            chunk.push((key, value));
        }
        Ok(chunk)
    }
}

/// The snapshot of a group that does not exist.
struct EmptySnapshot(AppliedMark);

impl EngineSnapshot for EmptySnapshot {
    fn mark(&self) -> &AppliedMark {
        &self.0
    }

    fn next_chunk(&mut self, _: usize) -> Result<Option<Vec<EngineRow>>, EngineError> {
        Ok(None)
    }
}

// Snapshot install: replaces the rows of a group.
//
// The rows are durable, and marked, before the keyspace `meta` points to them. After a crash at any moment it names a
// complete generation: the old one, or the new one.

/// A new generation that is being installed.
pub(crate) struct FjallInstall {
    shared: Arc<FjallState>,
    group: EngineGroupId,
    generation: u32,
    /// Rows that are not written yet.
    pending: BTreeMap<Bytes, Bytes>,
    pending_bytes: usize,
    is_visible: bool,
}

impl FjallInstall {
    pub(crate) fn new(shared: &Arc<FjallState>, group: EngineGroupId) -> Self {
        Self {
            shared: Arc::clone(shared),
            group,
            generation: shared.begin_generation(),
            pending: BTreeMap::new(),
            pending_bytes: 0,
            is_visible: false,
        }
    }

    /// Durably writes the pending rows, after the mark if there is one already.
    fn write(&mut self, mark: Option<&StoredMark>) -> Result<(), EngineError> {
        let shared = &self.shared;
        self.pending_bytes = 0;
        let pending = take(&mut self.pending);
        let mut tables = shared.tables();
        for keyspace in [KeyspaceId::State, KeyspaceId::Streams] {
            let rows = pending.iter().filter(|(key, _)| keyspace_of(key) == keyspace);
            let rows =
                rows.map(|(key, row)| (key_of(self.generation, key).into(), Some(row[..].into())));
            let rows = mark.map(mark_of_rows).into_iter().chain(rows);
            shared.write(&mut tables, shared.store.keyspace(keyspace), rows)?;
        }
        Ok(())
    }
}

impl SnapshotInstall for FjallInstall {
    fn put(&mut self, rows: Vec<EngineRow>) -> Result<(), EngineError> {
        check::rows(&rows);
        let bytes = rows.iter().map(|(key, row)| key.len() + row.len()).sum::<usize>();
        self.shared.take_room(bytes as u64, false)?;
        for (key, value) in rows {
            self.pending_bytes += key.len() + value.len();
            self.pending.insert(key, value);
            if self.pending_bytes >= INSTALL_BATCH_BYTES {
                self.write(None)?;
            }
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>, applied: u64, detail: Bytes) -> Result<(), EngineError> {
        check::detail(&detail);
        let mark = AppliedMark { generation: self.generation, applied, detail };
        let stored = StoredMark { group: self.group, mark, durable: applied };
        self.write(Some(&stored))?;
        let shared = Arc::clone(&self.shared);
        let mut tables = shared.tables();
        let mark = mark_of_group(self.group, Some(&stored));
        self.is_visible = true;
        shared.write(&mut tables, &shared.store.meta, [mark].into_iter())?;
        let live = EngineGroup::sound(stored.mark, applied);
        let old = shared.show(|groups| groups.insert(self.group, live));
        drop(tables);
        if let Some(generation) = old.and_then(|live| live.generation()) {
            shared.send_job(EngineJob::Sweep(generation));
        }
        Ok(())
    }
}

impl Drop for FjallInstall {
    fn drop(&mut self) {
        if !self.is_visible {
            self.shared.send_job(EngineJob::Sweep(self.generation));
        }
    }
}
