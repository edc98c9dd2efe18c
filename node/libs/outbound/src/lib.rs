//! Requests of a node to other hosts, and to its functions.
//!
//! - `client`: the HTTP client
//! - `guard`: network addresses that users may send requests to
//! - `connect`: resolver and tasks of connections
//! - `functions`: the way from the reverse proxy to the functions of a node

mod client;
mod connect;
mod functions;
mod guard;

pub use client::{ConnectionPool, Egress, FetchError, PoolOptions, WebClient, retry_after};
pub use connect::{Forbidden, Lookup, Resolver, Tasks, system_lookup};
pub use functions::{CallFunction, Functions};
pub use guard::Guard;
