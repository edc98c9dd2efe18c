//! Memory limit for the buffers of all uploads. An upload that finds no free buffers is spooled to disk and stored from
//! there, so none waits for another client.

use std::io;
use std::path::PathBuf;

use bytes::Bytes;
use entity::{Id, Problem};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use runtime::disk::Disk;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;

use crate::client::failed;
use crate::writer::BUFFERED_BYTES_MAX;

/// Size below which an upload needs no permit, and of one read or write of a spool, in bytes.
const SMALL_BYTES: usize = 256 << 10;

/// The content of an upload.
pub(crate) type Pieces<'a> = BoxStream<'a, Result<Bytes, Problem>>;

/// The share of all uploads of a node. A permit stands for the buffers of one writer.
pub(crate) struct UploadMemory {
    /// Held at the pace of a client, so it is never waited for.
    direct: Semaphore,
    /// Held only by uploads that have arrived whole.
    spooled: Semaphore,
    folder: PathBuf,
}

impl UploadMemory {
    pub(crate) fn new(mib: u32, folder: PathBuf) -> Self {
        let writers = (((mib as usize) << 20) / BUFFERED_BYTES_MAX).max(1);
        let [direct, spooled] = [writers / 2, writers.div_ceil(2)].map(Semaphore::new);
        Self { direct, spooled, folder }
    }

    /// Returns the same content once a writer may buffer it. Keep the permit until that writer has ended.
    pub(crate) async fn admit<'a>(
        &self,
        id: Id,
        mut body: Pieces<'a>,
        disk: &Disk,
    ) -> Result<(Pieces<'a>, Option<SemaphorePermit<'_>>), Problem> {
        let (mut head, mut bytes) = (Vec::new(), 0);
        while bytes < SMALL_BYTES {
            let Some(piece) = body.try_next().await? else {
                return Ok((stream::iter(head).boxed(), None));
            };
            bytes += piece.len();
            head.push(Ok::<_, Problem>(piece));
        }
        let mut body = stream::iter(head).chain(body).boxed();
        if let Ok(permit) = self.direct.try_acquire() {
            return Ok((body, Some(permit)));
        }

        let path = self.folder.join(format!("upload-{id}"));
        let mut spool = create_unlinked(path).await.map_err(|it| failed(&it))?;
        while let Some(piece) = body.try_next().await? {
            append(&mut spool, &piece, disk).await.map_err(|it| failed(&it))?;
        }
        spool.rewind().await.map_err(|it| failed(&it))?;
        let permit = self.spooled.acquire().await.expect("the semaphore is never closed");
        Ok((stream::try_unfold(spool, read_piece).boxed(), Some(permit)))
    }
}

/// Creates and unlinks in one step, so that a cancelled upload leaves no file.
async fn create_unlinked(path: PathBuf) -> io::Result<File> {
    let create = move || -> io::Result<std::fs::File> {
        let file = std::fs::File::create_new(&path)?;
        std::fs::remove_file(&path)?;
        Ok(file)
    };
    let mut file = File::from_std(spawn_blocking(create).await??);
    file.set_max_buf_size(SMALL_BYTES);
    Ok(file)
}

async fn append(spool: &mut File, piece: &[u8], disk: &Disk) -> io::Result<()> {
    if disk.is_full() {
        return Err(io::ErrorKind::StorageFull.into());
    }
    spool.write_all(piece).await?;
    // Only a flush reports that the write has failed.
    spool.flush().await
}

async fn read_piece(mut spool: File) -> Result<Option<(Bytes, File)>, Problem> {
    let mut piece = Vec::<u8>::with_capacity(SMALL_BYTES);
    let bytes = spool.read_buf(&mut piece).await.map_err(|it| failed(&it))?;
    Ok((bytes > 0).then_some((Bytes::from(piece), spool)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt;
    use futures::future::join_all;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn stalled_uploads_delay_no_other() {
        let (memory, disk) = (UploadMemory::new(73, std::env::temp_dir()), Disk::default());
        let id = |number: u128| Id((u128::from(std::process::id()) << 8) + number);
        let content = Bytes::from(b"abc".repeat(SMALL_BYTES / 2));
        let body = || stream::iter([Ok::<_, Problem>(content.clone())]);
        let stall =
            |number| memory.admit(id(number), body().chain(stream::pending()).boxed(), &disk);
        let mut stalled = Box::pin(join_all((0..8).map(stall)));
        assert!(stalled.as_mut().now_or_never().is_none());
        assert_eq!(memory.direct.available_permits(), 0);

        let admitted = timeout(Duration::from_secs(10), memory.admit(id(8), body().boxed(), &disk));
        let (pieces, permit) = admitted.await.unwrap().unwrap();
        assert!(permit.is_some());
        assert_eq!(content, pieces.try_collect::<Vec<Bytes>>().await.unwrap().concat());

        disk.set_full(true);
        assert!(memory.admit(id(9), body().boxed(), &disk).await.is_err());
    }
}
