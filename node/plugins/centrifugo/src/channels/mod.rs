//! Live channels: streams of entities that clients subscribe to.
//!
//! A push is a hint, a read is the truth. A node follows each stream once, however many of its clients do;
//! an item is shown and written once for all of them. A client that comes back says what it has seen, on
//! whatever node, and what came since is read from the stream.

mod description;
mod dispatcher;
pub(crate) mod hub;
mod outbox;
mod publication;
mod sessions;
mod topic;

pub use description::describe_channels;
pub(crate) use hub::{
    CHANNEL_BYTES_MAX, ChannelHistoryPage, ChannelHistoryQuery, ChannelHub, ChannelSubscription,
    ClientPosition, HistoryPage, REPLY_BYTES_MAX, ResolvedChannel, SubscribeError,
};
pub(crate) use outbox::{ChannelPush, OutboxClosed, SendQueue};
pub(crate) use publication::{
    ClientPublication, EncodedPush, PushContent, info_bytes, presence_json,
};
pub(crate) use sessions::{SessionGuard, SessionKeeper};
pub(crate) use topic::{TopicMembership, background_scope};
