//! Chat: conversations of two, groups, and channels.
//!
//! A conversation orders its messages and holds the read position of each member, so unread counts have one source.
//!
//! - [`api`]: contract of chat, with its `limits`, `values`, `events` and `refusals`
//! - `conversation`: state of one conversation, in its `tables`
//! - `access`: who may see and change what
//! - `members`, `pending`, `inviters`, `messages`, `history`, `unread`, `pins`, `take_down`, `suspension`, `recount`, `closing`: its handlers
//! - `details`: its topic, picture and custom fields; `deletion`: its end; `old_layouts`: stored layouts of earlier releases
//! - `inspection`: review of its name by the moderators of the site
//! - `fan_out`: delivery of its changes; `reminders`: notifications of absent members
//! - `inbox`: one user's conversations, and the changes that the user's devices follow
//! - `index`: the order of a long list by activity; `names`: new names of the other users in it
//! - `waiting`: invitations and requests in an inbox; `directory`: the list of public channels
//! - [`start`], [`write`](mod@write), [`read`]: operations; [`view`]: what they answer; `everyone`: mentions
//! - `file_uses`: reports the files of messages; `migration`: lists them after an upgrade
//! - [`channel`]: live channels; `hiding`: blocks and mutes on them
//! - `searchable`: messages in the search index
//! - [`service`]: service definition
//! - `workload`: simulation workload, with its access `oracle`

mod access;
pub mod api;
pub mod channel;
mod closing;
mod conversation;
mod deletion;
mod details;
mod directory;
mod events;
mod everyone;
mod fan_out;
mod file_uses;
mod hiding;
mod history;
mod inbox;
mod index;
mod inspection;
mod inviters;
mod limits;
mod members;
mod messages;
mod migration;
mod names;
mod notices;
mod old_layouts;
#[cfg(feature = "simulated")]
mod oracle;
mod pending;
mod pins;
pub mod read;
mod recount;
mod refusals;
mod reminders;
mod searchable;
mod service;
pub mod start;
mod suspension;
mod tables;
mod take_down;
pub mod unread;
mod values;
pub mod view;
mod waiting;
#[cfg(feature = "simulated")]
pub mod workload;
pub mod write;

pub use inbox::Deliveries;
pub use service::service;
pub use tables::{Activities, Changes};
