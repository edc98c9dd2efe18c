//! Requests of a node to other hosts, and to its functions.

mod client;
mod functions;
mod guard;

pub use client::{
    ConnectionPool, Connector, Egress, FetchError, ForbiddenAddress, Lookup, NodeTaskExecutor,
    PoolOptions, Resolver, SocketPool, UnixSocket, WebClient, retry_after, system_lookup,
};
pub use functions::{CallFunction, FunctionInvoker};
pub use guard::Guard;
