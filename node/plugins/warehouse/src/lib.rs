//! Data warehouse: takes events in, loads them into Parquet files, and runs SQL on those.
//!
//! - `part`: settings, tasks and routes; `bucket`: the files, and their copies on this node
//! - `event`: the row of an event. It comes from a product by `capture`, `payload` and `repair`, from a service by `consumer`,
//!   or from the gateway's `latency`
//! - `remote_config`: what the clients in browsers ask before they send; `identity`: the ids of one person
//! - `intake`: stores rows as batches; `loader`: merges batches into the files of their days
//! - `upkeep`: retention, and the removal of `erased` accounts; `snapshot`: accounts, follows and posts of a shard
//! - `engine`: runs SQL on `duckdb` or `spark`; `report`: the job of a report; `refresh`: its early runs;
//!   `links`: which results a new link outdates; `results`: their immutable copies
//! - `query`: the routes that answer with tables
//!
//! [`parquet_io`] reads and writes the files of tables.

mod bucket;
mod capture;
mod consumer;
mod duckdb;
mod engine;
mod erased;
mod event;
mod handles;
mod identity;
mod intake;
mod latency;
mod links;
mod loader;
pub mod parquet_io;
mod part;
mod payload;
mod plugin;
mod query;
mod refresh;
mod remote_config;
mod repair;
mod report;
mod results;
mod snapshot;
mod spark;
mod upkeep;

pub use part::Warehouse;
pub use plugin::plugin;
