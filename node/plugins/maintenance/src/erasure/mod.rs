//! Erasure of what was deleted from the copies that no service owns: event logs, logs of webhooks, calls of functions and
//! dead letters.
//!
//! - `part`: the plugin, and the jobs that the deletion of an account enqueues
//! - `texts`: finds deleted posts, messages and conversations in the event logs
//! - `sweep`: one pass over all these places

mod part;
mod sweep;
mod texts;

pub use part::plugin;
