//! Shared cache: Redis or Valkey as a second tier behind the edge caches of all nodes.

mod connection;
pub mod settings;
pub mod tier;
mod topology;

pub(crate) use settings::{SECTION, SharedCacheServer};
pub(crate) use tier::{SharedCache, SharedCounts};
