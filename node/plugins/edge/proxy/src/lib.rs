//! Reverse proxy in front of upstreams, and the edge cache of the node, which also serves origins inside it.
//!
//! [`balancer`], [`http_cache`] and [`waf`] know nothing of the node: they choose servers, store responses and inspect requests.

mod access;
mod backend;
pub mod balancer;
pub mod cli;
pub mod compression;
pub mod edge_cache;
mod firewall;
pub mod forward;
mod headers;
pub mod http_cache;
mod mirror;
pub mod plugin;
mod redirects;
mod routes;
pub mod shared;
pub mod spool;
mod tcp;
mod traffic;
mod tunnel;
pub mod waf;

pub use crate::http_cache::LocalOnly;
pub use edge_cache::EdgeCache;
pub use plugin::{Proxy, plugin};
