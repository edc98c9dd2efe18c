//! Flush of memtables to tables on disk.

use std::collections::BTreeMap;
use std::iter::once;
use std::mem::replace;
use std::ops::Bound::Unbounded;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::sleep;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, Span};
use engine::{EngineError, GroupId};
use entity::transaction::Order;
use fjall::Keyspace;
use itertools::Itertools;

use crate::buffer::{Memtable, newest};
use crate::mark::StoredMark;
use crate::options::{RUNS_HURRIED, RUNS_MAX};
use crate::passing::ShortLivedRows;
use crate::shared::FjallState;
use crate::store::{PAUSE, TableWrite, key_of, mark_of_group, mark_of_rows, write};
use crate::visible::{EngineGroup, IntactGroup};

/// The unflushed data of a group.
struct UnflushedGroup {
    mark: StoredMark,
    /// The newest first.
    buffers: Vec<Arc<Memtable>>,
}

impl FjallState {
    /// Makes durable what was applied before. Returns up to which index each sound group is.
    pub(crate) fn flush(&self) -> Result<BTreeMap<GroupId, u64>, EngineError> {
        self.check()?;
        let mut tables = self.tables();
        let unwritten = self.unwritten();
        for keyspace in [KeyspaceId::State, KeyspaceId::Streams] {
            let rows = unwritten.iter().flat_map(|it| it.rows(keyspace));
            let rows = self.store.pace.rest_between(rows);
            self.write(&mut tables, self.store.keyspace(keyspace), rows)?;
        }
        let marks = unwritten.iter().map(|it| &it.mark).sorted_by_key(|it| it.group);
        let marks = marks.map(|it| mark_of_group(it.group, Some(it)));
        self.write(&mut tables, &self.store.meta, marks)?;
        let durable = self.show(|groups| let_go(groups, &unwritten));
        self.is_flushing.store(false, Relaxed);
        for buffer in unwritten.into_iter().flat_map(|it| it.buffers) {
            // The last owner of the buffer frees all of its rows.
            drop(buffer);
            self.store.pace.rest();
        }
        Ok(durable)
    }

    /// Makes rows of a keyspace durable, which come in the order of their keys. They are not visible yet. Waits while
    /// there are too many tables to read.
    pub(crate) fn write(
        &self,
        tables: &mut ShortLivedRows,
        keyspace: &Keyspace,
        rows: impl Iterator<Item = TableWrite>,
    ) -> Result<(), EngineError> {
        while self.store.runs() >= RUNS_MAX {
            self.check()?;
            sleep(PAUSE);
        }
        // A merge that is under way began when there were fewer.
        if self.store.runs() >= RUNS_HURRIED {
            self.store.merging.hurry(true);
        }
        let rows = rows.filter(|(key, row)| tables.takes(key, row.is_some()));
        let written = self.while_watched(|| write(keyspace, rows));
        self.wake_watchers();
        written.inspect_err(|error| self.remember(error))
    }

    /// Publishes a new view of the tables, atomically with a change of the groups.
    pub(crate) fn show<T>(
        &self,
        change: impl FnOnce(&mut BTreeMap<GroupId, EngineGroup>) -> T,
    ) -> T {
        let view = Arc::new(self.store.db.snapshot());
        let mut visible = self.visible_mut();
        let changed = change(&mut visible.groups);
        let old = replace(&mut visible.view, view);
        drop(visible);
        drop(old);
        changed
    }

    /// All unflushed data, in the order of the tables' keys.
    fn unwritten(&self) -> Vec<UnflushedGroup> {
        let mut visible = self.visible_mut();
        let groups = visible.groups.iter_mut().filter_map(|(group, live)| match live {
            EngineGroup::Sound(IntactGroup { mark, durable, recent, .. }) => {
                let buffers = recent.unwritten()?;
                let mark = StoredMark { group: *group, mark: mark.clone(), durable: *durable };
                Some(UnflushedGroup { mark, buffers })
            }
            EngineGroup::Damaged { .. } => None,
        });
        groups.sorted_by_key(|it| it.mark.mark.generation).collect()
    }
}

/// Releases the flushed buffers; the flush frees them when no reader waits. Returns the durable index of each intact
/// group.
fn let_go(
    groups: &mut BTreeMap<GroupId, EngineGroup>,
    written: &[UnflushedGroup],
) -> BTreeMap<GroupId, u64> {
    for UnflushedGroup { mark, buffers } in written {
        if let Some(EngineGroup::Sound(sound)) = groups.get_mut(&mark.group) {
            sound.durable = mark.mark.applied;
            sound.recent.written(buffers.len());
            (sound.table_gaps, sound.absent) = Default::default();
        }
    }
    let sound = groups.iter().filter_map(|(group, live)| match live {
        EngineGroup::Sound(sound) => Some((*group, sound.durable)),
        EngineGroup::Damaged { .. } => None,
    });
    sound.collect()
}

impl UnflushedGroup {
    /// The mark and the changes, in the order of keys.
    fn rows(&self, keyspace: KeyspaceId) -> impl Iterator<Item = TableWrite> {
        let generation = self.mark.mark.generation;
        let buffers = self.buffers.iter().map(|it| &**it);
        let rows =
            newest(buffers, Span::One(keyspace).keyspaces(), (Unbounded, Unbounded), Order::Up);
        let row = move |(key, row): (&Bytes, Option<&Bytes>)| {
            (key_of(generation, key).into(), row.map(|it| it[..].into()))
        };
        once(mark_of_rows(&self.mark)).chain(rows.map(row))
    }
}
