//! Storage engine on fjall.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Sender, channel};
use std::thread::{Builder, JoinHandle};

use bytes::Bytes;
use engine::limits::KEY_BYTES_MAX;
use engine::{
    Applied, Engine, EngineError, GroupId, Install, Pressure, Row, Snapshot, State, check,
};
use entity::transaction::Range;
use fjall::AbstractTree;

use crate::buffer::applied_bytes;
use crate::compactor::{self, PollTimer};
use crate::install::FjallInstall;
use crate::keeper::{self, EngineJob, in_background};
use crate::open::open;
use crate::options::{Options, TABLE_BYTES};
use crate::shared::{EngineGroup, FjallState};
use crate::snapshot::snapshot;
use crate::store::mark_of_group;
use crate::writeback;

/// The applied state of all groups of a node, in a folder. Dropped, it flushes, ends its threads and
/// lets go of the folder, unless a snapshot or install of it is still there.
pub struct FjallEngine {
    pub(crate) shared: Arc<FjallState>,
    threads: Option<BackgroundThreads>,
}

/// The background threads.
struct BackgroundThreads {
    keeper: JoinHandle<()>,
    others: [PollingThread; 2],
}

/// A thread that polls for work.
struct PollingThread {
    thread: JoinHandle<()>,
    /// Dropped, it ends the thread.
    lasts: Sender<Infallible>,
}

impl FjallEngine {
    /// Opens a folder, or makes it. No other process may have it open. Threads in the background give way to
    /// those of the caller, where the system knows how.
    ///
    /// # Errors
    /// `Unreadable`: hand the folder to [`crate::set_aside`], open again, and install every group.
    /// `Full`. `Failed`.
    pub fn open(folder: &Path, options: Options) -> Result<Self, EngineError> {
        in_background(|| {
            let (shared, jobs) = open(folder, options)?;
            let others = [
                watch("engine-merge", &shared, compactor::run)?,
                watch("engine-sync", &shared, writeback::run)?,
            ];
            shared.watchers.get_or_init(|| others.each_ref().map(|it| it.thread.thread().clone()));
            let kept = Arc::clone(&shared);
            let keeper = start("engine-keeper", move || keeper::run(&kept, &jobs))?;
            Ok(Self { shared, threads: Some(BackgroundThreads { keeper, others }) })
        })
    }

    /// An engine that neither flushes nor merges by itself.
    pub(crate) fn without_threads(shared: Arc<FjallState>) -> Self {
        Self { shared, threads: None }
    }

    /// Stops without a flush, as a crash would.
    pub fn abandon(mut self) {
        self.stop();
    }

    /// Ends its threads. Returns whether they had not ended before.
    pub(crate) fn stop(&mut self) -> bool {
        let Some(BackgroundThreads { keeper, others }) = self.threads.take() else { return false };
        // Before the threads are joined: the compactor begins nothing new.
        let others = others.map(|PollingThread { thread, lasts }| {
            drop(lasts);
            thread
        });
        self.shared.wake_watchers();
        self.shared.store.pace.hurry(true);
        self.shared.store.merging.hurry(true);
        self.shared.send_job(EngineJob::Stop);
        // A thread that panicked has ended too.
        drop((keeper.join(), others.map(JoinHandle::join)));
        true
    }
}

fn watch(
    name: &str,
    shared: &Arc<FjallState>,
    run: fn(&Arc<FjallState>, &PollTimer),
) -> Result<PollingThread, EngineError> {
    let (shared, (lasts, closed)) = (Arc::clone(shared), channel());
    Ok(PollingThread { thread: start(name, move || run(&shared, &PollTimer(closed)))?, lasts })
}

fn start(name: &str, work: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, EngineError> {
    let thread = Builder::new().name(name.to_owned()).spawn(work);
    thread.map_err(|error| EngineError::Failed { what: error.to_string() })
}

impl Engine for FjallEngine {
    fn groups(&self) -> Vec<(GroupId, State)> {
        self.shared.visible().groups.iter().map(|(group, live)| (*group, live.state())).collect()
    }

    fn state(&self, group: GroupId) -> Option<State> {
        self.shared.visible().groups.get(&group).map(EngineGroup::state)
    }

    fn apply(&self, batch: Vec<(GroupId, Applied)>) -> Result<(), EngineError> {
        check::groups(&batch);
        let mut changes = batch.iter().flat_map(|(_, applied)| &applied.changes);
        let only_removes = changes.all(|change| change.value.is_none());
        let bytes = batch.iter().map(|(_, applied)| applied_bytes(applied)).sum::<usize>();
        self.shared.take_room(bytes as u64, only_removes)?;
        let gathered = self.shared.gather(batch)?;
        self.shared.flush_if_due(gathered)
    }

    fn get(&self, group: GroupId, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        if key.is_empty() || key.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        self.shared.get(group, key)
    }

    fn scan(&self, group: GroupId, range: &Range) -> Result<Vec<Row>, EngineError> {
        if range.from >= range.to {
            self.shared.view(group, |_| ())?;
            return Ok(Vec::new());
        }
        self.shared.scan(group, range)
    }

    fn flush(&self) -> Result<BTreeMap<GroupId, u64>, EngineError> {
        // A write that does not fit would end the engine, which can still serve reads.
        let bytes = self.shared.visible().bytes();
        if bytes > 0 && self.shared.free_bytes().is_ok_and(|free| free < bytes + TABLE_BYTES) {
            return Err(EngineError::Full);
        }
        self.shared.flushed_at.store(self.shared.options.first_bytes(), Relaxed);
        self.shared.flush()
    }

    fn snapshot(&self, group: GroupId) -> Result<Box<dyn Snapshot>, EngineError> {
        snapshot(&self.shared, group)
    }

    fn install(&self, group: GroupId) -> Result<Box<dyn Install>, EngineError> {
        self.shared.check()?;
        Ok(Box::new(FjallInstall::new(&self.shared, group)))
    }

    fn remove(&self, group: GroupId) -> Result<(), EngineError> {
        let shared = &self.shared;
        shared.check()?;
        let mut tables = shared.tables();
        if self.state(group).is_none() {
            return Ok(());
        }
        let mark = mark_of_group(group, None);
        shared.write(&mut tables, &shared.store.meta, [mark].into_iter())?;
        let old = shared.show(|groups| groups.remove(&group));
        drop(tables);
        if let Some(generation) = old.and_then(|live| live.generation()) {
            shared.send_job(EngineJob::Sweep(generation));
        }
        Ok(())
    }

    fn failure(&self) -> Option<String> {
        self.shared.failure()
    }

    fn pressure(&self) -> Pressure {
        self.shared.pressure()
    }

    fn set_disk_full(&self, is_full: bool) {
        if self.shared.is_disk_full.swap(is_full, Relaxed) != is_full {
            self.shared.wake_watchers();
        }
    }

    fn memory_bytes(&self) -> Vec<(&'static str, u64)> {
        let store = &self.shared.store;
        let pinned =
            store.all().map(|it| it.tree.pinned_filter_size() + it.tree.pinned_block_index_size());
        vec![
            ("block_cache", store.db.cache_size()),
            ("table_indexes", pinned.iter().sum::<usize>() as u64),
            ("write_buffers", self.shared.visible().bytes()),
        ]
    }
}

impl Drop for FjallEngine {
    fn drop(&mut self) {
        if self.stop() {
            // Unflushed changes are replayed from the log.
            drop(self.shared.flush());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use engine::Change;
    use entity::transaction::Order;
    use testkit::{TIMEOUT, matching, wait_until};

    use super::*;
    use crate::open::generations;
    use crate::options::INSTALL_BATCH_BYTES;
    use crate::store::write;

    const OPTIONS: Options =
        Options { memory_bytes: 1 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };

    fn rows(count: u8) -> Vec<Row> {
        let row = |number: u8| {
            let part = if number.is_multiple_of(2) { 1 } else { 3 };
            (Bytes::from(vec![0, 1, 0, 3, 0, part, number]), Bytes::from_static(b"row"))
        };
        (0..count).map(row).collect()
    }

    /// Waits until both keyspaces have rows of these generations only.
    fn wait_for(engine: &FjallEngine, expected: &[u32]) {
        let store = &engine.shared.store;
        wait_until(&format!("the generations are {expected:?}"), || {
            let found = [&store.state, &store.streams].map(|it| generations(it).unwrap());
            matching(found, |both| both.iter().all(|it| it.keys().eq(expected)))
        });
    }

    #[test]
    fn unreferenced_generations_are_removed() {
        let folder = std::env::temp_dir().join(format!("engine-sweep-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        for group in [1, 2] {
            let mut install = engine.install(group).unwrap();
            install.put(rows(200)).unwrap();
            install.finish(5, Bytes::new()).unwrap();
        }
        wait_for(&engine, &[1, 2]);
        engine.install(1).unwrap().finish(6, Bytes::new()).unwrap();
        wait_for(&engine, &[2, 3]);
        let mut dropped = engine.install(1).unwrap();
        dropped.put(rows(100)).unwrap();
        drop(dropped);
        engine.remove(2).unwrap();
        wait_for(&engine, &[3]);

        let mut left = engine.install(1).unwrap();
        left.put(vec![(Bytes::from_static(b"a"), vec![1; INSTALL_BATCH_BYTES].into())]).unwrap();
        engine.flush().unwrap();
        // The install outlives the engine, as it would in a crash: no keeper sweeps.
        engine.abandon();
        drop(left);
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        wait_for(&engine, &[3]);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    /// How many entries later a row goes that passes.
    fn lifetime(row: u64) -> u64 {
        if row.is_multiple_of(7) { 90 } else { 3 }
    }

    /// Applies an entry that adds a row and removes the expired ones.
    fn passes(engine: &FjallEngine, entry: u64) {
        let shard = |row: u64| [&[][..], &[128, 0], &[131, 255]][(row % 3) as usize];
        let key = |row: u64| {
            Bytes::from([shard(row), &[255, 255, 0, 0, 21], &row.to_be_bytes()].concat())
        };
        let gone = (1..entry).filter(|row| row + lifetime(*row) == entry);
        let mut changes: Vec<_> = gone.map(|row| Change { key: key(row), value: None }).collect();
        changes.push(Change { key: key(entry), value: Some(Bytes::from_static(b"row")) });
        engine.apply(vec![(1, Applied { changes, applied: entry, ..Applied::default() })]).unwrap();
    }

    fn left(last: u64) -> usize {
        (1..=last).filter(|row| row + lifetime(*row) > last).count()
    }

    #[test]
    fn rows_that_pass_are_gone_however_often_it_crashes() {
        let folder = std::env::temp_dir().join(format!("engine-passing-{}", std::process::id()));
        let mut engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let mut last = 0;
        for step in 1..=600 {
            last += 1;
            passes(&engine, last);
            if step % 50 == 17 {
                engine.flush().unwrap();
            } else if step % 110 == 100 {
                engine.abandon();
                engine = FjallEngine::open(&folder, OPTIONS).unwrap();
                let Some(State::Sound(mark)) = engine.state(1) else { panic!("it was flushed") };
                assert!(mark.applied < last, "something is to be repeated");
                last = mark.applied;
            }
        }
        let (from, to) = (vec![128], vec![255; 9]);
        let range = Range { from, to, order: Order::Up, limit: 1_000 };
        assert_eq!(engine.scan(1, &range).unwrap().len(), left(last));
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn what_never_came_to_a_table_is_not_removed_there() {
        let folder = std::env::temp_dir().join(format!("engine-thin-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        (1..=100).for_each(|entry| passes(&engine, entry));
        engine.flush().unwrap();
        let written = engine.shared.store.state.tree.approximate_len();
        assert_eq!(written, 1 + left(100), "a mark, and what is still there");
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn memory_is_reported_by_holder() {
        let folder = std::env::temp_dir().join(format!("engine-memory-{}", std::process::id()));
        let engine =
            FjallEngine::open(&folder, Options { memory_bytes: 64 << 20, ..OPTIONS }).unwrap();
        let bytes = |name: &str| engine.memory_bytes().iter().find(|it| it.0 == name).unwrap().1;
        let value = Some(Bytes::from(vec![7; 1_000]));
        let changes = vec![Change { key: Bytes::from_static(b"row"), value }];
        engine.apply(vec![(1, Applied { changes, applied: 1, ..Applied::default() })]).unwrap();
        assert_eq!(bytes("write_buffers"), 1_067);
        engine.flush().unwrap();
        assert_eq!(bytes("write_buffers"), 0);
        assert!(engine.get(1, b"row").unwrap().is_some());
        assert!(bytes("block_cache") > 1_000);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn back_pressure_of_a_flush_ends() {
        let folder = std::env::temp_dir().join(format!("engine-much-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        // Simulates a small flush in progress.
        engine.shared.is_flushing.store(true, Relaxed);
        let value = Some(Bytes::from(vec![7; 1 << 20]));
        let changes = vec![Change { key: Bytes::from_static(b"much"), value }];
        let much = Applied { changes, applied: 1, ..Applied::default() };
        let (sender, applied) = channel();
        std::thread::scope(|scope| {
            scope.spawn(|| sender.send(engine.apply(vec![(1, much)]).is_ok()));
            wait_until("the rows are in memory", || engine.shared.visible().bytes() >= 1 << 20);
            engine.shared.is_flushing.store(false, Relaxed);
            let is_done = applied.recv_timeout(TIMEOUT) == Ok(true);
            // So that a failure ends, too.
            engine.flush().unwrap();
            assert!(is_done);
        });
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_mark_that_differs_damages_its_group_only() {
        let folder = std::env::temp_dir().join(format!("engine-mark-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let applied = Applied { applied: 5, ..Applied::default() };
        engine.apply(vec![(1, applied.clone()), (2, applied)]).unwrap();
        engine.flush().unwrap();
        let store = &engine.shared.store;
        let nonsense = (1_u32.to_be_bytes().into(), Some(b"nonsense".into()));
        write(&store.streams, [nonsense].into_iter()).unwrap();
        drop(engine);
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let groups = engine.groups();
        assert!(matches!(groups[0], (1, State::Damaged(_))), "{groups:?}");
        assert!(matches!(groups[1], (2, State::Sound(_))), "{groups:?}");
        assert!(matches!(engine.get(1, b"a"), Err(EngineError::Damaged { group: 1, .. })));
        engine.install(1).unwrap().finish(7, Bytes::new()).unwrap();
        assert_eq!(engine.get(1, b"a"), Ok(None));
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }
}
