//! Certificates: TLS certificates that the cluster orders by ACME, and renews.

pub mod api;
mod catalog;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
