//! Key-value stores: each is one Redis server to its clients, and has routes of HTTP.
//!
//! A catalog lists the stores. A store has one partition or several, and a partition is an entity whose rows are the keys.
//! Connections send it batches of commands.
//!
//! - [`api`]: contract of stores, with `store`, `slot`, `batch`, `events`, `blob` and `refusals`
//! - `catalog`: the list of stores; [`manage`]: operations of operators; `import`: stores from a backup
//! - `partition`: the entity with the keys; [`old_layouts`]: its earlier layouts
//! - [`commands`]: the commands of Redis
//! - [`http`]: keys, transactions and leases over HTTP
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod batch;
pub mod blob;
mod catalog;
pub mod commands;
mod events;
pub mod http;
mod import;
mod limit;
pub mod manage;
pub mod old_layouts;
pub mod partition;
mod refusals;
mod service;
mod slot;
mod store;
#[cfg(feature = "simulated")]
pub mod workload;

pub use catalog::{Catalog, Stores};
pub use http::coordinator::{Coordinator, Transaction, Transactions, coordinator_of};
pub use import::Imports;
pub use partition::head::Partition;
pub use partition::observers::Invalidations;
pub use partition::rows::{
    Chunks, Consumer, Consumers, Creations, Deadlines, Delivery, Element, Elements, Garbage, Group,
    Groups, Hashes, Holders, Holding, Keys, Locks, Messages, Pending, Prepared, Raw, Record,
    Refuse, Signals,
};
pub use service::service;
