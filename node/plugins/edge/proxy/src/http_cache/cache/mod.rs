//! The cache: stored responses in memory and in files, and the request path between clients and the origin.

pub mod body;
pub mod budget;
pub mod serving;

mod locked;
mod second_tier;
mod shared_body;
mod store;

pub use body::{BodyError, CacheBody, body, empty};
pub use second_tier::{LocalOnly, SecondTier, SecondTierLookup, WholeResponse};
pub use serving::{CacheOrigin, CacheOutcome, CacheStats, HttpCache, HttpCacheConfig, OriginError};
pub use store::{CachePurge, DiskTierConfig};
