//! Export: the data of an account, page by page.
//!
//! It has no state of its own: an operation walks through the lists of other services, one after the other.
//!
//! - [`api`]: contract of exports
//! - [`export`]: the operations; [`section`]: what it reads, and `buckets` at last
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod buckets;
pub mod export;
pub mod section;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
