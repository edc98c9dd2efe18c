//! Requests of a node to other hosts, and to its functions.

mod client;
mod functions;
mod guard;
mod http_client;
mod signature;

pub use client::{
    ConnectionPool, DnsLookup, Egress, EgressConnector, FetchError, ForbiddenAddress,
    GuardedResolver, NodeTaskExecutor, PoolOptions, SocketPool, UnixSocket, WebClient, retry_after,
    system_lookup,
};
pub use functions::{CallFunction, FunctionInvoker};
pub use guard::Guard;
pub use http_client::HttpClient;
pub use signature::WebhookKey;
