//! Background jobs of the engine: flushes of memtables, and removal of unreferenced rows.

use std::collections::{BTreeMap, VecDeque};
use std::iter::once;
use std::mem::replace;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread::{Builder, scope, sleep};
use std::time::Duration;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, KeyspaceSpan};
use engine::{EngineBackPressure, EngineError, EngineGroupId};
use entity::transaction::ScanOrder;
use fjall::{Keyspace, UserKey};
use itertools::Itertools;
use rustix::process::{getpriority_process, setpriority_process};

use crate::buffer::{Memtable, newest};
use crate::fault::{failed, guarded};
use crate::options::{RUNS_HURRIED, RUNS_MAX, SWEEP_ROWS};
use crate::shared::{EngineGroup, EngineJob, FjallState, IntactGroup, ShortLivedRows};
use crate::store::{PAUSE, StoredMark, TableWrite, key_of, mark_of_group, mark_of_rows, write};

/// Pause of the sweep while the engine is busy.
const REST: Duration = Duration::from_millis(20);

/// A generation that is being removed.
struct GenerationSweep {
    generation: u32,
    keyspace: KeyspaceId,
    /// The last key removed.
    last: Option<UserKey>,
}

/// Runs jobs until [`EngineJob::Stop`] arrives.
pub(crate) fn run(shared: &Arc<FjallState>, jobs: &Receiver<EngineJob>) {
    let mut sweeps: VecDeque<GenerationSweep> = VecDeque::new();
    let mut rest = Duration::ZERO;
    loop {
        let job = if sweeps.is_empty() {
            jobs.recv().map_err(RecvTimeoutError::from)
        } else {
            jobs.recv_timeout(rest)
        };
        match job {
            Ok(EngineJob::Flush) => {
                shared.flushed_at.store(shared.options.gathered_bytes(), Relaxed);
                // A failure is recorded, and returned to the next writer.
                drop(shared.flush());
            }
            Ok(EngineJob::Sweep(generation)) => {
                sweeps.push_back(GenerationSweep {
                    generation,
                    keyspace: KeyspaceId::State,
                    last: None,
                });
            }
            Ok(EngineJob::Stop) | Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                let is_busy = shared.pressure() != EngineBackPressure::None;
                rest = if is_busy { REST } else { Duration::ZERO };
                // A generation that cannot be read or written now is removed at the next open.
                if !is_busy
                    && let Some(first) = sweeps.front_mut()
                    && !matches!(first.step(shared), Ok(true))
                {
                    sweeps.pop_front();
                }
            }
        }
    }
}

impl GenerationSweep {
    /// Removes some rows. Returns whether there are more.
    fn step(&mut self, shared: &FjallState) -> Result<bool, EngineError> {
        let keys = guarded(|| self.keys(shared)).map_err(|error| failed(&error))?;
        match (keys.last(), self.keyspace) {
            (Some(last), _) => self.last = Some(last.clone()),
            (None, KeyspaceId::State) => (self.keyspace, self.last) = (KeyspaceId::Streams, None),
            (None, KeyspaceId::Streams) => return Ok(false),
        }
        let gone = keys.into_iter().map(|key| (key, None));
        shared.write(&mut shared.tables(), shared.store.keyspace(self.keyspace), gone)?;
        Ok(true)
    }

    /// The next keys of the generation.
    fn keys(&self, shared: &FjallState) -> fjall::Result<Vec<UserKey>> {
        let from = match &self.last {
            Some(last) => Excluded(last.clone()),
            None => Included(UserKey::from(self.generation.to_be_bytes())),
        };
        let to = self.generation.checked_add(1);
        let to = to.map_or(Unbounded, |next| Excluded(UserKey::from(next.to_be_bytes())));
        let rows = shared.store.keyspace(self.keyspace).range((from, to));
        rows.take(SWEEP_ROWS).map(fjall::Guard::key).collect()
    }
}

// Flush of memtables to tables on disk.

/// The unflushed data of a group.
struct UnflushedGroup {
    mark: StoredMark,
    /// The newest first.
    buffers: Vec<Arc<Memtable>>,
}

impl FjallState {
    /// Flushes all that was applied before the call. Returns the durable index of each intact group.
    pub(crate) fn flush(&self) -> Result<BTreeMap<EngineGroupId, u64>, EngineError> {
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
            // The last owner of a buffer pays for freeing its rows.
            drop(buffer);
            self.store.pace.rest();
        }
        Ok(durable)
    }

    /// Durably writes sorted rows to a keyspace. They are not visible yet. Waits while there are too many tables to
    /// read.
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
        change: impl FnOnce(&mut BTreeMap<EngineGroupId, EngineGroup>) -> T,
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
    groups: &mut BTreeMap<EngineGroupId, EngineGroup>,
    written: &[UnflushedGroup],
) -> BTreeMap<EngineGroupId, u64> {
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
        let rows = newest(
            buffers,
            KeyspaceSpan::One(keyspace).keyspaces(),
            (Unbounded, Unbounded),
            ScanOrder::Up,
        );
        let row = move |(key, row): (&Bytes, Option<&Bytes>)| {
            (key_of(generation, key).into(), row.map(|it| it[..].into()))
        };
        once(mark_of_rows(&self.mark)).chain(rows.map(row))
    }
}

// Background threads with low CPU priority.

/// Niceness added to background threads: against as many threads that compete for its core, each gets a third
/// of its normal share. So a flush or a compaction of some tenths of a second does not hold up requests; a
/// higher value would let it fall behind on a busy machine.
const NICER: i32 = 5;

/// Runs `work` on a low-priority thread. Threads that it starts inherit the priority.
pub(crate) fn in_background<T: Send>(
    work: impl FnOnce() -> Result<T, EngineError> + Send,
) -> Result<T, EngineError> {
    let work = || {
        // Failing to lower the priority is harmless.
        if let Ok(niceness) = getpriority_process(None) {
            setpriority_process(None, niceness + NICER).unwrap_or_default();
        }
        work()
    };
    scope(|scope| {
        let thread = Builder::new().name("engine-open".to_owned()).spawn_scoped(scope, work);
        let thread = thread.map_err(|error| EngineError::Failed { what: error.to_string() })?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_started_in_the_background_is_nicer_and_nobody_else_is() {
        let niceness = || getpriority_process(None).unwrap();
        let before = niceness();
        let within = in_background(|| {
            let started = Builder::new().spawn(move || getpriority_process(None).unwrap()).unwrap();
            Ok(started.join().unwrap())
        });
        assert_eq!((within, niceness()), (Ok((before + NICER).min(19)), before));
    }

    #[test]
    #[should_panic(expected = "as it was")]
    fn a_panic_stays_one() {
        in_background::<()>(|| panic!("as it was")).unwrap();
    }
}
