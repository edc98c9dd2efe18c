//! Edge cache: a shared HTTP cache in every node.
//!
//! [`rules`] are pure functions after RFC 9111 and its extensions. [`cache`] stores responses by them, in memory and in
//! files, and fetches each missing one once.
//!
//! The crate `http-cache-semantics` is not used: it stores nothing, and its rules lack `stale-while-revalidate`,
//! `stale-if-error` and `CDN-Cache-Control`.

pub mod cache;
pub mod rules;

pub use cache::{
    BodyError, CacheBody, CacheOrigin, CacheOutcome, CachePurge, CacheStats, DiskTierConfig,
    HttpCache, HttpCacheConfig, LocalOnly, OriginError, SecondTier, SecondTierLookup,
    WholeResponse, body, empty,
};
