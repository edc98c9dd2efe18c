//! Cold storage: a second, cheaper store for blobs that were not read for long. Reads find a blob wherever it is.

use std::io;
use std::time::Duration;

use entity::Id;
use object_store::path::Path;
use object_store::{GetOptions, GetResult, ObjectStoreExt};

use crate::store::{BlobName, BlobStore};

/// File in the blob store that names its cold storage, and since when it has one.
const COLD_ID: &str = "cold-store-id";

/// Cold storage, and what goes there.
#[derive(Clone, Debug)]
pub struct Cold {
    /// Where the blobs are.
    pub store: BlobStore,
    /// For how long they were not read.
    pub after: Duration,
}

/// Whether a node has the cold storage that belongs to its blob store.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ColdAgreement {
    /// It has, or there is none.
    Same,
    /// It has another one.
    Other,
    /// It has none.
    Missing,
}

impl BlobStore {
    /// Compares the cold storage of this node with the one that was used first with this store. `draw` draws new ids.
    ///
    /// # Errors
    ///
    /// One of the stores does not work.
    pub async fn agree_on_cold(
        &self,
        draw: &(dyn Fn() -> Id + Send + Sync),
    ) -> io::Result<ColdAgreement> {
        let Some(cold) = self.cold() else {
            let is_known = self.cold_since().await?.is_some();
            return Ok(if is_known { ColdAgreement::Missing } else { ColdAgreement::Same });
        };
        let id = cold.store.identify(draw()).await?;
        // Blobs that move from a place to the same place would be lost.
        if id == self.identify(draw()).await? {
            return Ok(ColdAgreement::Other);
        }
        let known = self.note_once(&Path::from(COLD_ID), id).await?;
        Ok(if known == id { ColdAgreement::Same } else { ColdAgreement::Other })
    }

    /// Since when this store has cold storage, since 1970.
    ///
    /// # Errors
    ///
    /// The store does not answer.
    pub async fn cold_since(&self) -> io::Result<Option<Duration>> {
        match self.store.head(&Path::from(COLD_ID)).await {
            Ok(found) => {
                let seconds = found.last_modified.timestamp().try_into().unwrap_or(0);
                Ok(Some(Duration::from_secs(seconds)))
            }
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Opens a blob, wherever it is. Blobs move to cold storage only, and are there before they leave.
    pub(crate) async fn get(
        &self,
        name: BlobName,
        options: GetOptions,
    ) -> object_store::Result<GetResult> {
        let path = name.path();
        let got = self.store.get_opts(&path, options.clone()).await;
        match (got, self.cold()) {
            (Err(object_store::Error::NotFound { .. }), Some(cold)) => {
                cold.store.store.get_opts(&path, options).await
            }
            (got, _) => got,
        }
    }

    /// Moves a blob to cold storage. After an error, or a crash, it is in this store or in both: move it again.
    ///
    /// # Errors
    ///
    /// One of the stores does not work.
    pub async fn cool(&self, name: BlobName) -> io::Result<()> {
        let Some(cold) = self.cold() else { return Ok(()) };
        self.move_to(name, &cold.store).await
    }

    /// Moves a blob to another store, like [`BlobStore::cool`].
    ///
    /// # Errors
    ///
    /// One of the stores does not work.
    pub async fn move_to(&self, name: BlobName, to: &Self) -> io::Result<()> {
        let path = name.path();
        let size = match self.store.head(&path).await {
            Ok(found) => found.size,
            // It was removed, or moved by another node.
            Err(object_store::Error::NotFound { .. }) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        to.write_stored(name, size, self.read_stored(name, size).await?).await?;
        let copied = to.store.head(&path).await?.size;
        if copied != size {
            let why = format!("{name:?} has {size} bytes, and {copied} of them in {to}");
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, why));
        }
        Ok(self.store.delete(&path).await?)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::future::poll_fn;
    use std::path::PathBuf;
    use std::pin::pin;
    use std::task::Poll;

    use bytes::Bytes;
    use files::objects::api::StoredBlob;
    use futures::TryStreamExt;

    use super::*;
    use crate::copy::PART_BYTES;
    use crate::reader;
    use crate::writer::BlobWriter;

    /// Steps after which every move has ended.
    const STEPS_MAX: usize = 10_000;

    /// Two folders, which are removed with it.
    struct Folders(PathBuf);

    impl Drop for Folders {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).ok();
        }
    }

    fn stores(name: &str) -> (BlobStore, Folders) {
        let folder = std::env::temp_dir().join(format!("roost-cold-{}-{name}", std::process::id()));
        let open = |name| {
            let folder = folder.join(name);
            fs::create_dir_all(&folder).unwrap();
            BlobStore::in_folder(&folder).unwrap()
        };
        let cold = Cold { store: open("cold"), after: Duration::from_hours(24) };
        (open("first").with_cold(cold), Folders(folder))
    }

    /// Content that cannot be compressed.
    fn noise(bytes: usize) -> Bytes {
        let pieces = (0..).flat_map(|it: u64| *blake3::hash(&it.to_le_bytes()).as_bytes());
        pieces.take(bytes).collect()
    }

    async fn write(store: &BlobStore, blob: u128, content: &Bytes) -> StoredBlob {
        let name = BlobName { owner: Id(1), blob: Id(blob) };
        let mut writer = BlobWriter::new(store.clone(), name);
        writer.write(content.clone()).await.unwrap();
        writer.finish().await.unwrap()
    }

    async fn read(store: &BlobStore, stored: StoredBlob) -> Vec<u8> {
        let bytes = reader::read(store.clone(), Id(1), stored.blob, 0..stored.blob.size);
        bytes.try_collect::<Vec<_>>().await.unwrap().concat()
    }

    async fn count(store: &BlobStore) -> usize {
        store.list(Duration::ZERO).try_collect::<Vec<_>>().await.unwrap().len()
    }

    /// Cancels `work` after `steps` steps, as a crash would. Returns whether it finished before.
    async fn is_done_in(steps: usize, work: impl Future<Output = io::Result<()>>) -> bool {
        let (mut work, mut left) = (pin!(work), steps);
        let step = poll_fn(|cx| {
            if left == 0 {
                return Poll::Ready(false);
            }
            left -= 1;
            work.as_mut().poll(cx).map(|it| it.is_ok())
        });
        step.await
    }

    #[tokio::test]
    async fn a_crash_while_a_blob_moves_loses_nothing() {
        let (store, _folders) = stores("crash");
        let contents = [noise(20_000), noise(2 * PART_BYTES + 5), vec![7; 3 << 20].into()];
        for (blob, content) in (1..).zip(&contents) {
            let stored = write(&store, blob, content).await;
            let name = BlobName { owner: Id(1), blob: Id(blob) };
            let mut steps = 0;
            while !is_done_in(steps, store.cool(name)).await {
                steps += 1;
                assert!(steps < STEPS_MAX, "the move does not end");
                assert!(read(&store, stored).await == *content, "lost after {steps} steps");
            }
            assert!(read(&store, stored).await == *content, "lost when it had moved");
            let cold = &store.cold().unwrap().store;
            assert_eq!(
                (count(&store).await, count(cold).await),
                (0, usize::try_from(blob).unwrap())
            );
        }
        let names = (1..=3).map(|blob| BlobName { owner: Id(1), blob: Id(blob) });
        store.remove(names.collect()).await.unwrap();
        assert_eq!(count(&store.cold().unwrap().store).await, 0, "removed from both places");
    }

    #[tokio::test]
    async fn nodes_need_the_same_cold_storage() {
        let (store, _folders) = stores("agree");
        let (other, _others) = stores("agree-other");
        let alone = || BlobStore::new(store.store.clone(), "alone");
        let drawn = std::sync::atomic::AtomicU64::new(0);
        let draw = || Id(u128::from(drawn.fetch_add(1, std::sync::atomic::Ordering::Relaxed)) + 1);
        let cold = |of: &BlobStore| {
            alone().with_cold(Cold { store: of.clone(), ..*store.cold().unwrap() })
        };
        let cases = [
            (alone(), ColdAgreement::Same),
            (cold(&store), ColdAgreement::Other),
            (alone(), ColdAgreement::Same),
            (store.clone(), ColdAgreement::Same),
            (store.clone(), ColdAgreement::Same),
            (alone(), ColdAgreement::Missing),
            (cold(&other), ColdAgreement::Other),
        ];
        for (number, (node, expected)) in cases.iter().enumerate() {
            assert_eq!(node.agree_on_cold(&draw).await.unwrap(), *expected, "case {number}");
        }
    }
}
