//! Realtime: publications and presence of the channels in namespaces, which have no service of their own.
//!
//! The gateway knows the namespaces, decides who may do what, and is the only caller.

mod channel_log;
mod presence_set;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::Service;

use crate::realtime::channel_log::ChannelLog;
use crate::realtime::presence_set::PresenceSet;

pub use channel_log::Publications;
pub use presence_set::PresenceChanges;

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::channel_log::*;
    pub use super::presence_set::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    Service::new("realtime").entity::<ChannelLog>().entity::<PresenceSet>()
}
