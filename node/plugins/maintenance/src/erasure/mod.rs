//! Erasure of what was deleted from the copies that no service owns: event logs, logs of webhooks, calls of functions and
//! dead letters.

mod plugin;
mod sweep;
mod texts;

pub use plugin::plugin;
