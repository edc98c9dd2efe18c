//! Supervision: failed tasks are restarted with a growing backoff, and counted.
//!
//! - `tree`: supervisors and their children, each a ractor actor
//! - `group`: many tasks of one kind under one child, such as the sessions of clients
//! - `failures`: backoff, and the record that metrics and readiness read

mod failures;
mod group;
mod tree;

pub use failures::{BACK_OFF_MAX, BACK_OFF_MIN, FAILING_MIN, RECOVERED_AFTER, WINDOW, panic_text};
pub use tree::{Child, ChildWork, FAILURES_MAX, Supervisor};
