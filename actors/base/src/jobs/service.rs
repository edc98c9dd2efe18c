//! Service definition of job queues: entities, subscriptions, and routes for operators.

use entity::{Method, Route, Service};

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
    let jobs = "/v1/operator/queues/{queue}/jobs";
    let job = "/v1/operator/queues/{queue}/jobs/{job}";
    let pause = "/v1/operator/queues/{queue}/pause";
    let retry = "/v1/operator/queues/{queue}/jobs/{job}/retry";
    let sweep = "/v1/operator/queues/{queue}/sweep";
    Service::new("jobs")
        .entity::<Partition>()
        .entity::<QueueOwner>()
        .on(|it: &AccountClosed| vec![(QueueOwnerId(it.user.0), CloseAllQueues { is_last: false })])
        .route(Route::operation::<InspectQueues>(Method::Get, "/v1/operator/queues").operator())
        .route(Route::operation::<InspectJobs>(Method::Get, jobs).operator())
        .route(Route::operation::<EnqueueJob>(Method::Post, jobs).operator().creates())
        .route(Route::operation::<PauseQueue>(Method::Put, pause).operator())
        .route(Route::operation::<SweepQueue>(Method::Post, sweep).operator())
        .route(Route::operation::<InspectJob>(Method::Get, job).operator())
        .route(Route::operation::<RetryDeadLetter>(Method::Post, retry).operator())
        .route(Route::operation::<DropJob>(Method::Delete, job).operator())
}
