//! Reverse proxy in front of upstreams, and the edge cache of the node, which also serves origins inside it.
//!
//! [`balancer`], [`http_cache`] and [`waf`] know nothing of the node: they choose servers, store responses and inspect requests.

mod access;
mod backend;
pub mod balancer;
mod bodies;
pub mod cli;
mod client;
pub mod compression;
mod disk_space;
pub mod edge_cache;
pub mod fields;
mod figures;
mod firewall;
mod follower;
mod forward;
mod function;
mod headers;
pub mod http_cache;
mod mirror;
mod part;
mod plugin;
mod pool;
mod pooled;
pub mod purges;
mod redirects;
mod release;
mod revocation;
mod routes;
pub mod settings;
pub mod shared;
pub mod spool;
mod tcp;
mod traffic;
mod tunnel;
pub mod waf;

pub use crate::http_cache::LocalOnly;
pub use edge_cache::EdgeCache;
pub use part::Proxy;
pub use plugin::plugin;
