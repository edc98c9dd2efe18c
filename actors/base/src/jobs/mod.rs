//! Job queues: work that takes time or touches the world, done outside of handlers.
//!
//! A queue has partitions, each an entity with its jobs in tables. A job is handed out under a lease, its attempts count
//! before they begin, and it ends done or as a dead letter.

pub mod api;
mod endings;
mod leases;
pub mod new_job;
pub mod operate;
pub mod own_queues;
pub mod owner;
pub mod partition;
pub mod permits;
pub mod pieces;
pub mod queue;
pub mod repeats;
mod service;
pub mod views;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{OwnedQueue, QueueOwner, Queues};
pub use partition::RunningSweep;
pub use service::service;
