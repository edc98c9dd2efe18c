//! Previews of links: title, description and picture of a page, fetched once for all readers.
//!
//! - [`api`]: contract, with all `refusals`
//! - `preview`: entity of one address; `operations`: its routes
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod operations;
mod preview;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
