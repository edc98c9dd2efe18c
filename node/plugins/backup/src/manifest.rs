//! Manifest: the description of one backup. It is never encrypted, and holds nothing secret.

use std::collections::BTreeSet;

use blob_store::BlobName;
use cluster::backup::Position;
use cluster::slots::ShardId;
use entity::application::Catalog;
use entity::{Id, Time};
use serde::{Deserialize, Serialize};

use crate::object::Inventory;

/// What one backup adds to its chain. The first of a chain has a snapshot of each shard; the others continue its logs.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Manifest {
    /// The release whose layouts it has.
    pub(crate) release: u16,
    /// The release, kinds and layouts of its application, unless that is roost's own program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) application: Option<Catalog>,
    /// The name of its cluster.
    pub(crate) cluster: String,
    /// The first moment that its chain can restore.
    pub(crate) from: Time,
    /// The last one.
    pub(crate) until: Time,
    /// That of the manifest before it.
    pub(crate) previous: Option<Time>,
    /// By number.
    pub(crate) shards: Vec<ShardBackup>,
    /// The shards that were split, in order: the last shards are their halves. The last split may be under way.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) splits: Vec<ShardId>,
    /// Accounts and ids of blobs that could not be read. The next backup tries them again.
    pub(crate) missing: Vec<(Id, Id)>,
    /// How many of those the blob store does not have at all.
    pub(crate) lost: usize,
    /// Bytes of the snapshots of its chain, and of its log so far.
    pub(crate) snapshot_bytes: u64,
    pub(crate) log_bytes: u64,
    /// The chunks of its [`Extras`](crate::extras::Extras). Older manifests have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) extras: Vec<String>,
    /// The identity of its cluster. The archive sets this field and those below.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cluster_id: Option<Id>,
    /// The labels of the keys that its chain is encrypted to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) recipients: Vec<String>,
    /// Its chunks and blobs, as far as they fit one page. Older manifests have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) inventory: Option<Inventory>,
    /// How many further pages there are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) inventory_pages: Option<usize>,
}

/// The chunks of a shard, by their hashes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct ShardBackup {
    pub(crate) snapshot: Vec<String>,
    pub(crate) log: Vec<String>,
    /// Where the log goes on.
    pub(crate) end: Position,
}

impl Manifest {
    /// All chunks that it names.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &String> {
        self.shards.iter().flat_map(ShardBackup::chunks).chain(&self.extras)
    }

    pub(crate) fn missing_blobs(&self) -> BTreeSet<BlobName> {
        self.missing.iter().map(|&(owner, blob)| BlobName { owner, blob }).collect()
    }
}

impl ShardBackup {
    /// In the order in which they are applied.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &String> {
        self.snapshot.iter().chain(&self.log)
    }
}
