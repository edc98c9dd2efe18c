//! Subscriptions to shards: stream items are pushed to subscribed nodes, and answers of entities are cached on a
//! node until a commit changes the entity (cache invalidation).
//!
//! A node opens one *session* with each shard that it follows anything of. The leader sends numbered
//! *frames*; three times a second the node asks how many it should have got. The answer passes through
//! the shard like every question, so it also proves that the leader was still the leader after the node
//! had asked: a frame that was lost, a leader that was replaced and one that is cut off are all noticed
//! within a second, by the clock of the node alone. A shard that only background work follows is asked every three seconds.

pub(crate) mod cache;
pub mod follower;
pub(crate) mod source;
pub mod subscribers;

pub use source::Event;
