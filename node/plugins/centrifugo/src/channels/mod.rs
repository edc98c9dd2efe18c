//! Live channels: streams of entities that clients subscribe to.
//!
//! A push is a hint, a read is the truth. A node follows each stream once, however many of its clients do;
//! an item is shown and written once for all of them. A client that comes back says what it has seen, on
//! whatever node, and what came since is read from the stream.
//!
//! - `hub`: subscribes clients to channels by name, and reads their history
//! - `found`: a channel that a client may read; `history`: a part of its past
//! - `topic`: a channel with at least one subscriber on this node
//! - `authorization`: asks the service of a channel who may follow it
//! - `outbox`: bounded send queue of one connection
//! - `publication`: stream item in the form that clients get, and the line that their sockets share
//! - `fossil`: delta compression
//! - `codes`: error codes of the protocol
//! - `showing`: rendering of stream items into publications
//! - `description`: channel descriptions for clients

pub(crate) mod codes;

mod authorization;
mod description;
mod fossil;
mod found;
mod history;
mod hub;
mod outbox;
mod publication;
mod showing;
mod topic;

pub(crate) use description::described;
pub(crate) use found::ResolvedChannel;
pub(crate) use history::{ChannelHistoryQuery, ClientPosition, HistoryPage};
pub(crate) use hub::{
    CHANNEL_BYTES_MAX, ChannelHistoryPage, ChannelHub, ChannelSubscription, REPLY_BYTES_MAX,
    SubscribeError,
};
pub(crate) use outbox::{ChannelPush, OutboxClosed, SendQueue};
pub(crate) use publication::{EncodedPush, Publication, PushContent, info_bytes, presence_json};
pub(crate) use topic::TopicMembership;
