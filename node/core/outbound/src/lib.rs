//! Requests of a node to other hosts, and to its functions.

mod client;
mod functions;
mod guard;

pub use client::{
    ConnectionPool, DnsLookup, Egress, EgressConnector, FetchError, ForbiddenAddress,
    GuardedResolver, NodeTaskExecutor, PoolOptions, SocketPool, UnixSocket, WebClient, retry_after,
    system_lookup,
};
pub use functions::{CallFunction, FunctionInvoker};
pub use guard::Guard;
