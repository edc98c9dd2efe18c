//! The keyring: named secrets with scopes, for operators and their programs.

pub mod api;
mod keyring;
mod migration;
mod operations;
mod service;
mod usage;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
