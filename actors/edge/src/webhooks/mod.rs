//! Webhooks: events that are sent to the operator's servers, and the functions that check writes.

pub mod api;
mod catalog;
mod log;
mod operations;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
