//! Port to a search engine. It stores documents by shard and key, and how far each shard is indexed.

use std::collections::BTreeMap;
use std::io;

use async_trait::async_trait;
use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::slots::ShardId;
use cluster::storage::entity_of;
use entity::search::Document;
use entity::{Time, data};
use search::search::index::{HitPosition, IndexHit, IndexHits, IndexQuery};

/// A search engine. After any error it is opened again.
#[async_trait]
pub trait SearchEngineIndex: Send + Sync {
    /// Whether all nodes share one index. The leader of each shard feeds it then, and not every replica.
    fn is_shared(&self) -> bool;

    /// Opens the index, unless it is open, and returns its checkpoints. One that is damaged or gone begins empty.
    async fn open(&self) -> io::Result<IndexCheckpoints>;

    /// Fails if the index is no longer what was opened. It is called every few seconds.
    async fn check(&self) -> io::Result<()>;

    /// Applies changes in order, and then stores the checkpoints. Queries see all of it when this returns.
    async fn write(&self, batch: IndexBatch) -> io::Result<()>;

    /// Runs a query on the documents of some shards.
    async fn search(&self, query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<IndexHits>;

    /// Number of documents that this node has skipped since it started, because they are too large for the engine.
    fn refused_count(&self) -> u64 {
        0
    }
}

/// Indexing progress by shard.
pub type IndexCheckpoints = BTreeMap<ShardId, IndexCheckpoint>;

/// How far a shard is indexed: its log up to a position, and all its rows but those that wait for a scan.
#[data(json)]
#[derive(Default)]
pub struct IndexCheckpoint {
    /// The last entry of the log that was read.
    pub position: LogPosition,
    /// First key and end of the ranges of rows that are still to be read. The last one is next.
    pub scans: Vec<(Vec<u8>, Vec<u8>)>,
    /// The stamp with which a rebuild has begun, until it ends.
    pub rebuild: Option<Time>,
    /// Whether changes are missing that only the rebuild will bring.
    pub has_gap: bool,
    /// The [version](search::search::index::ANALYSIS) with which the last rebuild has begun. Older checkpoints lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub analysis: Option<u16>,
}

/// Changes that are written together.
#[derive(Debug, Default)]
pub struct IndexBatch {
    /// In order.
    pub changes: Vec<IndexChange>,
    /// Changed checkpoints; none for a shard that the index is to forget.
    pub checkpoints: BTreeMap<ShardId, Option<IndexCheckpoint>>,
}

/// A change of the documents of a shard.
#[derive(Debug)]
pub struct IndexChange {
    /// The shard. During a split two have the same row.
    pub shard: ShardId,
    /// The time of the shard's last record that was read. It never falls, so a shared engine refuses late writers by it.
    pub stamp: Time,
    pub edit: IndexEdit,
}

#[derive(Debug)]
pub enum IndexEdit {
    /// Replaces the document of a storage key.
    Put(Bytes, Box<Document>),
    /// Removes the document of a storage key, if there is one.
    Remove(Bytes),
    /// Removes all documents with a lower stamp.
    Sweep,
}

/// The documents of one shard that a query reads.
#[data]
#[derive(Copy)]
pub struct ShardFilter {
    pub shard: ShardId,
    /// After a split, the first slot that it has handed over. It may still have their documents.
    pub slots_end: Option<u16>,
}

impl ShardFilter {
    /// Whether it reads a slot of a shard.
    pub fn admits(self, shard: ShardId, slot: u16) -> bool {
        shard == self.shard && self.slots_end.is_none_or(|it| slot < it)
    }
}

/// The slot of a storage key.
pub fn slot_of(key: &[u8]) -> u16 {
    key.first_chunk().map_or(0, |it| u16::from_be_bytes(*it))
}

/// The hit for a storage key. Fails if it is not an entity's key, which means that the index is damaged.
pub fn hit(key: &[u8], place: HitPosition) -> io::Result<IndexHit> {
    let (_, kind, entity, rest) =
        entity_of(key).ok_or_else(|| io::Error::other("malformed key"))?;
    // A row's key follows its part and its table.
    Ok(IndexHit {
        place,
        kind,
        entity: entity.to_vec(),
        row: rest.get(2..).unwrap_or_default().to_vec(),
    })
}

/// Applies the checkpoints of a [`IndexBatch`].
pub fn update(all: &mut IndexCheckpoints, changed: BTreeMap<ShardId, Option<IndexCheckpoint>>) {
    for (shard, checkpoint) in changed {
        all.remove(&shard);
        all.extend(checkpoint.map(|it| (shard, it)));
    }
}
