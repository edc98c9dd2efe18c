//! Work on the shards that this node leads. When a leader changes, two nodes may do it for a moment: it must be idempotent.
//!
//! - `task`: finds these shards, and runs a task on each
//! - `consumer`: reads their event logs
//! - `scan`: reads their rows

mod consumer;
mod scan;
mod task;

pub use consumer::Consumer;
pub use scan::{Row, Scan, ScanError};
pub use task::{on_activation, shards};
