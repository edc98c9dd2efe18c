//! Archive: a backup target, with the layout of [`crate::manifest`].

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::future::ready;
use std::io;
use std::mem::take;
use std::path::Path as FolderPath;
use std::sync::{Arc, OnceLock};

use blob_store::settings::BlobStoreLocation;
use blob_store::{BlobName, BlobStore, ByteStream};
use boot::secret::ClusterSecret;
use bytes::{Buf, Bytes};
use cluster::record::Record;
use entity::digest::hex;
use entity::{Id, Problem, Release, Time};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tasks::Shared;

use crate::encryption::{Identities, KeyPair, Recipients};
use crate::manifest::{
    BLOBS, BackupObject, CHUNKS, ENCRYPTED, MANIFESTS, Manifest, ObjectInventory, ObjectStamp,
    chain_folder, chains,
};
use crate::problems::{
    DAMAGED, IDENTITY_INVALID, IDENTITY_MISSING, IDENTITY_WRONG, NEWER, NOT_FOUND,
    RECIPIENTS_MISSING, TARGET_FAILED, TARGET_FOREIGN,
};
use crate::rows::blob_of;

/// Chunks that are read or written at once.
pub(crate) const CHUNKS_AT_ONCE: usize = 8;

/// Blobs that are read or written at once.
pub const BLOBS_AT_ONCE: usize = 4;

/// The objects below a folder, in any order. S3 is listed one page at a time, as the stream is read.
pub(crate) type ObjectListing = BoxStream<'static, Result<(BackupObject, ObjectStamp), Problem>>;

/// The blobs whose rows a chunk has, each with whether the row is removed there.
type BlobRows = Vec<(BlobName, bool)>;

/// A backup target: all of its manifests, and the chunks and blobs for one set of recipients. Clones share state.
#[derive(Clone)]
pub struct Archive {
    target: String,
    root: BlobStore,
    /// The folder with the chunks and blobs. It is empty for those that are not encrypted.
    prefix: String,
    data: BlobStore,
    identities: Option<Arc<Identities>>,
    /// Identities derived from the cluster's secrets.
    derived: Vec<Arc<Identities>>,
    writer: Arc<ArchiveWriter>,
    /// Cache of the blob rows by chunk hash, because several chains share a chunk.
    blob_rows: Arc<Shared<BTreeMap<String, BlobRows>>>,
}

/// Appends a sealed record to a chunk.
pub(crate) fn append(chunk: &mut Vec<u8>, record: &[u8]) {
    chunk.extend(u32::try_from(record.len()).expect("records have a limit").to_be_bytes());
    chunk.extend(record);
}

impl Archive {
    /// Opens a target. A folder is made if it is not there.
    pub(crate) fn open(place: &BlobStoreLocation) -> Result<Self, Problem> {
        let root = place.open(FolderPath::new(""));
        let root =
            root.map_err(|why| TARGET_FAILED.because(format!("The target cannot be used: {why}")))?;
        let (prefix, identities, derived, writer, blob_rows) = Default::default();
        Ok(Self {
            target: place.place.clone(),
            data: root.clone(),
            root,
            prefix,
            identities,
            derived,
            writer,
            blob_rows,
        })
    }

    /// Opens an existing target, with the identities in a file.
    pub fn read(place: &BlobStoreLocation, identity: Option<&FolderPath>) -> Result<Self, Problem> {
        if !place.place.starts_with("s3://") && !FolderPath::new(&place.place).is_dir() {
            return Err(NOT_FOUND.because(format!("{} is no folder on this machine.", place.place)));
        }
        let parse = |file: &FolderPath| {
            let unread = |why| IDENTITY_INVALID.because(format!("{}: {why}", file.display()));
            Identities::parse(File::open(file).map_err(unread)?).map(Arc::new)
        };
        Ok(Self { identities: identity.map(parse).transpose()?, ..Self::open(place)? })
    }

    /// Adds the identities in the text of an identity file. Fails if it has none.
    pub fn with_identities(self, text: &str) -> Result<Self, Problem> {
        Ok(Self { identities: Some(Arc::new(Identities::parse(text.as_bytes())?)), ..self })
    }

    /// Also opens the backups that were encrypted with a cluster secret, if this program has encryption.
    #[must_use]
    pub fn with_secret(self, secret: &ClusterSecret) -> Self {
        let pairs = [secret].into_iter().chain(secret.second()).flat_map(KeyPair::of);
        let derived = pairs.flat_map(|it| Identities::parse(it.identity.as_bytes()));
        Self { derived: derived.map(Arc::new).collect(), ..self }
    }

    pub(crate) fn is_on_s3(&self) -> bool {
        self.target.starts_with("s3://")
    }

    pub(crate) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The archive from which the chunks and blobs of a backup are read and decrypted.
    pub(crate) fn unlock(&self, manifest: &Manifest) -> Result<Self, Problem> {
        let Manifest { recipients, until, .. } = manifest;
        let own = self.identities.as_ref().map_or(&[][..], |it| &it.labels);
        let mut all = self.identities.iter().chain(&self.derived);
        let fitting = all.find(|it| it.labels.iter().any(|label| recipients.contains(label)));
        if recipients.is_empty() || fitting.is_some() {
            let identities = fitting.or(self.identities.as_ref()).cloned();
            return Ok(Self { identities, ..self.for_recipients(recipients) });
        }
        let shown = |labels: &[String]| format!("{}…", labels.join("…, ").escape_debug());
        let needs = format!("The backup of {until} is encrypted to {}", shown(recipients));
        let advice = "Name a file that has the private key with --identity FILE. If the cluster had no `recipients`, \
                      `roost backups keygen FILE --from-secret SECRET` derives that key from its secret.";
        Err(if own.is_empty() {
            IDENTITY_MISSING.because(format!("{needs} {advice}"))
        } else {
            IDENTITY_WRONG.because(format!("{needs}, not to {} {advice}", shown(own)))
        })
    }

    /// The archive with the chunks and blobs for recipients, to check or remove them. It does not decrypt.
    pub(crate) fn for_recipients(&self, labels: &[String]) -> Self {
        let id = hex(&blake3::hash(labels.join(" ").as_bytes()).as_bytes()[..8]);
        self.below(if labels.is_empty() { String::new() } else { format!("{ENCRYPTED}/{id}/") })
    }

    /// One archive for each set of recipients that the target has had, and the unencrypted one.
    pub(crate) async fn for_all_recipients(&self) -> Result<Vec<Self>, Problem> {
        let ids = self.names(ENCRYPTED).await?;
        let prefixes = ids.iter().map(|id| format!("{ENCRYPTED}/{id}/")).chain([String::new()]);
        Ok(prefixes.map(|it| self.below(it)).collect())
    }

    /// The chains by their first moment, each with the last moments of its manifests in order.
    pub(crate) async fn chains(&self) -> Result<BTreeMap<Time, Vec<Time>>, Problem> {
        Ok(chains(&self.list(MANIFESTS).try_collect().await?))
    }

    /// Lists the folder of the newest chain, and not those of the others.
    pub(crate) async fn newest_chain(
        &self,
    ) -> Result<BTreeMap<BackupObject, ObjectStamp>, Problem> {
        let names = self.names(MANIFESTS).await?;
        let starts: BTreeSet<u64> = names.iter().filter_map(|it| it.parse().ok()).collect();
        for from in starts.into_iter().rev() {
            let listed = self.list(&chain_folder(Time(from))).try_collect().await?;
            if !chains(&listed).is_empty() {
                return Ok(listed);
            }
        }
        Ok(BTreeMap::new())
    }

    pub(crate) fn list(&self, folder: &str) -> ObjectListing {
        let (folder, archive) = (Path::from(folder), self.clone());
        let found = move |meta: object_store::Result<ObjectMeta>| {
            let found = meta.map(|it| Some((BackupObject::of(&it.location)?, archive.stamp(&it))));
            ready(found.map_err(|it| archive.failed(it)).transpose())
        };
        self.store(&folder).objects().list(Some(&folder)).filter_map(found).boxed()
    }

    pub(crate) async fn has(&self, object: &BackupObject) -> Result<bool, Problem> {
        let path = object.path();
        let head = self.store(&path).objects().head(&path).await;
        Ok(unless_damaged(head.map_err(|it| self.unreadable(&path, &it.into())))?.is_some())
    }

    /// Objects by their paths in the target.
    pub(crate) fn locate(
        &self,
        objects: impl IntoIterator<Item = BackupObject>,
    ) -> BTreeMap<String, BackupObject> {
        objects.into_iter().map(|it| (self.location(&it.path()), it)).collect()
    }

    pub(crate) async fn manifest(&self, from: Time, until: Time) -> Result<Manifest, Problem> {
        Ok(self.stamped_manifest(from, until).await?.0)
    }

    pub(crate) async fn stamped_manifest(
        &self,
        from: Time,
        until: Time,
    ) -> Result<(Manifest, ObjectStamp), Problem> {
        #[derive(Deserialize)]
        struct AnyRelease {
            release: u16,
        }
        let path = BackupObject::Manifest { from, until }.path();
        let (json, stamp) = self.get(&path).await?;
        let AnyRelease { release } = serde_json::from_slice(&json).or(Err(self.damaged(&path)))?;
        if release > Release::NEWEST.0 {
            let why = format!(
                "Release {release} has written {}. Use that program, or a later one.",
                self.target
            );
            return Err(NEWER.because(why));
        }
        Ok((serde_json::from_slice(&json).or(Err(self.damaged(&path)))?, stamp))
    }

    pub(crate) async fn json<T: DeserializeOwned>(
        &self,
        path: &Path,
    ) -> Result<(T, ObjectStamp), Problem> {
        let (json, stamp) = self.get(path).await?;
        Ok((serde_json::from_slice(&json).or(Err(self.damaged(path)))?, stamp))
    }

    pub(crate) async fn chunk(&self, hash: &str) -> Result<Vec<Record>, Problem> {
        let path = BackupObject::Chunk(hash.to_owned()).path();
        self.decode(&path, self.get(&path).await?.0).await
    }

    /// Reads a chunk for its blobs, unless this archive has done so before.
    pub(crate) async fn blob_rows(&self, hash: &str) -> Result<BlobRows, Problem> {
        if let Some(rows) = self.blob_rows.with(|it| it.get(hash).cloned()) {
            return Ok(rows);
        }
        let writes = self.chunk(hash).await?.into_iter().flat_map(|it| it.writes);
        let rows: Vec<_> =
            writes.filter_map(|it| Some((blob_of(&it.key)?, it.value.is_none()))).collect();
        self.blob_rows.with(|it| it.insert(hash.to_owned(), rows.clone()));
        Ok(rows)
    }

    /// About the size of a blob, and its bytes. They end with an error of the kind `InvalidData` if it is damaged.
    pub(crate) async fn blob(&self, name: BlobName) -> io::Result<(u64, ByteStream)> {
        assert!(self.is_readable(), "an encrypted backup is unlocked before it is restored");
        self.open_blob(name).await.map(|(_, size, bytes)| (size, bytes))
    }

    /// Reads a blob to its end, to detect damage.
    pub async fn verify_blob(&self, name: BlobName) -> Result<(), Problem> {
        self.verify(&BackupObject::Blob(name)).await.map(drop)
    }

    /// Reads an object, and decrypts and decodes it if this archive can. Returns its stamp and its size.
    pub(crate) async fn verify(
        &self,
        object: &BackupObject,
    ) -> Result<(ObjectStamp, u64), Problem> {
        let path = object.path();
        if let BackupObject::Blob(name) = object {
            let read = async {
                let (stamp, size, mut bytes) = self.open_blob(*name).await?;
                while bytes.try_next().await?.is_some() {}
                Ok((stamp, size))
            };
            return read.await.map_err(|it| self.unreadable(&path, &it));
        }
        let (bytes, stamp) = self.get(&path).await?;
        if matches!(object, BackupObject::Chunk(_)) && self.is_readable() {
            self.decode(&path, bytes.clone()).await?;
        }
        Ok((stamp, bytes.len() as u64))
    }

    async fn open_blob(&self, name: BlobName) -> io::Result<(ObjectStamp, u64, ByteStream)> {
        let meta = self.data.objects().head(&name.path()).await?;
        let size =
            meta.size.checked_sub(blake3::OUT_LEN as u64).ok_or(io::ErrorKind::InvalidData)?;
        let checksum = self.data.objects().get_range(&name.path(), size..meta.size).await?;
        let check = move |hash: blake3::Hash| {
            (hash.as_bytes()[..] == checksum)
                .then(Bytes::new)
                .ok_or(io::ErrorKind::InvalidData.into())
        };
        let stored = hashed(name, self.data.read_stored(name, size).await?, check);
        Ok((self.stamp(&meta), size, self.decrypt(stored).await?))
    }

    async fn decode(&self, path: &Path, stored: Bytes) -> Result<Vec<Record>, Problem> {
        let packed = async { whole(self.decrypt(single(stored)).await?).await };
        let chunk =
            packed.await.ok().and_then(|it| lz4_flex::block::decompress_size_prepended(&it).ok());
        chunk.and_then(|it| records(it.into())).ok_or_else(|| self.damaged(path))
    }

    async fn decrypt(&self, stored: ByteStream) -> io::Result<ByteStream> {
        match &self.identities {
            Some(identities) if !self.prefix.is_empty() => identities.decrypt(stored).await,
            Some(_) | None => Ok(stored),
        }
    }

    fn is_readable(&self) -> bool {
        self.prefix.is_empty() || self.identities.is_some()
    }

    async fn get(&self, path: &Path) -> Result<(Bytes, ObjectStamp), Problem> {
        let got = async {
            let got = self.store(path).objects().get(path).await?;
            Ok((self.stamp(&got.meta), got.bytes().await?))
        };
        let (stamp, mut bytes) = got.await.map_err(|it| self.unreadable(path, &it))?;
        let checksum = bytes.split_off(bytes.len().saturating_sub(blake3::OUT_LEN));
        let is_sound = hasher(path).update(&bytes).finalize().as_bytes()[..] == checksum;
        is_sound.then_some((bytes, stamp)).ok_or_else(|| self.damaged(path))
    }

    /// The files and folders directly in a folder, without the marker that consoles of S3 make for it.
    async fn names(&self, folder: &str) -> Result<BTreeSet<String>, Problem> {
        let folder = Path::from(folder);
        let listed = self.root.objects().list_with_delimiter(Some(&folder)).await;
        let listed = listed.map_err(|it| self.failed(it))?;
        let paths = listed.objects.into_iter().map(|it| it.location).chain(listed.common_prefixes);
        Ok(paths
            .filter(|it| *it != folder)
            .filter_map(|it| it.filename().map(str::to_owned))
            .collect())
    }

    fn stamp(&self, meta: &ObjectMeta) -> ObjectStamp {
        // S3 rounds times in one way for listings and in another for reads. The tag of a file changes with its inode.
        let version = if self.is_on_s3() {
            meta.e_tag.as_deref().unwrap_or_default().trim_matches('"').to_owned()
        } else {
            meta.last_modified.timestamp_micros().to_string()
        };
        ObjectStamp(crc32c::crc32c(format!("{} {version}", meta.size).as_bytes()))
    }

    fn below(&self, prefix: String) -> Self {
        Self { data: self.root.below(&prefix), prefix, identities: None, ..self.clone() }
    }

    fn store(&self, path: &Path) -> &BlobStore {
        if is_data(path) { &self.data } else { &self.root }
    }

    fn location(&self, path: &Path) -> String {
        format!("{}{path}", if is_data(path) { self.prefix() } else { "" })
    }

    fn failed(&self, error: impl Display) -> Problem {
        TARGET_FAILED.because(format!("{} does not work: {error}", self.target))
    }

    fn damaged(&self, path: &Path) -> Problem {
        let path = self.location(path);
        DAMAGED.because(format!("{path} in {} is damaged or missing.", self.target))
    }

    fn unreadable(&self, path: &Path, error: &io::Error) -> Problem {
        let is_damage =
            [io::ErrorKind::NotFound, io::ErrorKind::InvalidData].contains(&error.kind());
        if is_damage { self.damaged(path) } else { self.failed(error) }
    }
}

/// Maps the error for a damaged or missing object to `None`.
pub fn unless_damaged<T>(read: Result<T, Problem>) -> Result<Option<T>, Problem> {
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

/// Streams a blob, followed by the result of calling `end` with its checksum.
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

fn is_data(path: &Path) -> bool {
    [CHUNKS, BLOBS].iter().any(|it| path.as_ref().starts_with(it))
}

fn single(bytes: Bytes) -> ByteStream {
    stream::iter([Ok(bytes)]).boxed()
}

async fn whole(bytes: ByteStream) -> io::Result<Vec<u8>> {
    Ok(bytes.try_collect::<Vec<_>>().await?.concat())
}

// Each written object is read back. A manifest is written after all objects that it names, so an interrupted backup
// leaves only objects that the next one reuses. Only retention has to delete: a damaged object is overwritten.

const CLUSTER_ID: &str = "cluster-id";
const ENDS: &str = "ends";
const VERIFIED: &str = "verified";

/// Most objects on a page of an inventory, which then has about 0.8 MB.
const PAGE_OBJECTS_MAX: usize = 10_000;

#[derive(Default)]
struct ArchiveWriter {
    recipients: Recipients,
    /// Keys the hashes that name encrypted chunks. A plain hash would confirm a guess at their content.
    naming_key: Option<[u8; blake3::KEY_LEN]>,
    cluster: OnceLock<Id>,
    /// The objects of the next manifest.
    noted: Shared<ObjectInventory>,
}

impl Archive {
    /// Has chunks and blobs encrypted, if there are recipients.
    pub(crate) fn encrypting(self, recipients: &Recipients, secret: &ClusterSecret) -> Self {
        let naming_key = (!recipients.is_empty()).then(|| secret.derive("backup chunk names"));
        let writer = ArchiveWriter {
            recipients: recipients.clone(),
            naming_key,
            ..ArchiveWriter::default()
        };
        Self { writer: Arc::new(writer), ..self.for_recipients(&recipients.labels()) }
    }

    /// The labels of the keys that it encrypts to.
    pub(crate) fn recipients(&self) -> Vec<String> {
        self.writer.recipients.labels()
    }

    pub(crate) async fn check_empty(&self) -> Result<(), Problem> {
        let is_empty = self.names("").await?.iter().all(|it| it == "lost+found");
        let why = || format!("{} is not empty. Name an empty target.", self.target);
        is_empty.then_some(()).ok_or_else(|| TARGET_FOREIGN.because(why()))
    }

    /// Checks that it is empty or has the backups of a cluster, and notes that cluster.
    pub(crate) async fn claim(&self, cluster: Id) -> Result<(), Problem> {
        let (mut names, path, target) =
            (self.names("").await?, Path::from(CLUSTER_ID), &self.target);
        names.remove("lost+found");
        let mut owner = None;
        if names.is_empty() || names.contains(CLUSTER_ID) {
            owner = match self.root.note_once(&path, cluster).await {
                Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
                noted => Some(noted.map_err(|it| self.failed(it))?),
            };
        }
        // The owner file is the oldest, so a clean-up job removes it first.
        if owner.is_none() && self.may_reclaim(cluster, &names).await? {
            tracing::error!(place = target, "cluster-id was damaged or missing; writing it again");
            let put = self.root.objects().put(&path, cluster.to_string().into()).await;
            owner = put.map(|_| Some(cluster)).map_err(|it| self.failed(it))?;
        }
        if owner != Some(cluster) {
            let why = match owner {
                Some(_) => {
                    "has the backups of another cluster, such as the one that this one was restored from"
                }
                None => "is not empty, and has no backups of this cluster",
            };
            return Err(TARGET_FOREIGN.because(format!("{target} {why}. Name an empty target.")));
        }
        if self.writer.recipients.is_empty() && names.contains(ENCRYPTED) {
            return Err(RECIPIENTS_MISSING.because(format!(
                "{target} has encrypted backups. Set `recipients` in the section [backup] of this node, or name another target."
            )));
        }
        self.writer.cluster.get_or_init(|| cluster);
        Ok(())
    }

    /// Whether the newest backup belongs to this cluster, or the target has only remains of backups, which no restore can use.
    async fn may_reclaim(&self, cluster: Id, names: &BTreeSet<String>) -> Result<bool, Problem> {
        let Some((from, untils)) = chains(&self.newest_chain().await?).pop_last() else {
            let own = [BLOBS, CHUNKS, CLUSTER_ID, ENCRYPTED, ENDS, MANIFESTS, VERIFIED];
            // The folder of a blob store must never pass: retention would empty it.
            let has_rows = names.contains(CHUNKS) || names.contains(ENCRYPTED);
            return Ok(has_rows && names.iter().all(|it| own.contains(&it.as_str())));
        };
        let until = *untils.last().expect("a chain has a manifest");
        let newest = unless_damaged(self.manifest(from, until).await)?;
        Ok(newest.is_some_and(|it| it.cluster_id == Some(cluster)))
    }

    /// Stores a chunk unless a sound copy exists. Returns its hash, and the bytes written.
    pub(crate) async fn put_chunk(&self, chunk: &[u8]) -> Result<(String, u64), Problem> {
        let key = self.writer.naming_key;
        let hash = key.map_or_else(|| blake3::hash(chunk), |it| blake3::keyed_hash(&it, chunk));
        let object = BackupObject::Chunk(hash.to_string());
        let (written, stamp) =
            if let Some((_, stamp)) = unless_damaged(self.get(&object.path()).await)? {
                (0, stamp)
            } else {
                let packed = single(lz4_flex::block::compress_prepend_size(chunk).into());
                let stored = whole(self.writer.recipients.encrypt(packed)).await;
                let stored = stored.map_err(|it| self.failed(it))?;
                (stored.len() as u64, self.put(&object.path(), stored).await?)
            };
        self.note(object, stamp);
        Ok((hash.to_string(), written))
    }

    /// Reuses a stored blob if a sound copy exists. Returns whether one does.
    pub(crate) async fn reuse_blob(&self, name: BlobName) -> Result<bool, Problem> {
        let is_noted = self.writer.noted.with(|it| it.contains_key(&BackupObject::Blob(name)));
        Ok(is_noted || unless_damaged(self.read_back(name).await)?.is_some())
    }

    /// Stores a blob. An error of `bytes` stores nothing.
    pub(crate) async fn put_blob(
        &self,
        name: BlobName,
        size: u64,
        bytes: ByteStream,
    ) -> Result<(), Problem> {
        let bytes = self.writer.recipients.encrypt(bytes);
        let stored = hashed(name, bytes, |hash| Ok(Bytes::copy_from_slice(hash.as_bytes())));
        self.data.write_stored(name, size, stored).await.map_err(|it| self.failed(it))?;
        let verified = self.read_back(name).await;
        if verified.is_err() {
            // Remove it, or the leftover blob could be mistaken for a sound one.
            self.remove(&BackupObject::Blob(name)).await?;
        }
        verified
    }

    /// Adds a sound object to the inventory of the next manifest.
    pub(crate) fn note(&self, object: BackupObject, stamp: ObjectStamp) {
        self.writer.noted.with(|it| it.insert(object, Some(stamp)));
    }

    /// Completes a backup, and returns its objects.
    pub(crate) async fn put_manifest(
        &self,
        manifest: &Manifest,
    ) -> Result<ObjectInventory, Problem> {
        let (mut objects, mut own) = (self.writer.noted.with(take), ObjectInventory::new());
        // An attempt that broke off has left chunks that no restore needs.
        let chunks: BTreeSet<_> = manifest.chunks().collect();
        objects.retain(|it, _| !matches!(it, BackupObject::Chunk(hash) if !chunks.contains(hash)));
        let mut stored = Manifest { recipients: self.recipients(), ..manifest.clone() };
        let Manifest { from, until, .. } = stored;
        let mut rest = objects.iter();
        let mut page = || -> ObjectInventory {
            let entries = rest.by_ref().take(PAGE_OBJECTS_MAX);
            entries.map(|(object, stamp)| (object.clone(), *stamp)).collect()
        };
        stored.inventory = Some(page());
        for number in 1..objects.len().div_ceil(PAGE_OBJECTS_MAX) {
            let object = BackupObject::Page { from, until, number };
            let stamp = self.put(&object.path(), json(&page())).await?;
            own.insert(object, Some(stamp));
        }
        stored.inventory_pages = Some(own.len());
        stored.cluster_id = self.writer.cluster.get().copied();
        let object = BackupObject::Manifest { from, until };
        let stamp = self.put(&object.path(), json(&stored)).await?;
        own.insert(object, Some(stamp));
        objects.extend(own);
        let mut ends = self.ends().await?;
        ends.insert(from, until);
        self.put_ends(ends).await?;
        Ok(objects)
    }

    /// The last written moment of each chain, keyed by the chain's first moment.
    pub(crate) async fn ends(&self) -> Result<BTreeMap<Time, Time>, Problem> {
        let ends = unless_damaged(self.json::<Vec<(Time, Time)>>(&ENDS.into()).await)?;
        Ok(ends.into_iter().flat_map(|(ends, _)| ends).collect())
    }

    pub(crate) async fn put_ends(&self, ends: BTreeMap<Time, Time>) -> Result<(), Problem> {
        self.put(&ENDS.into(), json(&Vec::from_iter(ends))).await.map(drop)
    }

    /// The time of the last scheduled verification.
    pub(crate) async fn verified(&self) -> Result<Option<Time>, Problem> {
        Ok(unless_damaged(self.json(&VERIFIED.into()).await)?.map(|(at, _)| at))
    }

    pub(crate) async fn put_verified(&self, at: Time) -> Result<(), Problem> {
        self.put(&VERIFIED.into(), json(&at)).await.map(drop)
    }

    pub(crate) async fn remove(&self, object: &BackupObject) -> Result<(), Problem> {
        let path = object.path();
        let removed = self.store(&path).objects().delete(&path).await;
        unless_damaged(removed.map_err(|it| self.unreadable(&path, &it.into()))).map(drop)
    }

    async fn read_back(&self, name: BlobName) -> Result<(), Problem> {
        let (stamp, _) = self.verify(&BackupObject::Blob(name)).await?;
        self.note(BackupObject::Blob(name), stamp);
        Ok(())
    }

    async fn put(&self, path: &Path, mut bytes: Vec<u8>) -> Result<ObjectStamp, Problem> {
        bytes.extend(hasher(path).update(&bytes).finalize().as_bytes());
        self.store(path).objects().put(path, bytes.into()).await.map_err(|it| self.failed(it))?;
        Ok(self.get(path).await?.1)
    }
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("texts and numbers")
}
