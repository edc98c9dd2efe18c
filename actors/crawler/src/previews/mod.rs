//! Previews of links: title, description and picture of a page, fetched once for all readers.

pub mod api;
mod preview;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
