//! Counters of the cache.

use std::sync::atomic::{AtomicU64, Ordering};

/// How a request was answered.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CacheOutcome {
    /// With a fresh stored response.
    Hit,
    /// With a fresh response of the second tier.
    Shared,
    /// With a stale one.
    Stale,
    /// With the response that another request had fetched meanwhile.
    Collapsed,
    /// With a response that was fetched and is stored now.
    Miss,
    /// With a response that was fetched and is not stored.
    Bypass,
    /// Not: the origin has failed.
    Failed,
}

impl CacheOutcome {
    /// All of them, in the order of the variants.
    pub const ALL: [Self; 7] = [
        Self::Hit,
        Self::Shared,
        Self::Stale,
        Self::Collapsed,
        Self::Miss,
        Self::Bypass,
        Self::Failed,
    ];

    /// Its name in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Hit => "hit",
            Self::Shared => "shared",
            Self::Stale => "stale",
            Self::Collapsed => "collapsed",
            Self::Miss => "miss",
            Self::Bypass => "bypass",
            Self::Failed => "failed",
        }
    }
}

/// What the cache has done since its start, and has now.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct CacheStats {
    /// Requests, in the order of [`CacheOutcome::ALL`].
    pub requests: [u64; CacheOutcome::ALL.len()],
    /// Stored responses.
    pub entries: u64,
    /// Bytes in memory.
    pub memory_bytes: u64,
    /// Bytes in files.
    pub disk_bytes: u64,
}

impl CacheStats {
    /// How many requests were answered like this.
    pub fn of(&self, traffic: CacheOutcome) -> u64 {
        self.requests[traffic as usize]
    }
}

#[derive(Debug, Default)]
pub(crate) struct CacheCounters([AtomicU64; CacheOutcome::ALL.len()]);

impl CacheCounters {
    pub(crate) fn count(&self, traffic: CacheOutcome) {
        self.0[traffic as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> [u64; CacheOutcome::ALL.len()] {
        self.0.each_ref().map(|it| it.load(Ordering::Relaxed))
    }
}
