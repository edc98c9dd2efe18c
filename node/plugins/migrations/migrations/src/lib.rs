//! The steps that add or move rows of earlier releases. Each is idempotent, writes through the ledger, and resumes where
//! an earlier attempt of any node has stopped.

mod plugin;
mod step;

pub use key_migration::move_keys;
pub use plugin::{plugin, start};
