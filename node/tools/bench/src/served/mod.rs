//! Benchmarks of a running cluster, measured at its clients.

pub mod backup;
pub mod crawl;
pub mod drive;
pub mod durable;
pub mod failover;
pub mod files;
pub mod jobs;
pub mod keys;
pub mod limits;
pub mod observe;
pub mod recommend;
pub mod restart;
pub mod rolling;
pub mod search;
pub mod site;
pub mod sockets;
pub mod video;
pub mod warehouse;
mod watching;
pub mod webhooks;

pub mod connection;
pub mod http1;
pub mod load;
mod operator;
mod perf;
pub mod phases;
pub mod program;
pub mod realtime;
mod restate;
mod spawned;
mod subscriber;
mod target;
mod tus;
mod wire;

pub use operator::ServedError;
