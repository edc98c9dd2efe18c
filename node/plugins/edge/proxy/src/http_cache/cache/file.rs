//! Files of large bodies. A file is deleted when the last client has read it and the cache has dropped it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use tokio::task::spawn_blocking;

/// Bytes that are read at once.
const READ_BYTES: u64 = 256 << 10;

/// A file that belongs to the cache.
#[derive(Debug)]
pub(crate) struct CacheFile(PathBuf);

/// A file that is open.
pub(crate) type OpenFile = Arc<File>;

/// Makes an empty folder. What an earlier process has left there is deleted: its index is gone.
pub(crate) fn clear(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    fs::create_dir_all(folder)
}

impl CacheFile {
    /// Makes a file, and opens it for writing.
    pub(crate) async fn create(path: PathBuf) -> io::Result<(Arc<Self>, OpenFile)> {
        blocking(move || {
            let file = File::create_new(&path)?;
            Ok((Arc::new(Self(path)), Arc::new(file)))
        })
        .await
    }

    pub(crate) async fn open(self: Arc<Self>) -> io::Result<OpenFile> {
        blocking(move || File::open(&self.0).map(Arc::new)).await
    }
}

impl Drop for CacheFile {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.0) {
            tracing::warn!(file = %self.0.display(), %error, "cannot delete a file of the edge cache");
        }
    }
}

/// Writes bytes at a place.
pub(crate) async fn write(file: &OpenFile, at: u64, bytes: Bytes) -> io::Result<()> {
    let file = Arc::clone(file);
    blocking(move || file.write_all_at(&bytes, at)).await
}

/// Reads some of the bytes from `at` up to `end`, which have been written.
pub(crate) async fn read(file: &OpenFile, at: u64, end: u64) -> io::Result<Bytes> {
    let file = Arc::clone(file);
    blocking(move || {
        let length = usize::try_from((end - at).min(READ_BYTES)).expect("a few");
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, at)?;
        Ok(bytes.into())
    })
    .await
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error)))
}
