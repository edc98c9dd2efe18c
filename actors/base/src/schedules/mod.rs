//! Schedules: jobs that are enqueued at times, once or again and again.
//!
//! - [`api`]: contract, with [names](schedule_name), [times as calendars write them](calendar_time) and all `refusals`
//! - [`rule`]: recurrence rules as RFC 5545 writes them; `cron`: the same from cron expressions; `dates`: the dates that they mean
//! - [`timing`]: the times at which a schedule runs
//! - `owner`: entity with the schedules of an account, or of the system
//! - `set_schedule`: an operation
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
pub mod calendar_time;
mod cron;
mod dates;
mod owner;
mod refusals;
pub mod rule;
pub mod schedule_name;
mod service;
mod set_schedule;
pub mod timing;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{Due, Ended, Schedule, ScheduleOwner, Schedules};
pub use service::service;
