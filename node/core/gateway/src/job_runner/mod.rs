//! Worker pool of a node: takes jobs from their queues, runs them, and reports how they ended.

mod feeder;
mod partition;
pub mod pool;
pub mod probe;
pub mod survey;
pub mod worker;

pub use pool::WorkerPool;
pub use worker::{Failure, Job, JobHandle, Worker, run_bulk};
