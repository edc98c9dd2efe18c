//! Warehouse: events as Parquet files in a bucket, and reports on them. The files are objects; one entity has the rest.
//!
//! - [`api`]: contract, with all `refusals`; `layout`: names of files, and the choice of the file that events are added to
//! - `state`: the entity, with settings, progress and deleted accounts; `reports`: its reports, with the built-in ones
//! - `operations`: set up the warehouse, and set a report
//! - `migration`: the end of the capture keys in its settings
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod layout;
mod migration;
mod operations;
mod refusals;
mod reports;
mod service;
mod state;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
