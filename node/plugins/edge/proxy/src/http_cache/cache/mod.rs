//! The cache: stored responses in memory and in files, and their way from the origin to clients.

pub mod body;
pub mod serving;

mod answer;
mod budget;
mod counts;
mod entry;
mod fetch;
mod file;
mod flights;
mod index;
mod locked;
mod reading;
mod recording;
mod second_tier;
mod store;
mod track;

pub use body::{Body, BodyError, body, empty};
pub use counts::{CacheOutcome, CacheStats};
pub use index::Purge;
pub use second_tier::{LocalOnly, SecondTier, SecondTierLookup, WholeResponse};
pub use serving::{HttpCache, HttpCacheConfig, Origin, OriginError};
pub use store::DiskTierConfig;
