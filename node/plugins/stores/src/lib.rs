//! Redis port: the TCP port on which key-value stores speak RESP.
//!
//! A connection parses calls, and sends them as units to the lane of their partition. A lane merges the units of all
//! connections of this node into one batch at a time, which keeps their order and lets them share a Raft record.
//!
//! [`transfer`] imports and exports stores, as a client of this port.

mod cli;
mod connection;
mod errors;
mod hub;
mod lane;
mod observer;
pub mod part;
mod pipeline;
mod plugin;
mod session;
mod socket;
mod statistics;
mod store;
mod topology;
mod tracking;
pub mod transfer;

pub use part::RedisPort;
pub use plugin::plugin;
