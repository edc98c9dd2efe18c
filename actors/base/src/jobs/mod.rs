//! Job queues: work that takes time or touches the world, done outside of handlers.
//!
//! A queue has partitions, each an entity with its jobs in tables. A job is leased to a worker, its attempts count
//! before they begin, and it ends done or as a dead letter.

mod activities;
mod leases;
pub mod operate;
pub mod own_queues;
pub mod owner;
pub mod partition;
pub mod queue;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::accounts::api::AccountClosed;
use crate::jobs::operate::{
    DropJob, EnqueueJob, InspectJob, InspectJobs, InspectQueues, PauseQueue, RetryDeadLetter,
    SweepQueue,
};
use crate::jobs::owner::CloseAllQueues;
use crate::jobs::partition::QueuePartition;
use crate::jobs::types::QueueOwnerId;

pub use owner::{QueueOwner, Queues};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::activities::*;
    pub use super::leases::*;
    pub use super::owner::*;
    pub use super::partition::*;
    pub use super::queue::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    let queues = Permission::of("jobs").read_only().naming(&["is_paused", "sweep"]);
    // Payloads are the data and the orders of every system, such as mails.
    let payloads = Permission::ALL.sampled().naming(&["job"]);
    let reads = Permission::ALL.auditing_access();
    let jobs = "/v2/operator/queues/{queue}/jobs";
    let job = "/v2/operator/queues/{queue}/jobs/{job}";
    let pause = "/v2/operator/queues/{queue}/pause";
    let retry = "/v2/operator/queues/{queue}/jobs/{job}/retry";
    let sweep = "/v2/operator/queues/{queue}/sweep";
    Service::new("jobs")
        .entity::<QueuePartition>()
        .entity::<QueueOwner>()
        .on(|it: &AccountClosed| vec![(QueueOwnerId(it.user.0), CloseAllQueues { is_last: false })])
        .route(Route::operation::<InspectQueues>(Method::Get, "/v2/operator/queues").scope(queues))
        .route(Route::operation::<InspectJobs>(Method::Get, jobs).scope(reads))
        .route(Route::operation::<EnqueueJob>(Method::Post, jobs).scope(payloads).creates())
        .route(Route::operation::<PauseQueue>(Method::Put, pause).scope(queues))
        .route(Route::operation::<SweepQueue>(Method::Post, sweep).scope(queues))
        .route(Route::operation::<InspectJob>(Method::Get, job).scope(reads))
        .route(Route::operation::<RetryDeadLetter>(Method::Post, retry).scope(queues))
        .route(Route::operation::<DropJob>(Method::Delete, job).scope(queues))
}
