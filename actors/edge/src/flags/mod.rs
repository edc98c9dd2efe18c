//! Feature flags: values that depend on who asks.
//!
//! - [`api`]: contract, with all `refusals`
//! - `catalog`: entity with all flags; `evaluation`: from a context to a variant; `access`: who may evaluate
//! - `targeting`: flagd's rule language, with its `operand` values and its `extensions`
//! - [`old_layouts`]: earlier layouts
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod access;
pub mod api;
mod catalog;
mod evaluation;
mod extensions;
pub mod old_layouts;
mod operand;
mod refusals;
mod service;
pub mod targeting;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
