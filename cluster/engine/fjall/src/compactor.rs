//! Compaction thread: merges tables until there is nothing to merge, and removes replaced ones.
//!
//! fjall itself merges once per flush, however much there is to do. Where that is too little, runs gather in the first
//! level until commands are refused; then nothing is flushed any more, nothing is merged, and it stays so.
//!
//! It also removes the files of replaced tables while it holds the lock that all readers and writers need: up
//! to 0.4 s for one compaction where the file system discards freed blocks at once. Held here as well, they
//! are removed without blocking others.

use std::collections::VecDeque;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace};

use crate::fault::{failed, guarded};
use crate::options::{RUNS_HURRIED, TABLE_BYTES};
use crate::shared::Shared;
use crate::watcher::Polling;

/// Pause before replaced tables are removed.
const REST: Duration = Duration::from_millis(100);

/// The tables that a keyspace had, by the number of their version, oldest first.
#[derive(Default)]
struct Tables {
    held: VecDeque<(u64, Box<dyn Send + Sync>)>,
    /// The oldest version that fjall had at the last poll.
    oldest: u64,
}

/// Works until the engine is closed, or merging fails.
pub(crate) fn run(shared: &Arc<Shared>, polling: &Polling) {
    let mut tables = <[Tables; 3]>::default();
    let mut rest = Some(Duration::ZERO);
    while polling.pause(rest) {
        rest = None;
        shared.store.merging.hurry(shared.store.runs() >= RUNS_HURRIED);
        for (tables, keyspace) in tables.iter_mut().zip(shared.store.all()) {
            let watermark = shared.store.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
            match shared.while_watched(|| guarded(|| tables.compact(keyspace, watermark))) {
                Ok(true) => rest = Some(Duration::ZERO),
                Ok(false) => {}
                Err(error) => return shared.remember(&failed(&error)),
            }
            if tables.held.front().is_some_and(|(id, _)| *id < tables.oldest) {
                rest.get_or_insert(REST);
            }
        }
    }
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
