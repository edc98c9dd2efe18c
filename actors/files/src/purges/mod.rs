//! Purges: operators drop responses from the edge caches of all nodes.

pub mod api;
mod log;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use log::{PurgeLog, Purges};
pub use service::service;
