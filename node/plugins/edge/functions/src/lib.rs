//! Runs the operator's JavaScript for requests, events and schedules.
//!
//! - `part`: settings, and what it adds to a node
//! - `deploy`: loads a new version before it is stored
//! - `runner`: the processes of each version; calls for requests and jobs
//! - `host`: what a function may ask of its node: `fetch`, stores and queues
//! - `namespace`: a store as a namespace of Workers KV
//! - `messages`: HTTP messages to and from a function
//! - `events`: consumer that makes jobs of events
//! - `journal`: log and metrics of calls
//!
//! [`webhooks`] is a plugin of its own: it sends events, and has functions check writes.

mod deploy;
mod events;
mod host;
mod journal;
mod messages;
mod namespace;
mod part;
mod plugin;
mod runner;
pub mod webhooks;

pub use part::FunctionsPart;
pub use plugin::plugin;
