//! Requests of a node to other hosts, and to its functions.
//!
//! - `client`: the HTTP client
//! - `guard`: network addresses that users may send requests to
//! - `connect`: resolver and tasks of connections
//! - `unix`: Unix sockets as servers
//! - `functions`: the way from the reverse proxy to the functions of a node

mod client;
mod connect;
mod functions;
mod guard;
mod unix;

pub use client::{
    ConnectionPool, Connector, Egress, FetchError, PoolOptions, SocketPool, WebClient, retry_after,
};
pub use connect::{ForbiddenAddress, Lookup, NodeTaskExecutor, Resolver, system_lookup};
pub use functions::{CallFunction, FunctionInvoker};
pub use guard::EgressGuard;
pub use unix::UnixSocket;
