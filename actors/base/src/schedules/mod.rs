//! Schedules: jobs that are enqueued at times, once or again and again.

pub mod calendar_time;
mod owner;
pub mod rule;
pub mod schedule_name;
pub mod timing;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::accounts::api::AccountClosed;
use crate::jobs::api::QueueOwnerId;
use crate::schedules::owner::{
    DeleteAllSchedules, DeleteSchedule, ListSchedules, PauseSchedule, PreviewSchedule,
    ReadSchedule, ScheduleOwner,
};
use crate::schedules::types::SetSchedule;

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::calendar_time::*;
    pub use super::owner::*;
    pub use super::schedule_name::*;
    pub use super::types::*;
}

/// The owner of the schedules of the system.
const SYSTEM: Of = Of::Only("00000000000000000000000000");

// Inline, so that its generic code is compiled only for applications that add this service.
#[inline]
pub fn service() -> Service {
    let (all, one) = ("/v2/me/schedules", "/v2/me/schedules/{name}");
    let (pause, preview) = ("/v2/me/schedules/{name}/pause", "/v2/me/schedule-preview");
    let service = Service::new("schedules")
        .entity::<ScheduleOwner>()
        .on(|it: &AccountClosed| {
            vec![(QueueOwnerId(it.user.0), DeleteAllSchedules { is_last: false })]
        })
        .route(Route::query::<ListSchedules>(all, Of::Caller))
        .route(Route::query::<ReadSchedule>(one, Of::Caller))
        .route(Route::operation::<SetSchedule>(Method::Put, one))
        .route(Route::command::<DeleteSchedule>(Method::Delete, one, Of::Caller))
        .route(Route::command::<PauseSchedule>(Method::Put, pause, Of::Caller))
        .route(Route::query::<PreviewSchedule>(preview, Of::Caller));

    let (all, one) = ("/v2/operator/schedules", "/v2/operator/schedules/{name}");
    let (pause, preview) = ("/v2/operator/schedules/{name}/pause", "/v2/operator/schedule-preview");
    let system = |name, mut route: Route| {
        route.name = name;
        // A schedule has the payload of a job, which may be of any system.
        route.scope(Permission::ALL.naming(&["queue", "rule", "is_paused"]))
    };
    service
        .route(system("ListSystemSchedules", Route::query::<ListSchedules>(all, SYSTEM)))
        .route(system("ReadSystemSchedule", Route::query::<ReadSchedule>(one, SYSTEM)))
        .route(system("SetSystemSchedule", Route::operation::<SetSchedule>(Method::Put, one)))
        .route(system(
            "DeleteSystemSchedule",
            Route::command::<DeleteSchedule>(Method::Delete, one, SYSTEM),
        ))
        .route(system(
            "PauseSystemSchedule",
            Route::command::<PauseSchedule>(Method::Put, pause, SYSTEM),
        ))
        .route(system("PreviewSystemSchedule", Route::query::<PreviewSchedule>(preview, SYSTEM)))
}
