//! Incremental sync of tables to disk, while they are written.
//!
//! lsm-tree syncs a table when it is whole, 8 MiB at once. The log of the node is on the same disk as a rule, and its
//! writes waited 30 to 50 ms more.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use fjall::AbstractTree;

use crate::compactor::PollTimer;
use crate::shared::FjallState;

/// Poll interval for newly written table data.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Least that is synced at once, in bytes.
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
    /// Looks since it has grown.
    idle_polls: u32,
}

/// Works until the engine is closed.
pub(crate) fn run(shared: &Arc<FjallState>, polling: &PollTimer) {
    let keyspaces = shared.store.all().map(|it| (it, it.path().join("tables")));
    let mut growing =
        keyspaces.each_ref().map(|(it, _)| GrowingTables::from(it.tree.next_table_id()));
    let is_writing = || shared.writing.load(Ordering::Relaxed) > 0;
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

    use super::*;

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
