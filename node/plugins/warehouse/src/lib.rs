//! Data warehouse: takes events in, loads them into Parquet files, and runs SQL on those.
//!
//! [`parquet_io`] reads and writes the files of tables.

mod bucket;
mod capture;
mod consumer;
mod engine;
mod event;
mod handles;
mod identity;
mod intake;
mod loader;
pub mod parquet_io;
mod part;
mod payload;
mod plugin;
mod query;
mod refresh;
mod remote_config;
mod report;
mod results;
mod snapshot;
mod spark;
mod upkeep;

pub use part::WarehousePart;
pub use plugin::plugin;
