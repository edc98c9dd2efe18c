//! Worker pool of a node: takes jobs from their queues, runs them, and reports how they ended.
//!
//! - [`worker`]: what runs the jobs of a queue: an async function of a job and its handle
//! - [`handle`]: what a running job may say: checkpoint, progress
//! - [`pool`]: start and drain of the pool
//! - `bulk`: low-priority threads for computations
//! - `partition`: what the pool knows of a partition: whether it has jobs, and which of them run here
//! - `feeder`: takes jobs as capacity allows
//! - `reporter`: extends leases and reports endings, both in batches
//! - `span`: the span of a job
//! - `listener`: follows a partition's events
//! - `release`: ends the leases of nodes that are gone
//! - [`survey`]: queues for metrics
//! - [`probe`]: a worker for tests and measurements
//! - `backlog`: the load that it makes on a queue

mod backlog;
mod bulk;
mod feeder;
pub mod handle;
mod listener;
mod partition;
pub mod pool;
pub mod probe;
mod release;
mod reporter;
mod span;
pub mod survey;
pub mod worker;

pub use bulk::run_bulk;
pub use handle::JobHandle;
pub use pool::Pool;
pub use worker::{Failure, Job, Worker};
