//! Export: the data of the calling user, page by page.
//!
//! It has no state of its own: an operation walks through the lists of other services, one after the other.
//!
//! - [`api`]: contract of exports
//! - [`export`]: the operation; [`section`]: what it reads
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
pub mod export;
pub mod section;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
