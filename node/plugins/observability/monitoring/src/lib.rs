//! History of metrics, and alerts. Nothing here needs a quorum: each node keeps it in its data folder.

mod alert;
mod evaluation;
mod history;
mod monitor;
mod plugin;
mod routes;
mod samples;

pub use plugin::{Monitoring, plugin};
