//! Copies of blobs for a recovery: on the disks of the stopped nodes, in the shared store, or in cold storage.

use std::fmt::Display;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use blob_store::replication::read_copy;
use blob_store::{BlobName, BlobStore, ByteStream};
use boot::stopped::UNREADABLE;
use config::Config;
use entity::Problem;
use futures::{StreamExt, TryStreamExt, stream};
use runtime::disk::BLOB_COPIES_FOLDER;
use rustix::io::Errno;
use tasks::Shared;

use super::sources::RecoverySources;
use crate::archive::Archive;

/// Blobs that are looked for or copied at once. Small ones mostly wait for an fsync.
pub(super) const COPIES_AT_ONCE: usize = 16;

/// All places that may have a blob.
pub(super) struct RecoveryBlobSources(Vec<BlobHolder>);

enum BlobHolder {
    /// The copies of a node.
    Node(PathBuf),
    Store(BlobStore),
}

impl RecoveryBlobSources {
    pub(super) fn open(sources: &RecoverySources, config: &Config) -> Result<Self, Problem> {
        let mut holders = Vec::new();
        for folder in
            sources.folders.iter().map(|it| it.path.join("blobs")).filter(|it| it.is_dir())
        {
            let failed = |error| unread(format!("{}: {error}", folder.display()));
            for entry in fs::read_dir(&folder).map_err(failed)? {
                let entry = entry.map_err(failed)?;
                if entry.file_name().to_string_lossy().starts_with(BLOB_COPIES_FOLDER) {
                    holders.push(BlobHolder::Node(entry.path()));
                }
            }
            // Older data folders keep their blobs in this folder.
            holders.push(BlobHolder::Store(BlobStore::in_folder(&folder).map_err(failed)?));
        }
        let settings = blob_store::BlobSettings::read(config).map_err(unread)?;
        for place in [settings.place, settings.cold].iter().filter(|it| it.is_set()) {
            // Checked first, because opening the store would create the folder.
            if !place.place.starts_with("s3://") && !Path::new(&place.place).is_dir() {
                return Err(unread(format!("there is no folder {}", place.place)));
            }
            holders.push(BlobHolder::Store(place.open(Path::new("")).map_err(unread)?));
        }
        Ok(Self(holders))
    }

    /// The size of a blob, if there is a copy.
    pub(super) async fn size(&self, name: BlobName) -> Result<Option<u64>, Problem> {
        for holder in &self.0 {
            if let Some(size) = unless_lost(name, holder.size(name).await)? {
                return Ok(Some(size));
            }
        }
        Ok(None)
    }

    /// Puts the first sound copy of a blob into an archive. Returns whether there is one.
    pub(super) async fn copy(&self, name: BlobName, archive: &Archive) -> Result<bool, Problem> {
        if archive.reuse_blob(name).await? {
            return Ok(true);
        }
        for holder in &self.0 {
            let Some((size, bytes)) = unless_lost(name, holder.read(name).await)? else { continue };
            let failure = Arc::new(Shared::new(None));
            let noted = Arc::clone(&failure);
            let bytes = bytes
                .map_err(move |error| noted.with(|it| io::Error::from(it.insert(error).kind())));
            let put = archive.put_blob(name, size, bytes.boxed()).await;
            if unless_lost(name, failure.with(Option::take).map_or(Ok(()), Err))?.is_some() {
                return put.map(|()| true);
            }
        }
        Ok(false)
    }
}

impl BlobHolder {
    async fn size(&self, name: BlobName) -> io::Result<u64> {
        match self {
            Self::Node(folder) => Ok(read_copy(folder, &name.path())?.0),
            Self::Store(store) => store.size(name).await,
        }
    }

    async fn read(&self, name: BlobName) -> io::Result<(u64, ByteStream)> {
        let size = self.size(name).await?;
        match self {
            Self::Node(folder) => {
                Ok((size, stream::iter(read_copy(folder, &name.path())?.1).boxed()))
            }
            Self::Store(store) => Ok((size, store.read_stored(name, size).await?)),
        }
    }
}

/// None for a copy that is missing or damaged. A store that does not answer has lost nothing, so that is an error.
fn unless_lost<T>(name: BlobName, read: io::Result<T>) -> Result<Option<T>, Problem> {
    match read {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => Ok(None),
        Err(error) if [ErrorKind::NotFound, ErrorKind::InvalidData].contains(&error.kind()) => {
            Ok(None)
        }
        read => read.map(Some).map_err(|error| unread(format!("{}: {error}", name.path()))),
    }
}

fn unread(why: impl Display) -> Problem {
    UNREADABLE.because(format!("The blobs cannot be read: {why}."))
}
