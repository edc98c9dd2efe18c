//! Export: the data of an account, page by page.
//!
//! It has no state of its own: an operation walks through the lists of other services, one after the other.

pub mod api;
mod buckets;
pub mod export;
pub mod section;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
