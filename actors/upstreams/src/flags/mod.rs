//! Feature flags: values that depend on who asks.
//!
//! - [`api`]: contract, with all `refusals`
//! - `catalog`: entity with all flags; `evaluation`: from a context to a variant; `access`: who may evaluate
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod access;
pub mod api;
mod catalog;
mod evaluation;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
