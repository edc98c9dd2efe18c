//! Warehouse: events as Parquet files in a bucket, and reports on them. The files are objects; one entity has the rest.

pub mod api;
mod layout;
mod migration;
mod operations;
mod service;
mod state;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
