//! Object client: stores bytes, then commits the object that names them.

use std::collections::BTreeMap;
use std::error::Error;
use std::iter::successors;
use std::mem::take;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::request::{ShardFailure, Trace};
use entity::{Caller, Command, Id, Problem, ProblemClass, Query, RequestContext, Time};
use files::objects::api::{
    AccountStorage, BlobId, Discard, INLINE_BYTES_MAX, LISTED_MAX, NewBody, NoteReads, ObjectPut,
    PutObject, StorageId, StoredBlob,
};
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt, TryStreamExt};
use runtime::client::Client;
use runtime::disk::DiskMonitor;
use tasks::Shared;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::store::{BlobName, BlobStore};
use crate::writer::{BUFFERED_BYTES_MAX, BlobWriter};

/// The blob store does not work.
pub const STORE_FAILED: ProblemClass = ProblemClass { status: 503, code: "blob_store_failed" };

/// The node does not have the blob store that its cluster uses.
pub const STORE_NOT_SHARED: ProblemClass =
    ProblemClass { status: 503, code: "blob_store_not_shared" };

/// The content of a request has ended too early.
pub const CONTENT_INCOMPLETE: ProblemClass =
    ProblemClass { status: 400, code: "content_incomplete" };

/// Size below which an upload needs no permit, and of one read or write of a spool, in bytes.
const SMALL_BYTES: usize = 256 << 10;

/// Stores and reads objects. Clones share state.
#[derive(Clone)]
pub struct ObjectClient {
    pub(crate) client: Client,
    caller: Caller,
    pub(crate) store: BlobStore,
    ids: Arc<dyn Fn() -> Id + Send + Sync>,
    is_shared: Arc<AtomicBool>,
    memory: Option<Arc<UploadMemory>>,
    pub(crate) reads: ReadLog,
}

/// Content that has been stored, and that no object names yet.
#[derive(Debug)]
pub struct StoredContent {
    /// The body as a command takes it.
    pub body: NewBody,
    /// How many bytes there are.
    pub size: u64,
}

impl fmt::Debug for ObjectClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObjectClient").field("store", &self.store).finish_non_exhaustive()
    }
}

impl ObjectClient {
    /// A client for the node's own work, which acts as the operator. `ids` draws new ids.
    pub fn new(client: Client, store: BlobStore, ids: Arc<dyn Fn() -> Id + Send + Sync>) -> Self {
        let is_shared = Arc::new(AtomicBool::new(true));
        Self {
            client,
            caller: Caller::Operator,
            store,
            ids,
            is_shared,
            memory: None,
            reads: ReadLog::default(),
        }
    }

    /// Limits the buffers of all uploads through this client and its clones, in MiB. None: no limit.
    /// Uploads beyond it are spooled in `folder`, which must exist on the disk of the node.
    #[must_use]
    pub fn with_upload_memory(self, mib: Option<u32>, folder: PathBuf) -> Self {
        Self { memory: mib.map(|it| Arc::new(UploadMemory::new(it, folder))), ..self }
    }

    /// A client for a request: its commands are those of this caller, under this trace.
    #[must_use]
    pub fn on_behalf(&self, caller: &Caller, trace: Trace) -> Self {
        Self { client: self.client.traced(trace), caller: caller.clone(), ..self.clone() }
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    pub fn store(&self) -> &BlobStore {
        &self.store
    }

    pub fn id(&self) -> Id {
        (self.ids)()
    }

    /// Returns whether the other nodes could read the blobs that this one stores. It stores none otherwise.
    pub fn set_shared(&self, is_shared: bool) {
        self.is_shared.store(is_shared, Ordering::Relaxed);
    }

    /// Checks that this node may store blobs.
    pub fn check_shared(&self) -> Result<(), Problem> {
        if !self.is_shared.load(Ordering::Relaxed) {
            return Err(STORE_NOT_SHARED.because(
                "This node does not have the blob store of its cluster. Set the section [blobs] as on the other nodes.",
            ));
        }
        Ok(())
    }

    /// The context in which its caller sends requests.
    fn context(&self) -> RequestContext {
        self.client.context_as(self.caller.clone())
    }

    /// Sends a command to the storage of an account.
    pub async fn call<C: Command<Kind = AccountStorage>>(
        &self,
        owner: StorageId,
        command: &C,
    ) -> Result<C::Reply, Problem> {
        self.context().call(&owner, command).await
    }

    /// Queries the storage of an account.
    pub async fn ask<Q: Query<Kind = AccountStorage>>(
        &self,
        owner: StorageId,
        query: &Q,
    ) -> Result<Q::Reply, Problem> {
        self.context().ask(&owner, query).await
    }

    /// Queries the storage of an account as the operator. The answer is at most a second old.
    pub async fn ask_recent<Q: Query<Kind = AccountStorage>>(
        &self,
        owner: StorageId,
        query: Q,
    ) -> Result<Q::Reply, Problem> {
        Ok(self.client.context().ask_recent_as_caller(owner, query).await??)
    }

    /// Stores content as it comes: short content is given back, longer content becomes a blob. `inspect` sees all of it.
    ///
    /// # Errors
    ///
    /// The content breaks off, or the store does not take it. Nothing is left.
    pub async fn receive(
        &self,
        owner: StorageId,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
        inspect: &mut (dyn FnMut(&Bytes) + Send),
    ) -> Result<StoredContent, Problem> {
        let mut pieces: Vec<Bytes> = Vec::new();
        let mut bytes = 0;
        while let Some(piece) = body.next().await {
            let piece = piece.map_err(|it| incomplete(&it))?;
            inspect(&piece);
            bytes += piece.len();
            pieces.push(piece);
            if bytes > INLINE_BYTES_MAX {
                let stored = self.write(owner, pieces, body, inspect).await?;
                return Ok(StoredContent { size: stored.blob.size, body: NewBody::Stored(stored) });
            }
        }
        Ok(StoredContent { size: bytes as u64, body: NewBody::Inline(pieces.concat()) })
    }

    /// Stores content as a blob, however short it is.
    pub async fn receive_blob(
        &self,
        owner: StorageId,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
        inspect: &mut (dyn FnMut(&Bytes) + Send),
    ) -> Result<StoredBlob, Problem> {
        self.write(owner, Vec::new(), body, inspect).await
    }

    async fn write(
        &self,
        owner: StorageId,
        begun: Vec<Bytes>,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
        inspect: &mut (dyn FnMut(&Bytes) + Send),
    ) -> Result<StoredBlob, Problem> {
        self.check_shared()?;
        let name = BlobName { owner: owner.0.0, blob: self.id() };
        let body = inspected(begun, body, inspect);
        let (mut body, _permit) = match &self.memory {
            Some(memory) => memory.admit(name.blob, body, self.client.node().disk()).await?,
            None => (body, None),
        };
        let mut writer = BlobWriter::new(self.store.clone(), name);
        let written = async {
            while let Some(piece) = body.next().await {
                writer.write(piece?).await.map_err(|it| failed(&it))?;
            }
            Ok(())
        };
        match written.await {
            Ok(()) => writer.finish().await.map_err(|it| failed(&it)),
            Err(problem) => {
                if let Err(error) = writer.abort().await {
                    tracing::warn!(%error, "a broken upload was not removed from the blob store");
                }
                Err(problem)
            }
        }
    }

    /// Stores an object with content that was received.
    ///
    /// # Errors
    ///
    /// It is refused, or there is no answer. Its content is removed.
    pub async fn put(&self, owner: StorageId, put: &PutObject) -> Result<ObjectPut, Problem> {
        let blob = match &put.body {
            NewBody::Inline(_) => None,
            NewBody::Stored(stored) => Some(*stored),
        };
        self.commit(owner, put, blob).await
    }

    /// Sends a command that takes a blob over. If it does not, the blob is removed.
    pub async fn commit<C: Command<Kind = AccountStorage>>(
        &self,
        owner: StorageId,
        command: &C,
        blob: Option<StoredBlob>,
    ) -> Result<C::Reply, Problem> {
        let cx = self.context();
        let problem = match cx.call(&owner, command).await {
            Ok(reply) => return Ok(reply),
            Err(problem) => problem,
        };
        let Some(stored) = blob else { return Err(problem) };
        if [ShardFailure::Unknown.class(), ShardFailure::Expired.class()].contains(&problem.class) {
            // The command may still take it over, so the storage decides.
            let blob = stored.blob.id;
            if let Err(error) = cx.try_call(&owner, &Discard { blob }).await {
                tracing::warn!(%error, %blob, "a blob that no object names was not removed");
            }
        } else {
            self.discard(owner, stored).await;
        }
        Err(problem)
    }

    /// Removes a blob that no object names, and that no command can take over.
    pub async fn discard(&self, owner: StorageId, stored: StoredBlob) {
        let blob = stored.blob.id;
        let name = BlobName { owner: owner.0.0, blob: blob.0 };
        if let Err(error) = self.store.remove(vec![name]).await {
            tracing::warn!(%error, %blob, "a blob that no object names was not removed");
        }
    }
}

/// A stream of `begun` and then the body, which `inspect` sees as it arrives.
fn inspected<'a>(
    begun: Vec<Bytes>,
    body: &'a mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    inspect: &'a mut (dyn FnMut(&Bytes) + Send),
) -> UploadStream<'a> {
    let rest = body.map(move |piece| -> Result<Bytes, Problem> {
        let piece = piece.map_err(|it| incomplete(&it))?;
        inspect(&piece);
        Ok(piece)
    });
    stream::iter(begun).map(Ok).chain(rest).boxed()
}

pub(crate) fn failed(error: &io::Error) -> Problem {
    let mut causes = successors(Some(error as &dyn Error), |it| (*it).source());
    let is_full = |it: &io::Error| it.kind() == io::ErrorKind::StorageFull;
    if causes.any(|it| it.downcast_ref().is_some_and(is_full)) {
        return ShardFailure::StorageFull.problem();
    }
    STORE_FAILED.because(format!("The blob store does not work: {error}. Try again."))
}

fn incomplete(error: &io::Error) -> Problem {
    CONTENT_INCOMPLETE
        .because(format!("The content has ended too early: {error}. Nothing is stored."))
}

// Notes which blobs are read, so that they stay out of cold storage: seldom, and many with one command.

/// Interval for reporting reads. Few blobs are read that were not noted before.
const PERIOD: Duration = Duration::from_secs(5);

/// A blob is noted again when such a part of the time has passed after which it would be cold.
const NOTED_PART: u32 = 7;

/// Most blobs that a node remembers as noted: about 10 MB. Reads of others are not noted until there is room.
const NOTED_MAX: usize = 100_000;

/// Reads that are to be noted. Clones share state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadLog(Arc<Shared<ReadTracker>>);

#[derive(Default)]
struct ReadTracker {
    /// When blobs were noted.
    noted: BTreeMap<(StorageId, BlobId), Time>,
    /// The noted blobs that are not reported yet, by storage.
    waiting: BTreeMap<StorageId, Vec<BlobId>>,
}

impl ReadLog {
    /// Notes that a blob is read. `cold_after` is when it would be cold.
    fn note(&self, owner: StorageId, blob: BlobId, now: Time, cold_after: Duration) {
        let period = cold_after / NOTED_PART;
        self.0.with(|ReadTracker { noted, waiting }| {
            let is_noted = noted.get(&(owner, blob)).is_some_and(|it| now.since(*it) < period);
            if !is_noted && noted.len() < NOTED_MAX {
                noted.insert((owner, blob), now);
                waiting.entry(owner).or_default().push(blob);
            }
        });
    }

    /// Takes the pending blob ids, by storage.
    fn take(&self) -> BTreeMap<StorageId, Vec<BlobId>> {
        self.0.with(|ReadTracker { noted, waiting }| {
            if noted.len() >= NOTED_MAX {
                noted.clear();
            }
            take(waiting)
        })
    }
}

impl ObjectClient {
    /// Notes that a blob is read, if there is cold storage.
    pub(crate) fn note_read(&self, owner: StorageId, blob: BlobId) {
        if let Some(cold) = self.store.cold() {
            self.reads.note(owner, blob, self.client.now(), cold.after);
        }
    }
}

/// Reports to storages which blobs were read, for as long as the node runs. A lost report makes a blob cold
/// too early, which only makes it slower.
pub async fn note_reads(objects: ObjectClient) {
    while objects.store.cold().is_some() {
        sleep(PERIOD).await;
        for (owner, blobs) in objects.reads.take() {
            for blobs in blobs.chunks(LISTED_MAX as usize) {
                let note = NoteReads { blobs: blobs.to_vec() };
                if let Err(problem) = objects.client.context().try_call(&owner, &note).await {
                    tracing::debug!(problem = problem.detail, "noting reads of blobs failed");
                }
            }
        }
    }
}

/// The content of an upload.
type UploadStream<'a> = BoxStream<'a, Result<Bytes, Problem>>;

/// Memory limit for the buffers of all uploads of a node. A permit covers the buffers of one writer. An upload that
/// finds none free is spooled to disk and stored from there, so none waits for another client.
struct UploadMemory {
    /// Held at the pace of a client, so it is never waited for.
    direct: Semaphore,
    /// Held only by uploads that have arrived whole.
    spooled: Semaphore,
    folder: PathBuf,
}

impl UploadMemory {
    fn new(mib: u32, folder: PathBuf) -> Self {
        let writers = (((mib as usize) << 20) / BUFFERED_BYTES_MAX).max(1);
        let [direct, spooled] = [writers / 2, writers.div_ceil(2)].map(Semaphore::new);
        Self { direct, spooled, folder }
    }

    /// Returns the same content once a writer may buffer it. Keep the permit until that writer has ended.
    async fn admit<'a>(
        &self,
        id: Id,
        mut body: UploadStream<'a>,
        disk: &DiskMonitor,
    ) -> Result<(UploadStream<'a>, Option<SemaphorePermit<'_>>), Problem> {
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

async fn append(spool: &mut File, piece: &[u8], disk: &DiskMonitor) -> io::Result<()> {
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
    use base::accounts::api::UserId;
    use futures::FutureExt;
    use futures::future::join_all;
    use tokio::time::timeout;

    use super::*;

    #[test]
    fn a_full_store_is_a_full_disk() {
        for (kind, status) in [(io::ErrorKind::StorageFull, 507), (io::ErrorKind::TimedOut, 503)] {
            let source = io::Error::new(kind, "why").into();
            let of_store = object_store::Error::Generic { store: "any", source };
            for error in [io::Error::from(kind), of_store.into()] {
                assert_eq!(failed(&error).class.status, status, "{error}");
            }
        }
    }

    #[test]
    fn a_blob_is_noted_once_in_a_while() {
        const DAY: Duration = Duration::from_hours(24);
        let (log, owner) = (ReadLog::default(), StorageId(UserId(Id(1))));
        let read = |blob, day: u32| {
            log.note(owner, BlobId(Id(blob)), Time::default() + DAY * day, DAY * 14);
            log.take().remove(&owner).unwrap_or_default().len()
        };
        let cases = [(1, 0, 1), (1, 1, 0), (2, 1, 1), (1, 2, 1), (1, 3, 0), (2, 3, 1)];
        for (blob, day, expected) in cases {
            assert_eq!(read(blob, day), expected, "blob {blob} on day {day}");
        }
    }

    #[tokio::test]
    async fn stalled_uploads_delay_no_other() {
        let (memory, disk) = (UploadMemory::new(73, std::env::temp_dir()), DiskMonitor::default());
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
