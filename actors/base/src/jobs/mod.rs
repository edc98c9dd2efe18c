//! Job queues: work that takes time or touches the world, done outside of handlers.
//!
//! A queue has partitions, each an entity with its jobs in tables. A job is handed out under a lease, its attempts count
//! before they begin, and it ends done or as a dead letter.
//!
//! - [`api`]: contract, with [names of queues](queue), [new jobs](new_job), [settings], [views], `owner_api` and all `refusals`
//! - [`partition`]: tables of a partition; `enqueue`, `groups`, `leases`, `endings`, `handover`, `due`, `sweep`: its
//!   handlers; `inspect`: its answers
//! - [`pieces`]: payloads that are too long for a job; [`repeats`]: takes that can be repeated
//! - [`permits`]: `running_max` of a queue with several partitions; [`control`]: pauses and sweeps of all of them
//! - `owner`: the queues of an account, or of the system
//! - [`own_queues`]: operations of accounts; [`operate`]: those of operators
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
pub mod control;
mod due;
mod endings;
mod enqueue;
mod groups;
mod handover;
mod inspect;
mod leases;
pub mod new_job;
pub mod operate;
pub mod own_queues;
mod owner;
mod owner_api;
pub mod partition;
pub mod permits;
pub mod pieces;
pub mod queue;
mod refusals;
pub mod repeats;
mod service;
pub mod settings;
mod sweep;
pub mod views;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{OwnedQueue, QueueOwner, Queues};
pub use service::service;
pub use sweep::RunningSweep;
