//! Videos: renditions that players can switch between, made of an uploaded file by many nodes.

pub mod plan;
mod video;
pub mod watcher;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::media::api::{FileDeleted, VideoUploaded};
use crate::videos::plan::VideoId;
use crate::videos::video::{
    CancelVideo, CountView, DeleteVideo, ListTasks, ReportMinutes, RetryVideo, StartVideo,
    VideoEnded, VideoPlayable, VideoViewed,
};
use crate::videos::watcher::{ForgetPositions, NotePosition, VideoWatcher, WatcherId};

pub use video::{Attempts, Changes, Results, Tasks, Video, VideoProgress, Viewers, Waiting};

pub mod api {
    pub use super::plan::*;
    pub use super::video::*;
    pub use super::watcher::*;
}

/// Entities, events, subscriptions, routes, setting of videos.
///
/// Operators may do what owners may, so the entity checks who retries, cancels and lists tasks, and not the route.
/// Moderation registers the route of `WatchVideo`, together with the access rule.
pub fn service() -> Service {
    let jobs = Permission::of("jobs");
    let video = Of::Path("video");
    let position = "/v2/videos/{video}/position";
    Service::new("videos")
        .entity::<Video>()
        .entity::<VideoWatcher>()
        .publishes::<VideoPlayable>()
        .publishes::<VideoEnded>()
        .publishes::<VideoViewed>()
        .on(|it: &VideoUploaded| vec![(VideoId(it.file), StartVideo { owner: it.owner })])
        .on(|it: &FileDeleted| vec![(VideoId(it.file), DeleteVideo {})])
        .on(|it: &AccountClosed| vec![(WatcherId(it.user), ForgetPositions { is_last: false })])
        .route(Route::query::<ListTasks>("/v2/videos/{video}/tasks", video).anyone().scope(jobs))
        .route(Route::command::<CountView>(Method::Post, "/v2/videos/{video}/views", video))
        .route(Route::command::<NotePosition>(Method::Put, position, Of::Caller))
        .route(
            Route::command::<RetryVideo>(Method::Post, "/v2/videos/{video}/retry", video)
                .anyone()
                .scope(jobs),
        )
        .route(
            Route::command::<CancelVideo>(Method::Post, "/v2/videos/{video}/cancel", video)
                .anyone()
                .scope(jobs),
        )
        .setting::<ReportMinutes>()
}
