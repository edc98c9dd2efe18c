//! Videos: renditions that players can switch between, made of an uploaded file by many nodes.

pub mod api;
pub mod plan;
mod service;
mod video;
pub mod watcher;
#[cfg(feature = "simulated")]
pub mod workload;

pub use api::VideoProgress;
pub use service::service;
pub use video::{
    Attempts, BegunTask, Changes, Details, Plans, Rendering, Results, Retention, Tasks, Video,
    Viewers, Waiting,
};
pub use watcher::{ByTime, NotedPosition, Positions, Watcher};
