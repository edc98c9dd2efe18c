//! Layout of a backup target: object paths, and the manifest of each backup, which is never encrypted and holds nothing
//! secret.

use std::collections::{BTreeMap, BTreeSet};

use blob_store::BlobName;
use cluster::backup::LogPosition;
use cluster::slots::ShardId;
use entity::application::ApplicationCatalog;
use entity::{Id, Time};
use object_store::path::Path;
use serde::{Deserialize, Serialize};

/// Manifest of one backup in a chain. The first of a chain has a snapshot of each shard; the others continue its logs.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Manifest {
    /// The release whose layouts it has.
    pub(crate) release: u16,
    /// The release, kinds and layouts of its application, unless that is roost's own program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) application: Option<ApplicationCatalog>,
    /// The name of its cluster.
    pub(crate) cluster: String,
    /// The first moment that its chain can restore.
    pub(crate) from: Time,
    /// The last restorable moment.
    pub(crate) until: Time,
    /// The `until` of the previous manifest.
    pub(crate) previous: Option<Time>,
    /// Indexed by shard number.
    pub(crate) shards: Vec<ShardBackup>,
    /// The shards that were split, in order: the last shards are their halves. The last split may be under way.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) splits: Vec<ShardId>,
    /// Accounts and ids of blobs that could not be read. The next backup tries them again.
    pub(crate) missing: Vec<(Id, Id)>,
    /// Number of `missing` blobs that the blob store does not have at all.
    pub(crate) lost: usize,
    /// Bytes of the snapshots of its chain, and of its log so far.
    pub(crate) snapshot_bytes: u64,
    pub(crate) log_bytes: u64,
    /// The chunks of its [`BackupExtras`](crate::capture::BackupExtras). Older manifests have none.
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
    pub(crate) inventory: Option<ObjectInventory>,
    /// Number of further inventory pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) inventory_pages: Option<usize>,
}

/// The chunks of a shard, by their hashes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct ShardBackup {
    pub(crate) snapshot: Vec<String>,
    pub(crate) log: Vec<String>,
    /// The log position from which the next backup continues.
    pub(crate) end: LogPosition,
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
    /// Chunk names, in the order in which they are applied.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &String> {
        self.snapshot.iter().chain(&self.log)
    }
}

// Objects of a backup target: their paths, and the stamps by which a listing shows that one has changed.
//
// | path                   | is                                                                                  |
// |------------------------|-------------------------------------------------------------------------------------|
// | `cluster-id`           | the cluster that writes here                                                        |
// | `verified`             | the time of the last scheduled verification, as JSON                                |
// | `ends`                 | the first and last moment of each chain, as JSON: it shows a chain that was cut     |
// | `backups/FROM/UNTIL`   | a manifest as JSON; both times in microseconds. Those with one `FROM` are a chain   |
// | `backups/FROM/UNTIL.N` | a further page of its `ObjectInventory`, as JSON                                        |
// | `rows/HASH`            | a chunk: sealed records, each behind its length as four bytes, compressed with LZ4  |
// | `blobs/ACCOUNT/ID`     | a blob, as the blob store has it                                                    |
// | `encrypted/ID/`        | `rows` and `blobs` as files of age, for one set of recipients; `HASH` is keyed      |
//
// Every object but the first ends with the BLAKE3 hash of its path, without `encrypted/ID/`, and of its stored bytes.

pub(crate) const MANIFESTS: &str = "backups";
pub(crate) const CHUNKS: &str = "rows";
pub(crate) const BLOBS: &str = "blobs";
pub(crate) const ENCRYPTED: &str = "encrypted";

/// An object that a backup consists of.
#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) enum BackupObject {
    Manifest { from: Time, until: Time },
    Page { from: Time, until: Time, number: usize },
    Chunk(String),
    Blob(BlobName),
}

/// A digest of the size of an object and of its entity tag or modification time. An object with another stamp is read: a
/// copy of a target has other stamps, and is sound.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ObjectStamp(pub(crate) u32);

/// Objects, with the stamps that they had when they were read back. Older backups have recorded no stamps.
pub(crate) type ObjectInventory = BTreeMap<BackupObject, Option<ObjectStamp>>;

impl BackupObject {
    /// None for a folder marker, and for a file of another program.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let time = |text: &str| text.parse().ok().map(Time);
        match path.as_ref().split_once('/')? {
            (MANIFESTS, name) => {
                let (from, name) = name.split_once('/')?;
                let from = time(from)?;
                Some(match name.split_once('.') {
                    Some((until, number)) => {
                        Self::Page { from, until: time(until)?, number: number.parse().ok()? }
                    }
                    None => Self::Manifest { from, until: time(name)? },
                })
            }
            (CHUNKS, hash) => {
                blake3::Hash::from_hex(hash).is_ok().then(|| Self::Chunk(hash.to_owned()))
            }
            _ => BlobName::of(path).map(Self::Blob),
        }
    }

    pub(crate) fn path(&self) -> Path {
        let folder = self.folder();
        match self {
            Self::Manifest { until, .. } => format!("{folder}/{}", until.0).into(),
            Self::Page { until, number, .. } => format!("{folder}/{}.{number}", until.0).into(),
            Self::Chunk(hash) => Path::from_iter([CHUNKS, hash]),
            Self::Blob(name) => name.path(),
        }
    }

    /// The folder whose listing shows it.
    pub(crate) fn folder(&self) -> String {
        match self {
            Self::Manifest { from, .. } | Self::Page { from, .. } => chain_folder(*from),
            Self::Chunk(_) => CHUNKS.to_owned(),
            Self::Blob(_) => BLOBS.to_owned(),
        }
    }
}

pub(crate) fn chain_folder(from: Time) -> String {
    format!("{MANIFESTS}/{}", from.0)
}

/// The chains among objects by their first moment, each with the last moments of its manifests in order.
pub(crate) fn chains(listed: &BTreeMap<BackupObject, ObjectStamp>) -> BTreeMap<Time, Vec<Time>> {
    let mut chains = BTreeMap::<_, Vec<_>>::new();
    for object in listed.keys() {
        if let BackupObject::Manifest { from, until } = object {
            chains.entry(*from).or_default().push(*until);
        }
    }
    chains
}

impl From<BackupObject> for String {
    fn from(object: BackupObject) -> Self {
        object.path().into()
    }
}

impl TryFrom<String> for BackupObject {
    type Error = &'static str;

    fn try_from(path: String) -> Result<Self, Self::Error> {
        Self::of(&path.into()).ok_or("the path names no object of a backup")
    }
}
