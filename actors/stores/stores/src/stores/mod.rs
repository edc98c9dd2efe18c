//! Key-value stores: each is one Redis server to its clients, and has routes of HTTP.
//!
//! A catalog lists the stores. A store has one partition or several, and a partition is an entity whose rows are the keys.
//! Connections send it batches of commands.

pub mod api;
mod batch;
pub mod blob;
pub mod catalog;
pub mod commands;
mod events;
pub mod http;
pub mod old_layouts;
pub mod partition;
mod service;
mod slot;
mod store;
#[cfg(feature = "simulated")]
pub mod workload;

pub use catalog::{Catalog, Imports, Stores};
pub use http::coordinator::{Coordinator, Transaction, Transactions, coordinator_of};
pub use partition::notifications::Invalidations;
pub use partition::rows::{
    Chunks, Consumer, Consumers, Creations, Deadlines, Delivery, Element, Elements, Garbage, Group,
    Groups, Hashes, Holders, Holding, Keys, Locks, Messages, Partition, Pending, Prepared, Raw,
    Record, Refuse, Signals,
};
pub use service::service;
