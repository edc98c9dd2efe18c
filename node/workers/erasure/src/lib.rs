//! Erasure of deleted accounts from the copies that no service owns: event logs, logs of webhooks and dead letters.
//!
//! - `part`: the plugin, and the jobs that a deletion enqueues
//! - `sweep`: one pass over all these places

mod part;
mod sweep;

pub use part::plugin;
