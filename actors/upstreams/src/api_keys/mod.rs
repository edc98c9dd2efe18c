//! API keys: secrets with scopes, for routes of upstreams and for feature flags.
//!
//! - [`api`]: contract, with all `refusals`
//! - `keyring`: entity with all keys; `operations`: creation and verification
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod keyring;
mod operations;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
