//! Writes to an archive.
//!
//! Each object is read back. A manifest is written after all that it names, so a backup that breaks off leaves only
//! objects that the next one uses. Nothing but retention has to delete: a damaged object is overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::take;
use std::sync::{Arc, OnceLock};

use blob_store::{BlobName, ByteStream};
use boot::secret::Secret;
use bytes::Bytes;
use entity::{Id, Problem, Time};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use serde::Serialize;
use tasks::Shared;

use super::{Archive, hashed, hasher, single, unless_damaged, whole};
use crate::encryption::Recipients;
use crate::manifest::{
    BLOBS, CHUNKS, ENCRYPTED, Inventory, MANIFESTS, Manifest, Object, Stamp, chains,
};
use crate::problems::{RECIPIENTS_MISSING, TARGET_FOREIGN};

const CLUSTER_ID: &str = "cluster-id";
const ENDS: &str = "ends";
const VERIFIED: &str = "verified";

/// Most objects on a page of an inventory, which then has about 0.8 MB.
const PAGE_OBJECTS_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct ArchiveWriter {
    recipients: Recipients,
    /// Keys the hashes that name encrypted chunks. A plain hash would confirm a guess at their content.
    naming_key: Option<[u8; blake3::KEY_LEN]>,
    cluster: OnceLock<Id>,
    /// The objects of the next manifest.
    noted: Shared<Inventory>,
}

impl Archive {
    /// Has chunks and blobs encrypted, if there are recipients.
    pub(crate) fn encrypting(self, recipients: &Recipients, secret: &Secret) -> Self {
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
        // This file is the oldest, so a clean-up job removes it first.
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

    /// Whether its newest backup is of a cluster, or it has only the remains of backups, which no restore can use.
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

    /// Stores a chunk unless a sound copy is there. Returns its hash, and the bytes written.
    pub(crate) async fn put_chunk(&self, chunk: &[u8]) -> Result<(String, u64), Problem> {
        let key = self.writer.naming_key;
        let hash = key.map_or_else(|| blake3::hash(chunk), |it| blake3::keyed_hash(&it, chunk));
        let object = Object::Chunk(hash.to_string());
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

    /// Takes over a blob if a sound copy is there, and returns whether it is.
    pub(crate) async fn reuse_blob(&self, name: BlobName) -> Result<bool, Problem> {
        let is_noted = self.writer.noted.with(|it| it.contains_key(&Object::Blob(name)));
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
            // A blob that is there may be taken for sound.
            self.remove(&Object::Blob(name)).await?;
        }
        verified
    }

    /// Adds a sound object to the inventory of the next manifest.
    pub(crate) fn note(&self, object: Object, stamp: Stamp) {
        self.writer.noted.with(|it| it.insert(object, Some(stamp)));
    }

    /// Completes a backup, and returns its objects.
    pub(crate) async fn put_manifest(&self, manifest: &Manifest) -> Result<Inventory, Problem> {
        let (mut objects, mut own) = (self.writer.noted.with(take), Inventory::new());
        // An attempt that broke off has left chunks that no restore needs.
        let chunks: BTreeSet<_> = manifest.chunks().collect();
        objects.retain(|it, _| !matches!(it, Object::Chunk(hash) if !chunks.contains(hash)));
        let mut stored = Manifest { recipients: self.recipients(), ..manifest.clone() };
        let Manifest { from, until, .. } = stored;
        let mut rest = objects.iter();
        let mut page = || -> Inventory {
            let entries = rest.by_ref().take(PAGE_OBJECTS_MAX);
            entries.map(|(object, stamp)| (object.clone(), *stamp)).collect()
        };
        stored.inventory = Some(page());
        for number in 1..objects.len().div_ceil(PAGE_OBJECTS_MAX) {
            let object = Object::Page { from, until, number };
            let stamp = self.put(&object.path(), json(&page())).await?;
            own.insert(object, Some(stamp));
        }
        stored.inventory_pages = Some(own.len());
        stored.cluster_id = self.writer.cluster.get().copied();
        let object = Object::Manifest { from, until };
        let stamp = self.put(&object.path(), json(&stored)).await?;
        own.insert(object, Some(stamp));
        objects.extend(own);
        let mut ends = self.ends().await?;
        ends.insert(from, until);
        self.put_ends(ends).await?;
        Ok(objects)
    }

    /// The last moment that was written of each chain, by its first one.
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

    pub(crate) async fn remove(&self, object: &Object) -> Result<(), Problem> {
        let path = object.path();
        let removed = self.store(&path).objects().delete(&path).await;
        unless_damaged(removed.map_err(|it| self.unreadable(&path, &it.into()))).map(drop)
    }

    async fn read_back(&self, name: BlobName) -> Result<(), Problem> {
        let (stamp, _) = self.verify(&Object::Blob(name)).await?;
        self.note(Object::Blob(name), stamp);
        Ok(())
    }

    pub(super) async fn put(&self, path: &Path, mut bytes: Vec<u8>) -> Result<Stamp, Problem> {
        bytes.extend(hasher(path).update(&bytes).finalize().as_bytes());
        self.store(path).objects().put(path, bytes.into()).await.map_err(|it| self.failed(it))?;
        Ok(self.get(path).await?.1)
    }
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("texts and numbers")
}
