//! Archive: the layout of a backup target.
//!
//! | path                 | is                                                                                    |
//! |----------------------|---------------------------------------------------------------------------------------|
//! | `cluster-id`         | the cluster that writes here                                                          |
//! | `backups/FROM/UNTIL` | a [`Manifest`] as JSON; both times in microseconds. Those with one `FROM` are a chain |
//! | `rows/HASH`          | a chunk: sealed records, each behind its length as four bytes, compressed with LZ4    |
//! | `blobs/ACCOUNT/ID`   | a blob, as the blob store has it                                                      |
//!
//! Every object but the first ends with the BLAKE3 hash of its path and its bytes, and is read back once it is written. A
//! manifest is written after all that it names, so a backup that breaks off leaves only objects that the next one uses.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::path::Path as FolderPath;
use std::time::Duration;

use blobs::settings::Place;
use blobs::{BlobName, BlobStore, ByteStream};
use bytes::{Buf, Bytes};
use cluster::backup::Position;
use cluster::record::Record;
use cluster::slots::ShardId;
use entity::{Id, Problem, Release, Time};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use serde::{Deserialize, Serialize};

use crate::problems::{DAMAGED, NEWER, TARGET_FAILED, TARGET_FOREIGN};

const CLUSTER_ID: &str = "cluster-id";
const MANIFESTS: &str = "backups";
const CHUNKS: &str = "rows";

/// Chunks that are read or written at once.
pub(crate) const CHUNKS_AT_ONCE: usize = 8;

/// Blobs that are read or written at once.
pub(crate) const BLOBS_AT_ONCE: usize = 4;

/// A backup target.
pub(crate) struct Archive {
    store: BlobStore,
    target: String,
}

/// What one backup adds to its chain. The first of a chain has a snapshot of each shard; the others continue its logs.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Manifest {
    /// The release whose layouts it has.
    pub(crate) release: u16,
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
}

/// The chunks of a shard, by their hashes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct ShardBackup {
    pub(crate) snapshot: Vec<String>,
    pub(crate) log: Vec<String>,
    /// Where the log goes on.
    pub(crate) end: Position,
}

impl ShardBackup {
    /// In the order in which they are applied.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &String> {
        self.snapshot.iter().chain(&self.log)
    }
}

/// Appends a sealed record to a chunk.
pub(crate) fn append(chunk: &mut Vec<u8>, record: &[u8]) {
    chunk.extend(u32::try_from(record.len()).expect("records have a limit").to_be_bytes());
    chunk.extend(record);
}

impl Archive {
    /// Opens a target. A folder is made if it is not there.
    pub(crate) fn open(place: &Place) -> Result<Self, Problem> {
        let store = place.open(FolderPath::new(""));
        let store = store
            .map_err(|why| TARGET_FAILED.because(format!("The target cannot be used: {why}")))?;
        Ok(Self { store, target: place.place.clone() })
    }

    /// Checks that it is empty or has the backups of a cluster, and notes that cluster.
    pub(crate) async fn claim(&self, cluster: Id) -> Result<(), Problem> {
        let top =
            self.store.objects().list_with_delimiter(None).await.map_err(|it| self.failed(it))?;
        let names = top.objects.into_iter().map(|it| it.location).chain(top.common_prefixes);
        let names: Vec<_> = names.filter(|it| it.as_ref() != "lost+found").collect();
        let path = Path::from(CLUSTER_ID);
        let why = if !names.is_empty() && !names.contains(&path) {
            "is not empty, and has no backups"
        } else if self.store.note_once(&path, cluster).await.map_err(|it| self.failed(it))?
            != cluster
        {
            "has the backups of another cluster, such as the one that this one was restored from"
        } else {
            return Ok(());
        };
        Err(TARGET_FOREIGN.because(format!("{} {why}. Name an empty target.", self.target)))
    }

    /// The chains by their first moment, each with the last moments of its manifests in order.
    pub(crate) async fn chains(&self) -> Result<BTreeMap<Time, Vec<Time>>, Problem> {
        let times = |name: &str| {
            let (from, until) = name.split_once('/')?;
            Some((Time(from.parse().ok()?), Time(until.parse().ok()?)))
        };
        let mut all: Vec<_> =
            self.list(MANIFESTS).await?.iter().filter_map(|it| times(it)).collect();
        all.sort();
        let mut chains = BTreeMap::<_, Vec<_>>::new();
        for (from, until) in all {
            chains.entry(from).or_default().push(until);
        }
        Ok(chains)
    }

    pub(crate) async fn manifest(&self, from: Time, until: Time) -> Result<Manifest, Problem> {
        #[derive(Deserialize)]
        struct AnyRelease {
            release: u16,
        }
        let path = manifest_path(from, until);
        let json = self.get(&path).await?;
        let AnyRelease { release } = serde_json::from_slice(&json).or(Err(self.damaged(&path)))?;
        if release > Release::NEWEST.0 {
            let why = format!(
                "Release {release} has written {}. Use that program, or a later one.",
                self.target
            );
            return Err(NEWER.because(why));
        }
        serde_json::from_slice(&json).or(Err(self.damaged(&path)))
    }

    pub(crate) async fn put_manifest(&self, manifest: &Manifest) -> Result<(), Problem> {
        let json = serde_json::to_vec(manifest).expect("texts and numbers");
        self.put(&manifest_path(manifest.from, manifest.until), json).await.map(drop)
    }

    pub(crate) async fn remove_manifest(&self, from: Time, until: Time) -> Result<(), Problem> {
        self.remove(&manifest_path(from, until)).await
    }

    pub(crate) async fn chunks(&self) -> Result<Vec<String>, Problem> {
        self.list(CHUNKS).await
    }

    pub(crate) async fn chunk(&self, hash: &str) -> Result<Vec<Record>, Problem> {
        let path = chunk_path(hash);
        let chunk = lz4_flex::decompress_size_prepended(&self.get(&path).await?);
        chunk.ok().and_then(|it| records(it.into())).ok_or_else(|| self.damaged(&path))
    }

    /// Stores a chunk unless a sound copy is there. Returns its hash, and the bytes written.
    pub(crate) async fn put_chunk(&self, chunk: &[u8]) -> Result<(String, u64), Problem> {
        let hash = blake3::hash(chunk).to_hex().to_string();
        let path = chunk_path(&hash);
        let written = match unless_damaged(self.get(&path).await)? {
            Some(_) => 0,
            None => self.put(&path, lz4_flex::compress_prepend_size(chunk)).await?,
        };
        Ok((hash, written))
    }

    pub(crate) async fn remove_chunk(&self, hash: &str) -> Result<(), Problem> {
        self.remove(&chunk_path(hash)).await
    }

    pub(crate) async fn blobs(&self) -> Result<Vec<BlobName>, Problem> {
        let listed = self.store.list(Duration::ZERO).map_ok(|it| it.name).try_collect().await;
        listed.map_err(|it| self.failed(it))
    }

    pub(crate) async fn has_blob(&self, name: BlobName) -> Result<bool, Problem> {
        let size = self.store.size(name).await.map_err(|it| self.unreadable(&name.path(), &it));
        Ok(unless_damaged(size)?.is_some())
    }

    /// The size of a blob and its bytes. They end with an error of the kind `InvalidData` if the checksum does not fit.
    pub(crate) async fn blob(&self, name: BlobName) -> io::Result<(u64, ByteStream)> {
        let stored = self.store.size(name).await?;
        let size = stored.checked_sub(blake3::OUT_LEN as u64).ok_or(io::ErrorKind::InvalidData)?;
        let checksum = self.store.objects().get_range(&name.path(), size..stored).await?;
        let check = move |hash: blake3::Hash| {
            (hash.as_bytes()[..] == checksum)
                .then(Bytes::new)
                .ok_or(io::ErrorKind::InvalidData.into())
        };
        Ok((size, hashed(name, self.store.read_stored(name, size).await?, check)))
    }

    /// Reads a blob to its end.
    pub(crate) async fn verify_blob(&self, name: BlobName) -> Result<(), Problem> {
        let read = async { self.blob(name).await?.1.try_for_each(|_| async { Ok(()) }).await };
        read.await.map_err(|it| self.unreadable(&name.path(), &it))
    }

    /// Stores a blob. An error of `bytes` stores nothing.
    pub(crate) async fn put_blob(
        &self,
        name: BlobName,
        size: u64,
        bytes: ByteStream,
    ) -> Result<(), Problem> {
        let sealed = hashed(name, bytes, |hash| Ok(Bytes::copy_from_slice(hash.as_bytes())));
        self.store.write_stored(name, size, sealed).await.map_err(|it| self.failed(it))?;
        let verified = self.verify_blob(name).await;
        if verified.is_err() {
            self.remove_blobs(vec![name]).await?;
        }
        verified
    }

    pub(crate) async fn remove_blobs(&self, names: Vec<BlobName>) -> Result<(), Problem> {
        self.store.remove(names).await.map_err(|it| self.failed(it))
    }

    async fn get(&self, path: &Path) -> Result<Bytes, Problem> {
        let got = async { self.store.objects().get(path).await?.bytes().await }.await;
        let mut bytes = got.map_err(|it| self.unreadable(path, &it.into()))?;
        let checksum = bytes.split_off(bytes.len().saturating_sub(blake3::OUT_LEN));
        let is_sound = hasher(path).update(&bytes).finalize().as_bytes()[..] == checksum;
        is_sound.then_some(bytes).ok_or_else(|| self.damaged(path))
    }

    async fn put(&self, path: &Path, mut bytes: Vec<u8>) -> Result<u64, Problem> {
        bytes.extend(hasher(path).update(&bytes).finalize().as_bytes());
        self.store.objects().put(path, bytes.into()).await.map_err(|it| self.failed(it))?;
        Ok(self.get(path).await?.len() as u64)
    }

    async fn remove(&self, path: &Path) -> Result<(), Problem> {
        let removed = self.store.objects().delete(path).await;
        unless_damaged(removed.map_err(|it| self.unreadable(path, &it.into()))).map(drop)
    }

    /// The names below a folder.
    async fn list(&self, folder: &str) -> Result<Vec<String>, Problem> {
        let listed = self.store.objects().list(Some(&Path::from(folder)));
        let names = listed.map_ok(|it| it.location.as_ref()[folder.len() + 1..].to_owned());
        names.try_collect().await.map_err(|it| self.failed(it))
    }

    fn failed(&self, error: impl Display) -> Problem {
        TARGET_FAILED.because(format!("{} does not work: {error}", self.target))
    }

    fn damaged(&self, path: &Path) -> Problem {
        DAMAGED.because(format!("{path} in {} is damaged or missing.", self.target))
    }

    fn unreadable(&self, path: &Path, error: &io::Error) -> Problem {
        let is_damage =
            [io::ErrorKind::NotFound, io::ErrorKind::InvalidData].contains(&error.kind());
        if is_damage { self.damaged(path) } else { self.failed(error) }
    }
}

/// None in the place of an object that is damaged or missing.
pub(crate) fn unless_damaged<T>(read: Result<T, Problem>) -> Result<Option<T>, Problem> {
    read.map(Some).or_else(|it| if it.class == DAMAGED { Ok(None) } else { Err(it) })
}

fn records(mut chunk: Bytes) -> Option<Vec<Record>> {
    let mut records = Vec::new();
    while !chunk.is_empty() {
        let length =
            usize::try_from(chunk.try_get_u32().ok()?).ok().filter(|it| *it <= chunk.len())?;
        records.push(Record::decode(&chunk.split_to(length)).ok()?);
    }
    Some(records)
}

/// The bytes of a blob, and then what `end` makes of their checksum.
fn hashed(
    name: BlobName,
    bytes: ByteStream,
    end: impl Fn(blake3::Hash) -> io::Result<Bytes> + Send + 'static,
) -> ByteStream {
    let mut hasher = hasher(&name.path());
    let pieces = bytes.map(Some).chain(stream::iter([None]));
    let pass = move |piece: Option<io::Result<Bytes>>| match piece {
        Some(piece) => piece.inspect(|it| _ = hasher.update(it)),
        None => end(hasher.finalize()),
    };
    pieces.map(pass).boxed()
}

fn hasher(path: &Path) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new();
    hasher.update(path.as_ref().as_bytes());
    hasher
}

fn manifest_path(from: Time, until: Time) -> Path {
    Path::from(format!("{MANIFESTS}/{}/{}", from.0, until.0))
}

fn chunk_path(hash: &str) -> Path {
    Path::from_iter([CHUNKS, hash])
}

#[cfg(test)]
mod tests {
    use std::fs;

    use cluster::record::{Fence, Write};
    use entity::digest::hex;

    use super::*;

    /// Backups of this release have to be restored by all later ones.
    #[tokio::test]
    async fn stored_bytes_do_not_change() {
        let folder = std::env::temp_dir().join(format!("roost-archive-{}", std::process::id()));
        let place = Place { place: folder.display().to_string(), ..Place::default() };
        let archive = Archive::open(&place).unwrap();
        let writes = vec![Write { key: "key".into(), value: Some("row".into()) }];
        let (record, mut chunk) =
            (Record { fence: Fence::default(), time: Time(3), writes }, Vec::new());
        append(&mut chunk, &record.encode());
        let (hash, _) = archive.put_chunk(&chunk).await.unwrap();
        assert_eq!(archive.chunk(&hash).await.unwrap(), [record]);
        let shards = vec![ShardBackup { log: vec![hash.clone()], ..ShardBackup::default() }];
        archive
            .put_manifest(&Manifest { release: 3, until: Time(3), shards, ..Manifest::default() })
            .await
            .unwrap();
        let blob = BlobName { owner: Id(1), blob: Id(2) };
        archive.put_blob(blob, 4, stream::iter([Ok("blob".into())]).boxed()).await.unwrap();

        let paths = [manifest_path(Time(0), Time(3)), chunk_path(&hash), blob.path()];
        let stored =
            paths.map(|it| format!("{it} {}\n", hex(&fs::read(folder.join(it.as_ref())).unwrap())));
        fs::remove_dir_all(folder).unwrap();
        let golden = FolderPath::new(env!("CARGO_MANIFEST_DIR")).join("golden/archive.hex");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&golden, stored.concat()).unwrap();
        }
        assert_eq!(
            fs::read_to_string(golden).unwrap(),
            stored.concat(),
            "write a new layout instead"
        );
    }
}
