//! Presence: whether a user is online or away, and when they were last seen.
//!
//! It follows from heartbeats, not from connections: a reconnect changes nothing, and neither do ten thousand.
//!
//! - [`api`]: contract of presence
//! - `user`: the devices of one user, united
//! - [`watch`]: who may see it, as an operation and as a live channel
//! - [`service`]: service definition
//! - `workload`: simulation workload, with its access `oracle`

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
