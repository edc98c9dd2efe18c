//! Chat: conversations of two, groups, and channels.
//!
//! A conversation orders its messages and holds the read position of each member, so unread counts have one source.

mod access;
pub mod api;
pub mod channel;
mod conversation;
mod directory;
mod events;
mod file_uses;
mod inbox;
mod limits;
pub mod members;
mod messages;
mod migration;
mod names;
mod old_layouts;
#[cfg(feature = "simulated")]
mod oracle;
pub mod read;
mod refusals;
mod reminders;
mod searchable;
mod service;
mod suspension;
pub mod unread;
mod values;
pub mod view;
#[cfg(feature = "simulated")]
pub mod workload;
pub mod write;

pub use conversation::{Activities, Changes};
pub use inbox::Deliveries;
pub use service::service;
