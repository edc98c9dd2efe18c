//! Subscriptions to shards: stream items are pushed to subscribed nodes, and answers of entities are cached on a node
//! until a commit changes the entity (cache invalidation).
//!
//! A node opens one *session* with each shard that it follows. The leader sends numbered *frames*; three times a second
//! the node polls for the number of the last one. The poll passes through the executor like any query, so it also
//! proves that the leader still led after the poll was sent. A lost frame, a replaced leader and a partitioned one are
//! all noticed within a second, by the clock of the node alone. A shard that only background work follows is polled
//! every three seconds.

pub(crate) mod cache;
pub mod follower;
pub(crate) mod source;
pub(crate) mod sparse;
pub mod subscribers;

pub use source::{StreamReader, StreamReaderEvent};
