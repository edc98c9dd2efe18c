//! A stored response.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use http::{HeaderMap, StatusCode};

use super::budget::SpaceLease;
use super::track::SharedBody;
use crate::http_cache::rules::freshness::Freshness;
use crate::http_cache::rules::vary::VarySelection;

/// Memory that an entry takes besides its headers and its body, in bytes: an estimate.
pub(crate) const ENTRY_BYTES: u64 = 1_024;

/// A response that is stored, or on its way.
#[derive(Debug)]
pub(crate) struct CacheEntry {
    /// Names it within the cache. Later ones have larger numbers.
    pub(crate) number: u64,
    /// Its address.
    pub(crate) key: Arc<str>,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) freshness: Freshness,
    pub(crate) selection: VarySelection,
    pub(crate) tags: Vec<String>,
    pub(crate) body: Arc<SharedBody>,
    /// Whether it was used since eviction has last come by.
    pub(crate) is_used: AtomicBool,
    /// The space of its headers.
    pub(crate) _space: SpaceLease,
}
