//! Purges: operators drop responses from the edge caches of all nodes.
//!
//! - [`api`]: contract of purges, with all `refusals`
//! - `log`: entity with the latest purges, which every node follows
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod log;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use log::{PurgeLog, Purges};
pub use service::service;
