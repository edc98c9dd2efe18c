//! Realtime: publications and presence of the channels in namespaces, which have no service of their own.
//!
//! The gateway knows the namespaces, decides who may do what, and is the only caller.
//!
//! - [`api`]: what these channels promise, with all `refusals`
//! - `channel_log`: the publications of one channel, and its history
//! - `presence_set`: the subscribers of one channel, under leases of their nodes
//! - [`service`]: all of it, as a node takes it
//! - `workload`: load with a check, for simulations

pub mod api;
mod channel_log;
mod presence_set;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel_log::{ChannelLog, Publications};
pub use presence_set::{Entries, Lease, Leases, PresenceChanges, PresenceSet, UserCount, Users};
pub use service::service;
