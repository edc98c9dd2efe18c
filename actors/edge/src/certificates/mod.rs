//! Certificates: TLS certificates that the cluster orders by ACME, and renews.
//!
//! - [`api`]: contract, with all `refusals`
//! - `catalog`: entity with all certificates
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod catalog;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
