//! Runs the operator's JavaScript for requests, events and schedules.
//!
//! [`webhooks`] is a plugin of its own: it sends events, and has functions check writes.

mod events;
mod messages;
mod plugin;
mod runner;
pub mod webhooks;

pub use plugin::{FunctionsPart, plugin};
