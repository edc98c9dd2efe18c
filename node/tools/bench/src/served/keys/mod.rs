//! Key-value stores over the Redis protocol, compared with `redis-server`.
//!
//! - `scenarios`: the command line, and what is measured
//! - `load`: clients that send pipelines
//! - `connection`: a RESP client that takes little CPU time
//! - `stores`: a cluster with its Redis ports open
//! - `redis`: the Redis processes that are started to compare with

mod connection;
mod load;
mod redis;
mod scenarios;
mod stores;

pub(super) use connection::{Connection, Endpoint};
pub(crate) use scenarios::Keys;
pub(super) use stores::Stores;
