//! Edge cache of the node: in front of upstreams, chosen by the `Host` of a request, and of origins inside the node.
//!
//! | module         | is                                                          |
//! |----------------|-------------------------------------------------------------|
//! | `edge_cache`   | the cache with its upstreams                                |
//! | `upstreams`    | the tables `[[upstreams]]` of the configuration             |
//! | `client`       | HTTP client for upstreams                                   |
//! | `part`         | the part: requests for upstreams do not reach the API       |
//! | `purges`       | follower of the purges that operators order                 |
//! | `shared`       | the shared cache: Redis or Valkey as a second tier          |
//! | `disk_space`   | disk space monitor                                          |
//! | `figures`      | metrics                                                     |

mod client;
mod disk_space;
mod edge_cache;
mod figures;
mod part;
mod purges;
mod shared;
mod upstreams;

pub use edge_cache::EdgeCache;
pub use http_cache::LocalOnly;
pub use part::Proxy;
