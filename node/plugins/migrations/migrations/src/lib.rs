//! The steps that add or move rows of earlier releases. Each is idempotent, writes through the ledger, and resumes where
//! an earlier attempt of any node has stopped.
//!
//! - `plugin`: the list of all steps, and what each does
//! - `step`: runs a step on the shards that this node leads, and records its progress

mod plugin;
mod step;

pub use key_migration::move_keys;
pub use plugin::{plugin, start};
