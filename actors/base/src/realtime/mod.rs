//! Realtime: publications and presence of the channels in namespaces, which have no service of their own.
//!
//! The gateway knows the namespaces, decides who may do what, and is the only caller.

pub mod api;
mod channel_log;
mod presence_set;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel_log::{ChannelLog, Publications};
pub use presence_set::{Entries, Lease, Leases, PresenceChanges, PresenceSet, UserCount, Users};
pub use service::service;
