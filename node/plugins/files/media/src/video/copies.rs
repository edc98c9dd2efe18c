//! Copies of uploaded files on the disk of this node: `media-worker` seeks in them. All tasks of a video share one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::{fs, io};

use blobs::ByteStream;
use files::videos::api::VideoId;
use futures::StreamExt;
use tasks::Shared;
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};

use crate::video::failure::AttemptError;

/// Most disk space of all copies on a node, in MiB: ten of the largest files. Tasks of other videos
/// wait.
const ROOM_MIB: u32 = 10_000;

/// The copies of a node.
pub(crate) struct SourceCache {
    folder: PathBuf,
    /// Disk space that is kept free, in bytes.
    free_bytes_min: u64,
    /// A permit for each MiB.
    room: Arc<Semaphore>,
    /// Number of copies made so far, which makes file names unique.
    made: AtomicU64,
    used: Shared<BTreeMap<VideoId, Weak<LocalCopy>>>,
}

/// A local copy of a file, removed when its last user is done.
#[derive(Debug)]
pub(crate) struct LocalCopy {
    path: PathBuf,
    /// The copy's share of the disk budget, set once it is complete.
    whole: OnceCell<OwnedSemaphorePermit>,
}

pub(crate) struct UploadedSource {
    pub(crate) size: u64,
    pub(crate) bytes: ByteStream,
}

impl SourceCache {
    /// Opens a folder for copies, and removes what an earlier process has left there.
    pub(crate) fn open(folder: PathBuf, free_bytes_min: u64) -> io::Result<Self> {
        match fs::remove_dir_all(&folder) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => fs::create_dir_all(&folder)?,
        }
        let room = Arc::new(Semaphore::new(ROOM_MIB as usize));
        let (made, used) = (AtomicU64::new(0), Shared::default());
        Ok(Self { folder, free_bytes_min, room, made, used })
    }

    /// A copy of a video's file: that of another task, or a new one of `source`.
    pub(crate) async fn copy(
        &self,
        video: VideoId,
        source: impl Future<Output = Result<UploadedSource, AttemptError>>,
    ) -> Result<Arc<LocalCopy>, AttemptError> {
        let copy = self.used.with(|used| {
            used.retain(|_, it| it.strong_count() > 0);
            let known = used.get(&video).and_then(Weak::upgrade);
            known.unwrap_or_else(|| {
                // An earlier copy of the same video may be about to be removed.
                let number = self.made.fetch_add(1, Ordering::Relaxed);
                let path = self.folder.join(number.to_string());
                let copy = Arc::new(LocalCopy { path, whole: OnceCell::new() });
                used.insert(video, Arc::downgrade(&copy));
                copy
            })
        });
        // If the copying task is cancelled, the next waiting task restarts the copy.
        copy.whole
            .get_or_try_init(|| async { self.write(source.await?, &copy.path).await })
            .await?;
        Ok(copy)
    }

    async fn write(
        &self,
        UploadedSource { size, mut bytes }: UploadedSource,
        to: &Path,
    ) -> Result<OwnedSemaphorePermit, AttemptError> {
        let mib = u32::try_from(size >> 20).unwrap_or(u32::MAX).saturating_add(1).min(ROOM_MIB);
        let room = Arc::clone(&self.room).acquire_many_owned(mib).await;
        let room = room.expect("it is never closed");
        self.check_disk(size)?;
        let copied = async {
            let mut file = File::create(to).await?;
            while let Some(piece) = bytes.next().await {
                file.write_all(&piece?).await?;
            }
            file.flush().await
        };
        copied.await.map_err(AttemptError::Copy)?;
        Ok(room)
    }

    fn check_disk(&self, bytes: u64) -> Result<(), AttemptError> {
        let disk = rustix::fs::statvfs(&self.folder).map_err(|it| AttemptError::Copy(it.into()))?;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        match self.free_bytes_min.saturating_add(bytes).saturating_sub(free) {
            0 => Ok(()),
            missing => Err(AttemptError::DiskFull(missing)),
        }
    }
}

impl LocalCopy {
    /// Opens the copy for reading. Each process gets its own file offset.
    pub(crate) fn read(&self) -> Result<fs::File, AttemptError> {
        fs::File::open(&self.path).map_err(AttemptError::Copy)
    }
}

impl Drop for LocalCopy {
    fn drop(&mut self) {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let path = self.path.display();
                tracing::warn!(%error, %path, "removing the copy of a video failed");
            }
            Ok(()) | Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{Ready, ready};
    use std::io::Read;

    use entity::Id;
    use files::media::api::FileId;
    use futures::{FutureExt, stream};

    use super::*;

    const CLIP: VideoId = VideoId(FileId(Id(1)));
    const FILM: VideoId = VideoId(FileId(Id(2)));

    fn folder(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("roost-copies-{}-{name}", std::process::id()))
    }

    fn source(text: &'static str) -> Ready<Result<UploadedSource, AttemptError>> {
        let bytes = stream::iter([Ok(text.into())]).boxed();
        ready(Ok(UploadedSource { size: text.len() as u64, bytes }))
    }

    fn nothing() -> Ready<Result<UploadedSource, AttemptError>> {
        ready(Err(AttemptError::NoFile))
    }

    fn text(copy: &LocalCopy) -> String {
        let mut text = String::new();
        copy.read().unwrap().read_to_string(&mut text).unwrap();
        text
    }

    #[tokio::test]
    async fn tasks_of_a_video_share_a_copy_until_the_last_has_ended() {
        let folder = folder("shared");
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("left"), "by an earlier process").unwrap();
        let copies = SourceCache::open(folder.clone(), 0).unwrap();
        let files = || fs::read_dir(&folder).unwrap().count();
        assert_eq!(files(), 0);

        assert!(copies.copy(CLIP, nothing()).await.is_err());
        let first = copies.copy(CLIP, source("a clip")).await.unwrap();
        let second = copies.copy(CLIP, nothing()).await.unwrap();
        let other = copies.copy(FILM, source("a film")).await.unwrap();
        assert_eq!([text(&first), text(&second), text(&other)], ["a clip", "a clip", "a film"]);
        drop(first);
        assert_eq!((text(&second), files()), ("a clip".to_owned(), 2));
        drop((second, other));
        assert_eq!(files(), 0);
        fs::remove_dir(folder).unwrap();
    }

    #[tokio::test]
    async fn copies_keep_within_their_room() {
        let folder = folder("room");
        let mut copies = SourceCache::open(folder.clone(), 0).unwrap();
        copies.room = Arc::new(Semaphore::new(1));
        let first = copies.copy(CLIP, source("a clip")).await.unwrap();
        let mut second = Box::pin(copies.copy(FILM, source("a film")));
        assert!(second.as_mut().now_or_never().is_none());
        drop(first);
        assert_eq!(text(&second.await.unwrap()), "a film");

        let copies = SourceCache::open(folder.clone(), u64::MAX).unwrap();
        let full = copies.copy(CLIP, source("a clip")).await;
        assert!(matches!(full, Err(AttemptError::DiskFull(1..))), "{full:?}");
        fs::remove_dir(folder).unwrap();
    }
}
