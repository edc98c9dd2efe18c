//! Compaction thread: merges tables until there is nothing to merge, and removes replaced ones.
//!
//! fjall itself merges once per flush, however much there is to do. Where that is too little, runs gather in the first
//! level until commands are refused; then nothing is flushed any more, nothing is merged, and it stays so.
//!
//! It also removes the files of replaced tables while it holds the lock that all readers and writers need: up
//! to 0.4 s for one compaction where the file system discards freed blocks at once. Held here as well, they
//! are removed without blocking others.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::mem::replace;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::thread::park_timeout;
use std::time::Duration;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace};

use crate::fault::{failed, guarded};
use crate::options::{RUNS_HURRIED, TABLE_BYTES};
use crate::reclaim::{ReclaimStep, Reclaimer};
use crate::shared::FjallState;

/// Pause before replaced tables are removed, and between the steps that free space.
const REST: Duration = Duration::from_millis(100);

/// fjall raises its watermark when so many snapshots have been closed, and has no call for it. They take a millisecond.
const SNAPSHOTS_PER_WATERMARK: u32 = 10_000;

/// The tables that a keyspace had, by the number of their version, oldest first.
#[derive(Default)]
struct Tables {
    held: VecDeque<(u64, Box<dyn Send + Sync>)>,
    /// The oldest version that fjall had at the last poll.
    oldest: u64,
    /// Whether fjall's older versions may have tables that were replaced.
    has_replaced: bool,
}

/// Works until the engine is closed, or merging fails.
pub(crate) fn run(shared: &Arc<FjallState>, polling: &PollTimer) {
    let mut keyspaces = <[(Tables, Reclaimer); 3]>::default();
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
    tables: &mut Tables,
    reclaimer: &mut Reclaimer,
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

/// The sequence number below which no reader looks.
pub(crate) fn watermark(shared: &FjallState) -> u64 {
    shared.store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
}

/// Has fjall let go of the versions that no reader uses, which it otherwise does only after another flush and another
/// merge. Returns whether none but the current one is left.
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

impl Tables {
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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;

    use engine::{Applied, Engine as _, Pressure};
    use testkit::wait_until;

    use super::*;
    use crate::FjallEngine;
    use crate::options::Options;

    fn opened(name: &str) -> (PathBuf, FjallEngine) {
        let folder = std::env::temp_dir().join(format!("engine-{name}-{}", std::process::id()));
        let options = Options { memory_bytes: 1 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };
        let engine = FjallEngine::open(&folder, options).unwrap();
        (folder, engine)
    }

    /// Writes something, and makes it durable: a run more.
    fn flush(engine: &FjallEngine, applied: u64) {
        engine.apply(vec![(1, Applied { applied, ..Applied::default() })]).unwrap();
        engine.flush().unwrap();
    }

    #[test]
    fn runs_are_merged_although_nothing_is_flushed() {
        let (folder, mut engine) = opened("merged");
        engine.stop();
        (1..=20).for_each(|applied| flush(&engine, applied));
        assert_eq!(engine.pressure(), Pressure::Rising, "fjall itself merges nothing");
        drop(engine);
        let (_, engine) = opened("merged");
        wait_until("the runs are merged", || engine.pressure() == Pressure::None);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn replaced_tables_are_removed_when_nobody_can_be_reading_them() {
        let (folder, mut engine) = opened("replaced");
        engine.stop();
        let (state, mut tables) = (&engine.shared.store.state, Tables::default());
        let tracker = &engine.shared.store.db.supervisor.snapshot_tracker;
        let mut compact = || tables.compact(state, tracker.get_seqno_safe_to_gc()).unwrap();
        let files =
            || fs::read_dir(state.path().join("tables")).unwrap().map(|it| it.unwrap().path());
        (1..=5).for_each(|applied| flush(&engine, applied));
        let first = files().min().unwrap();
        assert!(compact());
        assert_eq!((files().count(), state.tree.table_count()), (6, 1));
        // fjall lets go of what was replaced when it merges again.
        (6..=9).for_each(|applied| flush(&engine, applied));
        assert!(compact());
        assert!(first.exists(), "somebody may be reading it");
        assert!(!compact());
        assert!(!first.exists());
        assert_eq!((files().count(), state.tree.table_count()), (6, 1));
        drop((tables, engine));
        fs::remove_dir_all(folder).unwrap();
    }
}
