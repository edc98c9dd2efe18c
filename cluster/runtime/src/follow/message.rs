//! Messages between the leader of a shard and its subscribers.

use cluster::stream::StreamId;
use entity::{Offset, data};

/// A subscriber's poll: updates its subscriptions, and checks that it has missed no frame.
#[data]
pub struct Watch {
    /// A node starts a new session whenever it may have missed something.
    pub session: u64,
    /// Sequence number in the session; 1 opens it. A stale poll is ignored.
    pub number: u64,
    /// Streams to subscribe to.
    pub follow: Vec<StreamId>,
    /// Streams to unsubscribe from.
    pub unfollow: Vec<StreamId>,
}

/// Response to a poll. It proves that the sender led the shard at some moment after the poll was sent.
#[data]
pub struct Watched {
    /// Number of the last frame of this session: everything that had committed is in it, or in one
    /// before it.
    pub sent: u64,
    /// Position of the last item of each stream that was asked for, in order.
    pub lasts: Vec<Offset>,
}

/// A batch of invalidations and stream items for one subscriber.
#[data]
pub struct Frame {
    pub session: u64,
    /// Counts the frames of the session from 1.
    pub number: u64,
    /// Marks of entities that have changed.
    pub changed: Vec<u32>,
    /// New items, in the order of each stream.
    pub published: Vec<Item>,
}

/// An item of a stream.
#[data]
pub struct Item {
    pub of: StreamId,
    pub offset: Offset,
    /// The encoded item.
    pub item: Vec<u8>,
}
