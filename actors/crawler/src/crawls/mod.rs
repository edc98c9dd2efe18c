//! Crawls: the frontier of the web crawler. A crawl gives hosts their turns; a host makes one batch of a turn, and one job of that.
//!
//! - [`api`]: contract, with all `refusals`; `settings`: fields of a crawl; `batch`: messages between a host and its job
//! - `crawl`: entity of a crawl, with its budget and the hosts that wait; `list`: entity with the ids of all crawls
//! - `site`: entity of a host, with its queues; `tables`: its rows; `results`: the end of a batch; `aliases`: canonical addresses
//! - `texts`: texts for search; `reasons`: why something is left out
//! - [`old_layouts`]: earlier layouts
//! - `operations`: start and list
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod aliases;
pub mod api;
mod batch;
mod crawl;
mod list;
pub mod old_layouts;
mod operations;
mod reasons;
mod refusals;
mod results;
mod service;
mod settings;
mod site;
mod tables;
mod texts;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
