//! Stored responses within their limits: small bodies in memory, large ones in files.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::budget::{SpaceBudget, SpaceLease};
use super::entry::{CacheEntry, ENTRY_BYTES};
use super::file::{CacheFile, OpenFile, clear};
use super::index::{BodyTier, CacheIndex};
use super::locked::Locked;

/// Longest body in memory, in bytes, if there is a disk for longer ones.
const MEMORY_BODY_BYTES_MAX: u64 = 1 << 20;

/// Largest part of a tier that one body may take, as a divisor.
const SHARE_MIN: u64 = 8;

/// Space for large bodies.
#[derive(Clone, Debug)]
pub struct DiskTierConfig {
    /// A folder that belongs to the cache alone. It is emptied at the start.
    pub folder: PathBuf,
    /// Most bytes in it.
    pub bytes_max: u64,
}

/// All that is stored.
#[derive(Debug)]
pub(crate) struct CacheStore {
    pub(crate) index: Locked<CacheIndex>,
    pub(crate) memory: Arc<SpaceBudget>,
    pub(crate) disk: Arc<SpaceBudget>,
    folder: Option<PathBuf>,
    next_number: AtomicU64,
}

impl CacheStore {
    pub(crate) fn open(memory_bytes_max: u64, disk: Option<DiskTierConfig>) -> io::Result<Self> {
        let disk = disk.filter(|it| it.bytes_max > 0);
        if let Some(disk) = &disk {
            clear(&disk.folder)?;
        }
        Ok(Self {
            index: Locked::default(),
            memory: SpaceBudget::new(memory_bytes_max),
            disk: SpaceBudget::new(disk.as_ref().map_or(0, |it| it.bytes_max)),
            folder: disk.map(|it| it.folder),
            next_number: AtomicU64::new(0),
        })
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    /// Longest body that is stored in a tier.
    pub(crate) fn body_bytes_max(&self, tier: BodyTier) -> u64 {
        let share = self.budget(tier).bytes_max() / SHARE_MIN;
        match tier {
            BodyTier::Memory if self.folder.is_some() => share.min(MEMORY_BODY_BYTES_MAX),
            BodyTier::Memory | BodyTier::Disk => share,
        }
    }

    /// Where a body of this length goes. None if it is too long for both.
    pub(crate) fn tier(&self, length: u64) -> Option<BodyTier> {
        [BodyTier::Memory, BodyTier::Disk].into_iter().find(|it| length <= self.body_bytes_max(*it))
    }

    pub(crate) fn lease(&self, tier: BodyTier) -> SpaceLease {
        self.budget(tier).lease()
    }

    /// Takes space, and evicts as much as that if there is none. False if clients still read what was evicted.
    pub(crate) fn grow(&self, tier: BodyTier, lease: &mut SpaceLease, bytes: u64) -> bool {
        lease.grow(bytes) || {
            self.evict(tier, bytes);
            lease.grow(bytes)
        }
    }

    /// Drops responses until `bytes` are freed, or none is left. A response that clients are reading is freed
    /// when they are done.
    pub(crate) fn evict(&self, tier: BodyTier, bytes: u64) {
        let mut evicted_bytes = 0;
        while evicted_bytes < bytes {
            let Some(entry) = self.index.with(|it| it.evict(tier)) else { break };
            evicted_bytes += entry.body.arrived_bytes() + ENTRY_BYTES;
        }
    }

    /// Makes a file for a body. None without a disk.
    pub(crate) async fn create_file(&self) -> Option<io::Result<(Arc<CacheFile>, OpenFile)>> {
        let path = self.folder.as_ref()?.join(self.next_number().to_string());
        Some(CacheFile::create(path).await)
    }

    pub(crate) fn remove(&self, entry: &CacheEntry) {
        self.index.with(|it| it.remove(entry));
    }

    fn budget(&self, tier: BodyTier) -> &Arc<SpaceBudget> {
        match tier {
            BodyTier::Memory => &self.memory,
            BodyTier::Disk => &self.disk,
        }
    }
}
