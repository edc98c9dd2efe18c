//! Upstreams: configuration of the reverse proxy, which every node follows.

pub mod api;
pub mod catalog;
mod definition;
pub mod old_layouts;
mod service;
pub mod validation;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
