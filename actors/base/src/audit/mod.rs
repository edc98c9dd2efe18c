//! The audit log: the changes that operators have made. The gateway writes it.
//!
//! - [`api`]: commands and queries
//! - `log`: entity with all entries
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod log;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
