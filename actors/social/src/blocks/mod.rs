//! Blocks and mutes: whom a user does not want to see, or to be seen by.
//!
//! A block holds both ways; a mute only hides, and the muted user does not learn of it. One entity per user knows both,
//! and publishes whom the user sees no more: feeds and notifications follow that.
//!
//! - [`api`]: contract of blocks, with all `refusals`
//! - `blocker`: one user's blocks and mutes; `closing`: their removal
//! - `hidden`: what operations ask before they show, or do, something
//! - [`my_barred`]: list operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod blocker;
mod closing;
mod hidden;
pub mod my_barred;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use blocker::{Blocked, BlockedBy, Blocker, Muted};
pub use service::service;
