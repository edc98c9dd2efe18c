//! Sends events to the operator's servers, and has functions check writes.
//!
//! - `part`: the plugin, its settings, and the route that sets a webhook
//! - `catalog`: the copy of all webhooks and checks in the memory of a node
//! - `events`: consumer that adds events to the logs of webhooks
//! - `sender`: worker that makes signed requests
//! - `lane`: concurrency limit and group commit of one webhook
//! - `check`: call of the function that checks a draft

mod catalog;
mod check;
mod events;
mod lane;
mod part;
mod sender;

pub use part::plugin;
