//! Watchdog of handlers: the [`HandlerMonitor`](cluster::executor::HandlerMonitor) of a real node.
//!
//! Each thread keeps a note of the handler that it runs. If that handler crashes or hangs, the note is written to a file in
//! the data folder, and the process ends. The next process reads the file before it runs any handler, and keeps each fault
//! until the entity's shard has committed the quarantine. So one entity ends each replica of its shard at most once.

mod monitor;
mod note;
mod signals;

pub(crate) use monitor::Watchdog;
pub use monitor::stored_faults;
