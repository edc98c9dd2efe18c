//! Feature flags: values that depend on who asks.

mod access;
pub mod api;
mod catalog;
pub mod old_layouts;
mod service;
pub mod targeting;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
