//! Disk usage of a node: free space, used space, and whether the disk is nearly full.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// How the name of the folder with a node's copies of blobs begins; its number follows. The folder keeps its own count of
/// bytes: it has too many files to add them up every few seconds.
pub const BLOB_COPIES_FOLDER: &str = "node-";

/// How full a disk is.
#[derive(Debug, Default)]
pub struct Disk {
    is_full: AtomicBool,
    used_bytes: AtomicU64,
    blob_bytes: AtomicU64,
    free_bytes: AtomicU64,
    reserve_bytes: AtomicU64,
}

impl Disk {
    /// Whether it is nearly full: only commands are taken that make room.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Says whether it is nearly full. Returns whether it was.
    pub fn set_full(&self, is_full: bool) -> bool {
        self.is_full.swap(is_full, Ordering::Relaxed)
    }

    /// Bytes that the node uses, a few seconds ago. 0 until the disk has been measured.
    pub fn used_bytes(&self) -> u64 {
        self.used_bytes.load(Ordering::Relaxed) + self.blob_bytes.load(Ordering::Relaxed)
    }

    /// Says how many bytes its copies of blobs have.
    pub fn set_blob_bytes(&self, bytes: u64) {
        self.blob_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Says how many bytes the node uses besides.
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

    /// Sets the [reserve](Self::reserve_bytes).
    pub fn set_reserve(&self, bytes: u64) {
        self.reserve_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Says how many bytes are free.
    pub fn set_free(&self, bytes: u64) {
        self.free_bytes.store(bytes, Ordering::Relaxed);
    }
}
