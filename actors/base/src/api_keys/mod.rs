//! The keyring: named secrets with scopes, for operators and their programs.
//!
//! - [`api`]: contract, with all `refusals`
//! - `keyring`: entity with all keys; `operations`: their creation; `syntax`: names, scopes and secrets
//! - `migration`: adoption of the keys that other services have held
//! - `usage`: entity with the last use of each key
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod keyring;
mod migration;
mod operations;
mod refusals;
mod service;
mod syntax;
mod usage;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
