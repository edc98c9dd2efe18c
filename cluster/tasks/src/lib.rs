//! Tasks of a node: their common clock, random numbers and shutdown, blocking work, and the state that they share.

mod node_context;
mod offload;
mod shared;
mod stopwatch;

pub use node_context::{ClockDrift, ExternalTaskGuard, Moment, NodeContext};
pub use offload::{BlockingPool, BlockingTask, ThreadPriority};
pub use shared::Shared;
pub use stopwatch::Stopwatch;
