//! Schedules: jobs that are enqueued at times, once or again and again.

pub mod api;
pub mod calendar_time;
mod owner;
pub mod rule;
pub mod schedule_name;
mod service;
pub mod timing;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{Due, Ended, Schedule, ScheduleOwner, Schedules};
pub use service::service;
