//! Runs the operator's JavaScript for requests, events and schedules.
//!
//! - `runner`: the processes of each version; calls for requests and jobs, their host calls, and their log
//! - `messages`: HTTP messages to and from a function
//! - `events`: consumer that makes jobs of events
//!
//! [`webhooks`] is a plugin of its own: it sends events, and has functions check writes.

mod events;
mod messages;
mod plugin;
mod runner;
pub mod webhooks;

pub use plugin::{FunctionsPart, plugin};
