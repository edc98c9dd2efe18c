//! Tasks of a node: their common clock, random numbers and shutdown, blocking work, and the state that they share.
//!
//! - `node_context`: what every task of one node gets
//! - `offload`: thread pools for blocking work, and their priorities
//! - `shared`: state of several tasks, locked for a moment
//! - `stopwatch`: CPU time of a thread

mod node_context;
mod offload;
mod shared;
mod stopwatch;

pub use node_context::{ClockDrift, ExternalTaskGuard, Moment, NodeContext};
pub use offload::{Offload, Priority, Work};
pub use shared::Shared;
pub use stopwatch::Stopwatch;
