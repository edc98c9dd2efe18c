//! Live channels: streams of entities that clients subscribe to.
//!
//! A push is a hint, a read is the truth. A node follows each stream once, however many of its clients do;
//! an item is shown and written once for all of them. A client that comes back says what it has seen, on
//! whatever node, and what came since is read from the stream.
//!
//! - `hub`: subscribes clients to channels by name, and reads their history
//! - `topic`: a channel with at least one subscriber on this node
//! - `authorization`: asks the service of a channel who may follow it
//! - `outbox`: bounded send queue of one connection
//! - `publication`: stream item in the form that clients get, and the line that their sockets share
//! - `showing`: rendering of stream items into publications
//! - `description`: channel descriptions for clients

mod authorization;
mod description;
mod hub;
mod outbox;
mod publication;
mod showing;
mod topic;

pub(crate) use description::described;
pub(crate) use hub::{CHANNEL_BYTES_MAX, Followed, Hub, Past, Refused};
pub(crate) use outbox::{End, Outbox, Push};
pub(crate) use publication::{Line, Publication};
pub(crate) use topic::Membership;
