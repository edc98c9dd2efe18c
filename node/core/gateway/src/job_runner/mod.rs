//! Worker pool of a node: takes jobs from their queues, runs them, and reports how they ended.

mod bulk;
mod feeder;
mod partition;
pub mod pool;
pub mod probe;
mod release;
mod reporter;
pub mod survey;
pub mod worker;

pub use bulk::run_bulk;
pub use pool::Pool;
pub use worker::{Failure, Job, JobHandle, Worker};
