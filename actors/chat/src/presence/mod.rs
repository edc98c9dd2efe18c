//! Presence: whether a user is online or away, and when they were last seen.
//!
//! It follows from heartbeats, not from connections: a reconnect changes nothing, and neither do ten thousand.

pub mod api;
#[cfg(feature = "simulated")]
mod oracle;
mod service;
mod user;
pub mod watch;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
pub use user::Changes;
