//! Blocks and mutes: whom a user does not want to see, or to be seen by.
//!
//! A block holds both ways; a mute only hides, and the muted user does not learn of it. One entity per user knows both,
//! and publishes whom the user sees no more: feeds and notifications follow that.

pub mod api;
pub mod blocker;
mod hidden;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use blocker::{Blocked, BlockedBy, Blocker, Muted};
pub use service::service;
