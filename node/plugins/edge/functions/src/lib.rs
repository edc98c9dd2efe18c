//! Runs the operator's JavaScript for requests, events and schedules.
//!
//! - `runner`: the processes of each version; calls for requests and jobs
//! - `host`: what a function may ask of its node: `fetch`, stores and queues
//! - `messages`: HTTP messages to and from a function
//! - `events`: consumer that makes jobs of events
//! - `journal`: log and metrics of calls
//!
//! [`webhooks`] is a plugin of its own: it sends events, and has functions check writes.

mod events;
mod host;
mod journal;
mod messages;
mod plugin;
mod runner;
pub mod webhooks;

pub use plugin::{FunctionsPart, plugin};
