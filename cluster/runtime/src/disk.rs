//! State of a node's disk: free and used space, the durations of fsyncs, and whether it is nearly full or stalled.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tasks::Shared;

/// Name prefix of the folder with a node's copies of blobs; the node's number follows. The folder keeps its own count
/// of bytes: it has too many files to add them up every few seconds.
pub const BLOB_COPIES_FOLDER: &str = "node-";

/// Upper bounds of the buckets of [`SyncTimes`], in seconds.
pub const SYNC_BUCKETS: [f64; 10] =
    [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.1, 0.5, 2.5, 10.0];

/// Histogram of the durations of the log's fsyncs.
#[derive(Clone, Debug, Default)]
pub struct SyncTimes {
    /// How many took no longer than each of [`SYNC_BUCKETS`].
    pub within: [u64; SYNC_BUCKETS.len()],
    pub count: u64,
    pub sum: Duration,
}

/// Usage and health of a node's disk.
#[derive(Debug, Default)]
pub struct DiskMonitor {
    is_full: AtomicBool,
    is_stalled: AtomicBool,
    sync_times: Shared<SyncTimes>,
    used_bytes: AtomicU64,
    blob_bytes: AtomicU64,
    free_bytes: AtomicU64,
    reserve_bytes: AtomicU64,
}

impl DiskMonitor {
    /// Whether it is nearly full. Only commands that free space are accepted then.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Returns the previous value.
    pub fn set_full(&self, is_full: bool) -> bool {
        self.is_full.swap(is_full, Ordering::Relaxed)
    }

    /// Whether a write to the log has been waiting for the disk for ten seconds.
    pub fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Relaxed)
    }

    /// Returns the previous value.
    pub fn set_stalled(&self, is_stalled: bool) -> bool {
        self.is_stalled.swap(is_stalled, Ordering::Relaxed)
    }

    /// Records an fsync of the log.
    pub fn record_sync(&self, took: Duration) {
        self.sync_times.with(|times| {
            (times.count, times.sum) = (times.count + 1, times.sum + took);
            for (within, bound) in times.within.iter_mut().zip(SYNC_BUCKETS) {
                *within += u64::from(took.as_secs_f64() <= bound);
            }
        });
    }

    /// The fsyncs of the log since the node started.
    pub fn sync_times(&self) -> SyncTimes {
        self.sync_times.with(|it| it.clone())
    }

    /// Bytes that the node uses, a few seconds ago. 0 until the disk has been measured.
    pub fn used_bytes(&self) -> u64 {
        self.used_bytes.load(Ordering::Relaxed) + self.blob_bytes.load(Ordering::Relaxed)
    }

    /// Sets the size of the node's copies of blobs.
    pub fn set_blob_bytes(&self, bytes: u64) {
        self.blob_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Sets the size of everything else that the node stores.
    pub fn set_used(&self, bytes: u64) {
        self.used_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Bytes that are free. 0: none, or the disk has not been measured yet.
    pub fn free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    /// The free bytes below which it is nearly full.
    pub fn reserve_bytes(&self) -> u64 {
        self.reserve_bytes.load(Ordering::Relaxed)
    }

    pub fn set_reserve(&self, bytes: u64) {
        self.reserve_bytes.store(bytes, Ordering::Relaxed);
    }

    pub fn set_free(&self, bytes: u64) {
        self.free_bytes.store(bytes, Ordering::Relaxed);
    }
}
