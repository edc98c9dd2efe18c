//! Reverse proxy in front of upstreams, and the edge cache of the node, which also serves origins inside it.
//!
//! In reading order, which is the way of a request:
//!
//! | module         | is                                                          |
//! |----------------|-------------------------------------------------------------|
//! | `part`         | the part: requests for upstreams do not reach the API       |
//! | `settings`     | `[gateway]` and `[[upstreams]]` of the configuration        |
//! | `cli`          | the command `upstreams`                                     |
//! | `follower`     | follower of the upstreams that operators set                |
//! | `routes`       | routing table: host, path and header to an upstream         |
//! | `forward`      | request handler: cache, canary, access log                  |
//! | `access`       | sessions, API keys and JWTs                                 |
//! | `revocation`   | the end of requests whose key is revoked                    |
//! | `spool`        | uploads that wait for the verdict of the firewall           |
//! | `firewall`     | web application firewall                                    |
//! | `redirects`    | redirects, and other responses without a server             |
//! | `fields`       | rewriting of JSON bodies                                    |
//! | `headers`      | headers that the proxy removes and adds                     |
//! | `release`      | choice between stable version, canary and mirror            |
//! | `mirror`       | copies of requests                                          |
//! | `backend`      | an upstream on this node: servers, retries, health checks   |
//! | `client`       | HTTP client for upstreams                                   |
//! | `pool`, `pooled` | its connections of HTTP/1.1, which requests drive         |
//! | `function`     | servers that are functions                                  |
//! | `bodies`       | bodies that stream, with their timeouts                     |
//! | `compression`  | gzip for responses                                          |
//! | `tunnel`, `tcp` | upgraded connections; ports for plain TCP                  |
//! | `edge_cache`   | the cache                                                   |
//! | `purges`       | follower of the purges that operators order                 |
//! | `shared`       | the shared cache: Redis or Valkey as a second tier          |
//! | `disk_space`   | disk space monitor                                          |
//! | `figures`, `traffic` | metrics of the cache; of routes and servers           |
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
