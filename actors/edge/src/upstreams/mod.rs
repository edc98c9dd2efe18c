//! Upstreams: configuration of the reverse proxy, which every node follows.
//!
//! - [`api`]: contract, with all `refusals`
//! - `definition`, `route`: fields of an upstream; `validation`: the values that they may have
//! - `catalog`: entity with all upstreams
//! - [`old_layouts`]: earlier layouts
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
pub mod catalog;
mod definition;
pub mod old_layouts;
mod refusals;
mod route;
mod service;
pub mod validation;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
