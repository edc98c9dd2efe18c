//! Shared cache: Redis or Valkey as a second tier behind the edge caches of all nodes.
//!
//! | module          | is                                                             |
//! |-----------------|----------------------------------------------------------------|
//! | `tier`          | look-ups and writes of responses and their variants            |
//! | `invalidations` | purges and changes, which every entry is checked against       |
//! | `slot`          | name and encryption of an entry                                |
//! | `connection`    | connection to the server, with a timeout and a circuit breaker |
//! | `topology`      | a single server, Sentinel, or Redis Cluster                    |
//! | `settings`      | the section `[shared_cache]` of the configuration              |

mod connection;
pub mod invalidations;
pub mod settings;
pub mod slot;
mod tier;
mod topology;

pub(crate) use settings::{SECTION, Server};
pub(crate) use tier::{SharedCache, SharedCounts};
