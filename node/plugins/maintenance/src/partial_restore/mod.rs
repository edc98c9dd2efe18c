//! Partial restore: one store or bucket of a backup comes into the running cluster, under a new name.

mod bucket;
mod extract;
mod lease;
mod plugin;
mod store;

pub use plugin::{PartialRestore, plugin};
