//! Functions: JavaScript of the operator, with its versions and secrets. Nodes run it.
//!
//! - [`api`]: contract, with all `refusals`
//! - `definition`: settings of a version, and their validation
//! - `catalog`: entity with all functions; `operations`: upload and download of source code
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod catalog;
mod definition;
mod operations;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
