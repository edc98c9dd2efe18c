//! Copies of blobs between stores: their bytes as they are stored, compressed or not.

use std::io;
use std::sync::Arc;

use entity::Problem;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{GetOptions, ObjectStoreExt, PutPayload, WriteMultipart};

use crate::reader;
use crate::store::{BlobName, BlobStore, ByteStream};

/// Bytes of one part in transfer. A shorter blob is stored in one request.
pub const PART_BYTES: usize = 8 << 20;

/// Parts in flight at once.
const PARTS_AHEAD: usize = 2;

/// The blobs of a cluster, as backups copy them. The part that stores blobs provides it.
#[derive(Clone)]
pub struct BlobSource {
    pub store: BlobStore,
    /// Checks whether a row still refers to a blob.
    pub is_referenced: Arc<BlobReferenceCheck>,
}

type BlobReferenceCheck =
    dyn Fn(BlobName) -> BoxFuture<'static, Result<bool, Problem>> + Send + Sync;

impl BlobStore {
    /// How many bytes a blob takes, here or in cold storage.
    pub async fn size(&self, name: BlobName) -> io::Result<u64> {
        Ok(self.get(name, GetOptions { head: true, ..GetOptions::default() }).await?.meta.size)
    }

    /// Reads the first `size` bytes of a blob.
    pub async fn read_stored(&self, name: BlobName, size: u64) -> io::Result<ByteStream> {
        if size == 0 {
            Ok(stream::empty().boxed())
        } else {
            reader::stored(self, name, 0..size).await
        }
    }

    /// Writes a blob of about `size` bytes.
    ///
    /// # Errors
    ///
    /// The store does not work, or `bytes` fail; nothing is stored then.
    pub async fn write_stored(
        &self,
        name: BlobName,
        size: u64,
        mut bytes: ByteStream,
    ) -> io::Result<()> {
        if size <= PART_BYTES as u64 {
            let pieces: Vec<_> = bytes.try_collect().await?;
            self.store.put(&name.path(), PutPayload::from_iter(pieces)).await?;
            return Ok(());
        }
        let upload = self.store.put_multipart(&name.path()).await?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
        let writing = async {
            while let Some(piece) = bytes.try_next().await? {
                upload.wait_for_capacity(PARTS_AHEAD).await?;
                upload.put(piece);
            }
            io::Result::Ok(())
        };
        if let Err(error) = writing.await {
            upload.abort().await?;
            return Err(error);
        }
        upload.finish().await?;
        Ok(())
    }
}
