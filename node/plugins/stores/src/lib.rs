//! Redis port: the TCP port on which key-value stores speak RESP.
//!
//! A connection parses calls, and sends them as units to the lane of their partition. A lane merges the units of all
//! connections of this node into one batch at a time, which keeps their order and lets them share a Raft record.
//!
//! | module | is |
//! |---|---|
//! | [`part`] | settings, and the port |
//! | `socket` | buffered input and output of a connection |
//! | `memory` | memory limit for the buffers of all connections |
//! | `connection`, `pipeline` | one connection; its calls that are not answered yet |
//! | `session`, `clients` | its own commands: `AUTH`, `HELLO`; `CLIENT` |
//! | `keyring` | scopes of stores |
//! | `transaction` | `MULTI`, `WATCH`, `EXEC` |
//! | `routing` | partition of a call; commands for all partitions |
//! | `subscriptions` | `SUBSCRIBE` and its relatives |
//! | `info`, `settings` | `INFO`, `COMMAND`; `CONFIG` |
//! | `statistics`, `slowlog`, `monitor` | counts and times of commands; `SLOWLOG`; `MONITOR` |
//! | `topology`, `primaries` | the ports of all nodes; `CLUSTER` |
//! | `store` | shared state of the connections to one store |
//! | `lane`, `work`, `waiters` | batches to one partition; their units; its blocked calls |
//! | `chunks` | long calls and replies |
//! | `hub` | the subscribers of a node |
//! | `observer` | the setting of keyspace notifications; sweeps of volatile stores |
//! | `tracking`, `tracker` | client-side caching: of a connection; of a node |
//! | `errors` | problems as errors of Redis |
//!
//! [`transfer`] imports and exports stores, as a client of this port.

mod chunks;
mod cli;
mod clients;
mod connection;
mod dev;
mod errors;
mod hub;
mod info;
mod keyring;
mod lane;
mod memory;
mod monitor;
mod observer;
pub mod part;
mod pipeline;
mod plugin;
mod primaries;
mod routing;
mod session;
mod settings;
mod slowlog;
mod socket;
mod statistics;
mod store;
mod subscriptions;
mod topology;
mod tracker;
mod tracking;
mod transaction;
pub mod transfer;
mod waiters;
mod work;

pub use part::RedisPort;
pub use plugin::plugin;
