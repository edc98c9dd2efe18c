//! Key-value stores over the Redis protocol, compared with `redis-server`.

mod connection;
mod load;
mod redis;
mod scenarios;
mod stores;

pub(super) use connection::{Connection, Endpoint};
pub(crate) use scenarios::KeysBench;
pub(super) use stores::Stores;
