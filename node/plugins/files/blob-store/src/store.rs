//! Blob store: immutable bytes under the ids of an account and a blob.

use std::collections::BTreeSet;
use std::path::Path as FolderPath;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use entity::Id;
use futures::stream::{BoxStream, StreamExt, TryStreamExt};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{
    GetOptions, GetRange, GetResult, ObjectStore, ObjectStoreExt, PutMode, PutPayload,
};
use tokio::sync::watch;

/// Bytes as they come.
pub type ByteStream = BoxStream<'static, io::Result<Bytes>>;

/// Requests to the store that run at once when many blobs are removed.
const REMOVALS_MAX: usize = 16;

/// Most blobs that are remembered as [missed](BlobStore::missed).
const MISSED_MAX: usize = 100;

/// The path prefix of all blobs.
const ROOT: &str = "blobs";

/// Bytes under generated names. Clones share state.
#[derive(Clone)]
pub struct BlobStore {
    pub(crate) store: Arc<dyn ObjectStore>,
    cold: Option<Arc<ColdStorage>>,
    what: Arc<str>,
    missed: watch::Sender<BTreeSet<BlobName>>,
}

/// Cold storage, and its threshold.
#[derive(Clone, Debug)]
pub struct ColdStorage {
    pub store: BlobStore,
    /// Blobs that were not read for this long move to cold storage.
    pub after: Duration,
}

/// Says why this node is not ready as far as blobs are concerned. The part that stores blobs provides it.
#[derive(Clone, Default)]
pub struct BlobReadiness(Option<Arc<dyn Fn() -> Option<String> + Send + Sync>>);

impl BlobReadiness {
    /// Wraps a callback, which must not block.
    pub fn new(shortage: impl Fn() -> Option<String> + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(shortage)))
    }

    /// Why blobs could be lost with another node's disk, while this one has replaced its own.
    pub fn shortage(&self) -> Option<String> {
        self.0.as_ref()?()
    }
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct BlobName {
    /// The account that it belongs to.
    pub owner: Id,
    /// Its id within the account.
    pub blob: Id,
}

/// An existing blob.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FoundBlob {
    pub name: BlobName,
    /// How many bytes it takes.
    pub bytes: u64,
    /// How long ago it was written.
    pub age: Duration,
}

impl BlobName {
    /// Its path in a store.
    pub fn path(self) -> Path {
        Path::from_iter([ROOT, &self.owner.to_string(), &self.blob.to_string()])
    }

    /// The blob that a path names.
    pub fn of(path: &Path) -> Option<Self> {
        let mut parts = path.as_ref().strip_prefix(ROOT)?.split('/').skip(1);
        let (owner, blob) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        parts.next().is_none().then_some(Self { owner, blob })
    }
}

impl fmt::Debug for BlobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BlobStore").field(&self.what).finish()
    }
}

impl fmt::Display for BlobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl BlobStore {
    /// A store in a folder that exists. Writes are synced before they return.
    pub fn in_folder(folder: &FolderPath) -> io::Result<Self> {
        let store = LocalFileSystem::new_with_prefix(folder)?.with_fsync(true);
        Ok(Self::new(Arc::new(store), &folder.display().to_string()))
    }

    /// `what` names the store in messages.
    pub fn new(store: Arc<dyn ObjectStore>, what: &str) -> Self {
        Self { store, cold: None, what: what.into(), missed: watch::Sender::default() }
    }

    #[must_use]
    pub fn with_cold(self, cold: ColdStorage) -> Self {
        Self { cold: Some(Arc::new(cold)), ..self }
    }

    /// The store in one of its folders, without cold storage.
    #[must_use]
    pub fn below(&self, folder: &str) -> Self {
        Self::new(Arc::new(PrefixStore::new(Arc::clone(&self.store), folder)), &self.what)
    }

    /// All of the store, for what is kept beside the blobs.
    pub fn objects(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }

    pub fn cold(&self) -> Option<&ColdStorage> {
        self.cold.as_deref()
    }

    /// Names this store: the same for all nodes that use it. The first caller chooses the id.
    pub async fn identify(&self, drawn: Id) -> io::Result<Id> {
        self.note_once(&Path::from("store-id"), drawn).await
    }

    /// Notes an id in a file, and returns the one that was noted first.
    pub async fn note_once(&self, path: &Path, id: Id) -> io::Result<Id> {
        // Read first: some S3 services ignore the condition of a write, and would replace what is there.
        let found = match self.store.get(path).await {
            Err(object_store::Error::NotFound { .. }) => {
                let (payload, options) = (PutPayload::from(id.to_string()), PutMode::Create.into());
                match self.store.put_opts(path, payload, options).await {
                    Ok(_) | Err(object_store::Error::AlreadyExists { .. }) => {}
                    Err(error) => return Err(error.into()),
                }
                self.store.get(path).await
            }
            found => found,
        };
        let text = found?.bytes().await?;
        let id = std::str::from_utf8(&text).ok().and_then(|it| it.trim().parse().ok());
        id.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, format!("{path} is no id")))
    }

    /// Opens a blob, wherever it is. Blobs move to cold storage only, and are there before they leave.
    pub(crate) async fn get(
        &self,
        name: BlobName,
        options: GetOptions,
    ) -> object_store::Result<GetResult> {
        let path = name.path();
        let got = self.store.get_opts(&path, options.clone()).await;
        let got = match (got, self.cold()) {
            (Err(object_store::Error::NotFound { .. }), Some(cold)) => {
                cold.store.store.get_opts(&path, options).await
            }
            (got, _) => got,
        };
        if matches!(got, Err(object_store::Error::NotFound { .. })) {
            self.missed.send_if_modified(|it| it.len() < MISSED_MAX && it.insert(name));
        }
        got
    }

    /// Reads a few bytes.
    pub async fn read(&self, name: BlobName, range: GetRange) -> io::Result<Bytes> {
        let options = GetOptions { range: Some(range), ..GetOptions::default() };
        Ok(self.get(name, options).await?.bytes().await?)
    }

    /// Some of the blobs that reads have not found. They are lost, unless they were deleted.
    pub fn missed(&self) -> BTreeSet<BlobName> {
        self.missed.borrow().clone()
    }

    /// Removes a blob from the list of missed blobs.
    pub fn forget_missed(&self, name: BlobName) {
        self.missed.send_if_modified(|it| it.remove(&name));
    }

    /// Removes blobs, from cold storage too. Those that are not there are removed already.
    ///
    /// # Errors
    ///
    /// Some may be left.
    pub async fn remove(&self, names: Vec<BlobName>) -> io::Result<()> {
        if let Some(cold) = self.cold() {
            cold.store.remove_here(names.clone()).await?;
        }
        self.remove_here(names).await
    }

    async fn remove_here(&self, names: Vec<BlobName>) -> io::Result<()> {
        let removals = futures::stream::iter(names).map(|name| async move {
            match self.store.delete(&name.path()).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                Err(error) => Err(io::Error::from(error)),
            }
        });
        removals.buffer_unordered(REMOVALS_MAX).try_collect().await
    }

    /// All blobs, in the order of the store, without those in cold storage. `now` is what time it is, since 1970.
    pub fn list(&self, now: Duration) -> BoxStream<'static, io::Result<FoundBlob>> {
        let listed = self.store.list(Some(&Path::from(ROOT)));
        let found = move |meta: object_store::ObjectMeta| {
            let written =
                u64::try_from(meta.last_modified.timestamp()).map_or(now, Duration::from_secs);
            let name = BlobName::of(&meta.location)?;
            Some(FoundBlob { name, bytes: meta.size, age: now.saturating_sub(written) })
        };
        let found = listed
            .map_err(io::Error::from)
            .try_filter_map(move |meta| std::future::ready(Ok(found(meta))));
        found.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_read_notes_the_blob_that_it_misses() {
        let store = BlobStore::new(Arc::new(object_store::memory::InMemory::new()), "memory");
        let [there, absent] = [1, 2].map(|it| BlobName { owner: Id(7), blob: Id(it) });
        store.objects().put(&there.path(), "bytes".into()).await.unwrap();
        store.size(there).await.unwrap();
        store.clone().size(absent).await.unwrap_err();
        assert_eq!(store.missed(), [absent].into());
        store.forget_missed(absent);
        assert!(store.missed().is_empty());
    }

    #[test]
    fn names_come_back_from_their_paths() {
        let name = BlobName { owner: Id(7), blob: Id(u128::MAX) };
        assert_eq!(BlobName::of(&name.path()), Some(name));
        for path in ["blobs", "blobs/x/y", "other/7/7", "blobs/7"] {
            assert_eq!(BlobName::of(&Path::from(path)), None, "{path}");
        }
    }
}
