//! Counters of a running benchmark.

use std::io;
use std::ops::Sub;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::machine::AppliedChange;
use wal::folder::{Folder, WalFile};

/// Counters of all nodes together.
#[derive(Debug, Default)]
pub(super) struct BenchCounters {
    pub(super) commands: AtomicU64,
    pub(super) errors: AtomicU64,
    pub(super) messages: AtomicU64,
    records: AtomicU64,
    applies: AtomicU64,
    syncs: AtomicU64,
}

/// The counters at one moment, or their difference between two.
#[derive(Clone, Copy, Debug)]
pub(super) struct CounterSnapshot {
    pub(super) commands: u64,
    pub(super) errors: u64,
    pub(super) messages: u64,
    /// Records applied, by every replica.
    pub(super) records: u64,
    /// Batches of applied records.
    pub(super) applies: u64,
    pub(super) syncs: u64,
}

impl BenchCounters {
    pub(super) fn counts(&self) -> CounterSnapshot {
        let read = |it: &AtomicU64| it.load(Ordering::Relaxed);
        CounterSnapshot {
            commands: read(&self.commands),
            errors: read(&self.errors),
            messages: read(&self.messages),
            records: read(&self.records),
            applies: read(&self.applies),
            syncs: read(&self.syncs),
        }
    }

    /// Counts the records of a change.
    pub(super) fn changed(&self, changed: &AppliedChange<'_>) {
        let steps = changed.steps.unwrap_or_default();
        let records = steps.iter().filter(|it| it.record.is_some()).count();
        self.records.fetch_add(records as u64, Ordering::Relaxed);
        self.applies.fetch_add(1, Ordering::Relaxed);
    }
}

impl Sub for CounterSnapshot {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self {
            commands: self.commands - before.commands,
            errors: self.errors - before.errors,
            messages: self.messages - before.messages,
            records: self.records - before.records,
            applies: self.applies - before.applies,
            syncs: self.syncs - before.syncs,
        }
    }
}

/// A folder whose fsyncs are counted.
pub(super) struct FsyncCountingFolder<F> {
    pub(super) folder: F,
    pub(super) tally: Arc<BenchCounters>,
}

struct CountedFile {
    file: Box<dyn WalFile>,
    tally: Arc<BenchCounters>,
}

impl<F: Folder> Folder for FsyncCountingFolder<F> {
    fn names(&self) -> io::Result<Vec<String>> {
        self.folder.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn WalFile>> {
        let file = self.folder.open(name)?;
        Ok(Box::new(CountedFile { file, tally: Arc::clone(&self.tally) }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.folder.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.folder.sync()
    }

    fn release_reserve(&self) -> bool {
        self.folder.release_reserve()
    }
}

impl WalFile for CountedFile {
    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(at, bytes)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read_at(at, buffer)
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        self.file.truncate(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.tally.syncs.fetch_add(1, Ordering::Relaxed);
        self.file.sync()
    }
}
