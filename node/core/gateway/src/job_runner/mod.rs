//! Worker pool of a node: takes jobs from their queues, runs them, and reports how they ended.

mod bulk;
mod feeder;
pub mod handle;
mod partition;
pub mod pool;
pub mod probe;
mod release;
mod reporter;
pub mod survey;
pub mod worker;

pub use bulk::run_bulk;
pub use handle::JobHandle;
pub use pool::Pool;
pub use worker::{Failure, Job, Worker};
