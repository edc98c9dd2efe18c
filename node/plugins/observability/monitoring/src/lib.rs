//! History of metrics, and alerts. Nothing here needs a quorum: each node keeps it in its data folder.

mod alert;
mod catalog;
mod charts;
mod evaluation;
mod figures;
mod group;
mod history;
mod host;
mod monitor;
mod notifier;
mod part;
mod payload;
mod plugin;
mod received;
mod receiver;
mod routes;
mod rule;
mod samples;
mod state;
mod state_file;

pub use part::Monitoring;
pub use plugin::plugin;
