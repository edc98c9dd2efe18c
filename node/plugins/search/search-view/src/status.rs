//! Status of the search index on one node.

use cluster::slots::ShardId;
use entity::data;

/// The search index, as one node sees it.
#[data]
#[derive(Default)]
pub struct IndexStatus {
    /// The shards that it indexes: its replicas, or with an external engine those that it leads.
    pub shards: Vec<IndexedShard>,
    /// Why it indexes nothing now.
    pub error: Option<String>,
    /// Documents that it has written or removed since it started.
    pub changes: u64,
    /// Failures of the engine since it started.
    pub failures: u64,
    /// Queries that it has taken since it started.
    pub queries: u64,
    /// Those of them that the cache has answered.
    pub cached_queries: u64,
}

/// How far a shard is indexed.
#[data]
pub struct IndexedShard {
    /// The shard.
    pub shard: ShardId,
    /// Whether it answers.
    pub state: IndexState,
    /// For how long it has not had all of its replica's log, in milliseconds.
    pub lag_ms: u64,
    /// How far a rebuild is, in per cent of the shard's slots.
    pub rebuilt_percent: Option<u8>,
}

/// How complete the index of a shard is. Queries take the best one, and are partial unless that is current.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub enum IndexState {
    /// It lacks older things, until its rebuild ends.
    Building,
    /// It may lack more than the last three seconds.
    Behind,
    /// It has all but the last moments.
    Current,
}
