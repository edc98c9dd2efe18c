//! Videos: renditions that players can switch between, made of an uploaded file by many nodes.
//!
//! - [`api`]: what videos promise, with all `refusals`
//! - `plan`: renditions and chunks; `task`: the tasks, and what they report
//! - `video`: one video, with its `rendering`s and `viewers`; `change`: retry and cancellation; `stall`: its end when nothing is
//!   reported; `removal`: deletion; `read`: its queries
//! - `watcher`: where one user has stopped
//! - `watch_video`: a video as viewers get it; [`address`]: signed addresses, which the gateway checks
//! - [`coordinates`]: finds locations in the texts of a video
//! - `channel`: items of the live channel of a video
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod address;
pub mod api;
mod change;
mod channel;
pub mod coordinates;
pub mod plan;
mod read;
mod refusals;
mod removal;
mod rendering;
mod service;
mod stall;
mod task;
mod video;
mod viewers;
mod watch_video;
mod watcher;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::VideoProgress;
pub use rendering::Rendering;
pub use service::service;
pub use video::{
    Attempts, BegunTask, Changes, Details, Plans, Results, Retention, Tasks, Video, Waiting,
};
pub use viewers::Viewers;
pub use watcher::{ByTime, NotedPosition, Positions, Watcher};
