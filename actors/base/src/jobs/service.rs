//! Service definition of job queues: entities, subscriptions, and routes for operators.

use entity::{Method, Permission, Route, Service};

use crate::accounts::api::AccountClosed;
use crate::jobs::api::{CloseAllQueues, QueueOwnerId};
use crate::jobs::operate::{
    DropJob, EnqueueJob, InspectJob, InspectJobs, InspectQueues, PauseQueue, RetryDeadLetter,
    SweepQueue,
};
use crate::jobs::owner::QueueOwner;
use crate::jobs::partition::Partition;

/// Entities, subscriptions, routes of job queues.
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
        .entity::<Partition>()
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
