//! Functions: JavaScript of the operator, with its versions and secrets. Nodes run it.

pub mod api;
mod catalog;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
