//! The audit log: the changes that operators have made. The gateway writes it.

pub mod api;
mod log;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
