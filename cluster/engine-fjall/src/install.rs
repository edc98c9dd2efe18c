//! Snapshot install: replaces the rows of a group.
//!
//! The rows are durable, and marked, before meta says that they are the group's. At each moment of a
//! crash meta names a generation that is whole: the old one, or the new one.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, keyspace_of};
use engine::{EngineError, GroupId, Install, Mark, Row, check};

use crate::keeper::EngineJob;
use crate::options::INSTALL_BATCH_BYTES;
use crate::shared::{EngineGroup, FjallState};
use crate::store::{StoredMark, key_of, mark_of_group, mark_of_rows};

/// A new generation that is being installed.
pub(crate) struct FjallInstall {
    shared: Arc<FjallState>,
    group: GroupId,
    generation: u32,
    /// Rows that are not written yet.
    pending: BTreeMap<Bytes, Bytes>,
    pending_bytes: usize,
    is_visible: bool,
}

impl FjallInstall {
    pub(crate) fn new(shared: &Arc<FjallState>, group: GroupId) -> Self {
        Self {
            shared: Arc::clone(shared),
            group,
            generation: shared.begin_generation(),
            pending: BTreeMap::new(),
            pending_bytes: 0,
            is_visible: false,
        }
    }

    /// Makes durable what is pending, behind the mark if there is one already.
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

impl Install for FjallInstall {
    fn put(&mut self, rows: Vec<Row>) -> Result<(), EngineError> {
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
        let mark = Mark { generation: self.generation, applied, detail };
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
