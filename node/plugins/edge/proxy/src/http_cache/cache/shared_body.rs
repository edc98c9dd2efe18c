//! Response bodies that clients read while they are still being written, in memory or in a file.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::TryStreamExt;
use futures::stream::try_unfold;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use tokio::sync::{Notify, watch};
use tokio::task::spawn_blocking;

use super::body::{BodyError, CacheBody, body};
use super::budget::SpaceLease;

/// The body of a response.
#[derive(Debug)]
pub(crate) struct SharedBody {
    pub(crate) content: watch::Sender<BufferedContent>,
    /// How far the fastest client has read.
    pub(crate) furthest: AtomicU64,
    /// Signals that a client has read further.
    pub(crate) moved: Notify,
}

/// The bytes received so far: an optional prefix in a file, and the rest in memory.
#[derive(Debug, Default)]
pub(crate) struct BufferedContent {
    pub(crate) file: Option<Arc<CacheFile>>,
    /// How many bytes the file has.
    pub(crate) file_bytes: u64,
    pub(crate) pieces: VecDeque<BodyPiece>,
    pub(crate) arrived_bytes: u64,
    /// The total length in bytes, if it is known.
    pub(crate) expected_bytes: Option<u64>,
    pub(crate) state: BodyState,
    /// The space of its file.
    pub(crate) space: Option<SpaceLease>,
}

/// Some bytes, and where they are in the body.
#[derive(Debug)]
pub(crate) struct BodyPiece {
    pub(crate) at: u64,
    pub(crate) bytes: Bytes,
}

/// Whether more bytes will arrive.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum BodyState {
    #[default]
    Arriving,
    Complete,
    /// The origin has aborted the body.
    Broken,
}

/// The next step of a client that reads a body.
enum BodyReadStep {
    Take(Bytes),
    Read(Arc<CacheFile>, u64),
    Wait,
    End,
    Fail(&'static str),
}

/// A client, and how far it has read.
struct SharedBodyReader {
    buffer: Arc<SharedBody>,
    content: watch::Receiver<BufferedContent>,
    file: Option<OpenFile>,
    at: u64,
    end: u64,
}

impl SharedBody {
    pub(crate) fn new(expected_bytes: Option<u64>) -> Arc<Self> {
        let content = BufferedContent { expected_bytes, ..BufferedContent::default() };
        let (furthest, moved) = (AtomicU64::new(0), Notify::new());
        Arc::new(Self { content: watch::Sender::new(content), furthest, moved })
    }

    /// The length of the body; `None` while it is unknown.
    pub(crate) fn length(&self) -> Option<u64> {
        let content = self.content.borrow();
        let is_complete = content.state == BodyState::Complete;
        if is_complete { Some(content.arrived_bytes) } else { content.expected_bytes }
    }

    /// Number of bytes received so far.
    pub(crate) fn arrived_bytes(&self) -> u64 {
        self.content.borrow().arrived_bytes
    }

    /// The whole body, if it is complete and in memory.
    pub(crate) fn whole(&self) -> Option<Bytes> {
        self.content.borrow().in_memory(0, u64::MAX)
    }

    /// Streams the whole body, or a range of it.
    pub(crate) fn read(self: &Arc<Self>, range: Option<Range<u64>>) -> CacheBody {
        let Range { start, end } = range.unwrap_or(0..u64::MAX);
        if let Some(bytes) = self.content.borrow().in_memory(start, end) {
            return body(bytes);
        }
        let content = self.content.subscribe();
        let reader =
            SharedBodyReader { buffer: Arc::clone(self), content, file: None, at: start, end };
        let pieces = try_unfold(reader, |mut reader| async {
            Ok::<_, BodyError>(reader.next().await?.map(|it| (it, reader)))
        });
        StreamBody::new(pieces.map_ok(Frame::data)).boxed_unsync()
    }
}

impl BufferedContent {
    /// A part of a complete body that is in memory.
    fn in_memory(&self, start: u64, end: u64) -> Option<Bytes> {
        if self.state != BodyState::Complete || self.file.is_some() || self.pieces.len() > 1 {
            return None;
        }
        let bytes = match self.pieces.front() {
            Some(piece) if piece.at == 0 => piece.bytes.clone(),
            None if self.arrived_bytes == 0 => Bytes::new(),
            Some(_) | None => return None,
        };
        let place = |it: u64| usize::try_from(it).map_or(bytes.len(), |it| it.min(bytes.len()));
        Some(bytes.slice(place(start)..place(end)))
    }

    fn step(&self, at: u64, end: u64) -> BodyReadStep {
        if at >= end {
            return BodyReadStep::End;
        }
        if let Some(file) = self.file.as_ref().filter(|_| at < self.file_bytes) {
            return BodyReadStep::Read(Arc::clone(file), self.file_bytes.min(end));
        }
        let next = self.pieces.partition_point(|it| it.at <= at);
        if let Some(piece) = next.checked_sub(1).map(|it| &self.pieces[it]) {
            let from = usize::try_from(at - piece.at).expect("within memory");
            let length = usize::try_from(end - at).unwrap_or(usize::MAX);
            if from < piece.bytes.len() {
                let to = from.saturating_add(length).min(piece.bytes.len());
                return BodyReadStep::Take(piece.bytes.slice(from..to));
            }
        }
        match self.state {
            _ if at < self.arrived_bytes => {
                BodyReadStep::Fail("the client was too slow for a large body")
            }
            BodyState::Arriving => BodyReadStep::Wait,
            BodyState::Complete => BodyReadStep::End,
            BodyState::Broken => BodyReadStep::Fail("the origin has not sent the whole body"),
        }
    }
}

impl SharedBodyReader {
    async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        loop {
            let step = self.content.borrow_and_update().step(self.at, self.end);
            let bytes = match step {
                BodyReadStep::Take(bytes) => bytes,
                BodyReadStep::Read(file, end) => {
                    let file = match &self.file {
                        Some(file) => file,
                        None => self.file.insert(file.open().await?),
                    };
                    read(file, self.at, end).await?
                }
                BodyReadStep::Wait => {
                    self.content.changed().await?;
                    continue;
                }
                BodyReadStep::End => return Ok(None),
                BodyReadStep::Fail(why) => return Err(why.into()),
            };
            self.at += bytes.len() as u64;
            self.buffer.furthest.fetch_max(self.at, Ordering::Relaxed);
            self.buffer.moved.notify_one();
            return Ok(Some(bytes));
        }
    }
}

// Files of large bodies. A file is deleted when the last client has read it and the cache has dropped it.

/// Bytes that are read at once.
const READ_BYTES: u64 = 256 << 10;

/// A file that belongs to the cache.
#[derive(Debug)]
pub(crate) struct CacheFile(PathBuf);

pub(crate) type OpenFile = Arc<File>;

/// Makes an empty folder. Files of an earlier process are deleted, because their index is gone.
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
