//! Cold storage: a second, cheaper store for blobs that were not read for long. Reads find a blob wherever it is.

use std::io;
use std::time::Duration;

use entity::Id;
use object_store::ObjectStoreExt;
use object_store::path::Path;

use crate::store::{BlobName, BlobStore};

/// File in the blob store that names its cold storage, and since when it has one.
const COLD_ID: &str = "cold-store-id";

/// Whether a node has the cold storage that belongs to its blob store.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ColdAgreement {
    /// The node has the same cold storage, or the store has none.
    Same,
    /// The node has another cold storage.
    Other,
    /// The node has no cold storage.
    Missing,
}

impl BlobStore {
    /// Compares the cold storage of this node with the one that was used first with this store. `draw` draws new ids.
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

    /// Moves a blob to cold storage. After an error, or a crash, it is in this store or in both: move it again.
    pub async fn cool(&self, name: BlobName) -> io::Result<()> {
        let Some(cold) = self.cold() else { return Ok(()) };
        self.move_to(name, &cold.store).await
    }

    /// Moves a blob to another store, like [`BlobStore::cool`].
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
