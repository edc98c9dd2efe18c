//! Edge cache: a shared HTTP cache in every node.
//!
//! [`rules`] are pure functions after RFC 9111 and its extensions. [`cache`] stores responses by them, in memory and in
//! files, and fetches each missing one once.

pub mod cache;
pub mod rules;

pub use cache::{
    Body, BodyError, CacheOutcome, CacheStats, DiskTierConfig, HttpCache, HttpCacheConfig,
    LocalOnly, Origin, OriginError, Purge, SecondTier, SecondTierLookup, WholeResponse, body,
    empty,
};
