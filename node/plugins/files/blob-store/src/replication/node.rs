//! Replicated blob store on one node: quorum writes, reads, and the requests of peers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::future::ready;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::future::join_all;
use futures::stream::{self, BoxStream, FuturesUnordered, Stream, StreamExt, TryStreamExt};
use object_store::PutPayload;
use object_store::path::Path;
use runtime::report::BlobCopies;
use tasks::{BlockingPool, Moment, NodeContext, Shared};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, MutexGuard, Semaphore, oneshot};

use crate::replication::cluster::{BlobCluster, MembershipView, quorum};
use crate::replication::files::{BLOCK_BYTES, ReplicaDir};
use crate::replication::wire::{
    BlobMetadata, CHUNK_BYTES, CopyName, ListedCopy, PARTITIONS, ReplicaRequest, ReplicaResponse,
    decode, encode,
};

/// How long a node may take to answer, besides the time for its disk.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The slowest disk that is waited for, in bytes per second.
const DISK_BYTES_PER_SECOND_MIN: u64 = 10 << 20;

/// Most chunks on their way to or from one node. The queue of a connection has room for four times as many.
const CHUNKS_IN_FLIGHT_MAX: usize = 16;

/// For how long a node whose disk was full is passed over.
const FULL_TTL: Duration = Duration::from_mins(1);

/// Most names of under-replicated blobs in a report.
pub(crate) const EXAMPLES_MAX: usize = 10;

pub struct BlobReplicasConfig {
    /// The folder for its copies. It is created if need be.
    pub folder: PathBuf,
    pub cluster: Box<dyn BlobCluster>,
    /// Timers, random numbers and tasks.
    pub context: NodeContext,
    /// Threads for the disk.
    pub offload: BlockingPool,
    /// Most bytes that its repair copies or verifies in a second.
    pub repair_bytes_per_second: u64,
}

/// The replicated blob store, as one node uses and serves it. Clones share state.
#[derive(Clone)]
pub struct ReplicatedBlobStore(pub(crate) Arc<BlobReplicasInner>);

pub(crate) struct BlobReplicasInner {
    pub(crate) cluster: Box<dyn BlobCluster>,
    pub(crate) context: NodeContext,
    pub(crate) repair_bytes_per_second: u64,
    pub(crate) state: Shared<BlobReplicasState>,
    files: Arc<ReplicaDir>,
    offload: BlockingPool,
    windows: Shared<BTreeMap<NodeId, Arc<Semaphore>>>,
    partitions: Vec<Mutex<()>>,
}

/// In-memory state, which may be lost in a restart.
#[derive(Default)]
pub(crate) struct BlobReplicasState {
    /// How many bytes each upload has staged here, and when the last ones came.
    pub(crate) uploads: BTreeMap<u64, (u64, Moment)>,
    /// Copies that have failed a checksum. Their other blocks are still read.
    pub(crate) damaged: BTreeSet<CopyName>,
    /// Copies that are removed if the homes of their blobs confirm theirs.
    pub(crate) leaving: BTreeSet<CopyName>,
    /// The repair's summary of each partition, updated by the writes and deletes since.
    pub(crate) tallies: BTreeMap<u16, PartitionSummary>,
    /// The view in which the repair has last begun to check the copies.
    pub(crate) begun: Option<MembershipView>,
    /// The view in which the repair last checked every copy. None while it has to check again.
    pub(crate) checked: Option<MembershipView>,
    /// The last error of the latest repair pass.
    pub(crate) failure: Option<String>,
    /// When nodes last reported a full disk.
    pub(crate) full: BTreeMap<NodeId, Moment>,
    /// Whether the repair has to run again, for a copy that it may already have passed.
    pub(crate) is_due: bool,
    /// Whether all nodes have to run the repair again.
    pub(crate) is_due_everywhere: bool,
    /// Whether the repair has handed a copy over since the membership last changed.
    pub(crate) has_handed_over: bool,
    /// The census in progress; `None` once it has ended.
    pub(crate) census: Option<ReplicaCensus>,
}

/// The copies of a partition on this node.
#[derive(Debug, Default)]
pub(crate) struct PartitionSummary {
    pub(crate) count: u64,
    pub(crate) bytes: u64,
    pub(crate) under_replicated: u64,
    pub(crate) examples: Vec<CopyName>,
}

impl PartitionSummary {
    pub(crate) fn add(&mut self, size: u64) {
        (self.count, self.bytes) = (self.count + 1, self.bytes + size);
    }

    fn subtract(&mut self, size: Option<u64>) {
        self.count = self.count.saturating_sub(size.is_some().into());
        self.bytes = self.bytes.saturating_sub(size.unwrap_or(0));
    }
}

/// A census that is under way.
#[derive(Default)]
pub(crate) struct ReplicaCensus {
    /// The partitions whose blobs have had all their copies.
    pub(crate) complete: BTreeSet<u16>,
    /// The shortage that the last round found.
    pub(crate) shortage: Option<String>,
}

impl BlobReplicasState {
    /// Whether the repair has yet to begin a pass in this view.
    pub(crate) fn is_new(&self, view: &MembershipView) -> bool {
        self.begun.as_ref().is_none_or(|it| !it.is_like(view))
    }
}

impl ReplicatedBlobStore {
    /// Opens the store of a node. Have it [answer](Self::answer) other nodes, and [repair](Self::repair). Blocks.
    pub fn open(setup: BlobReplicasConfig) -> io::Result<Self> {
        let BlobReplicasConfig { folder, cluster, context, offload, repair_bytes_per_second } =
            setup;
        let (files, windows) = (Arc::new(ReplicaDir::new(&folder)?), Shared::default());
        let census = files.is_census_due().then(ReplicaCensus::default);
        let state = Shared::new(BlobReplicasState { census, ..BlobReplicasState::default() });
        let partitions = (0..PARTITIONS).map(|_| Mutex::new(())).collect();
        let inner = BlobReplicasInner {
            cluster,
            context,
            repair_bytes_per_second,
            state,
            files,
            offload,
            windows,
            partitions,
        };
        Ok(Self(Arc::new(inner)))
    }

    /// The copies on this node.
    pub fn report(&self) -> BlobCopies {
        let view = self.0.cluster.view();
        self.0.state.with(|state| {
            let sum = |of: fn(&PartitionSummary) -> u64| state.tallies.values().map(of).sum();
            let examples = state.tallies.values().flat_map(|it| &it.examples).take(EXAMPLES_MAX);
            BlobCopies {
                count: sum(|it| it.count),
                bytes: sum(|it| it.bytes),
                under_replicated: sum(|it| it.under_replicated),
                examples: examples.map(|it| it.path().to_string()).collect(),
                damaged: state.damaged.len() as u64,
                failure: state.failure.clone(),
                takes_copies: view.takes_copies(),
                is_checked: !state.is_due
                    && state.checked.as_ref().is_some_and(|it| it.is_like(&view)),
            }
        })
    }

    /// The paths of the copies on this node. It reads one partition at a time.
    pub fn held(&self) -> impl Stream<Item = io::Result<Path>> {
        let listed = stream::iter(0..PARTITIONS).then(|it| self.list_here(it));
        listed.map_ok(|it| stream::iter(it).map(|copy| Ok(copy.name.path()))).try_flatten()
    }

    /// The nodes that a new blob is written to. The next in rank stands in for a home that is down or full.
    pub(crate) fn targets(&self, view: &MembershipView, name: &CopyName) -> Vec<NodeId> {
        let (now, mut without) = (self.0.context.now(), view.down.clone());
        self.0.state.with(|state| {
            state.full.retain(|_, at| now - *at < FULL_TTL);
            without.extend(state.full.keys());
        });
        let targets = view.placed(name.partition(), &without);
        // If too few nodes are left, the full ones are tried too: they may have room again.
        if targets.len() < view.quorum() {
            view.placed(name.partition(), &view.down)
        } else {
            targets
        }
    }

    /// Schedules a repair pass on all nodes.
    fn call_for_repair(&self) {
        self.0.state.with(|it| (it.is_due, it.is_due_everywhere) = (true, true));
    }

    /// Keeps others from changing the files of a partition, so that its tally agrees with them.
    pub(crate) async fn lock(&self, partition: u16) -> MutexGuard<'_, ()> {
        self.0.partitions[usize::from(partition)].lock().await
    }

    /// Runs blocking work on a thread for the disk.
    pub(crate) async fn disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&ReplicaDir) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let files = Arc::clone(&self.0.files);
        self.0.offload.run(move || work(&files)).await?
    }

    /// Sends a request without blob data to any node.
    pub(crate) async fn ask(
        &self,
        node: NodeId,
        request: &ReplicaRequest,
    ) -> io::Result<ReplicaResponse> {
        Ok(self.send(node, encode(request, &[]).into(), 0).await?.0)
    }

    /// Sends a request that writes or reads a chunk, when there is room for it.
    async fn send_chunk(
        &self,
        node: NodeId,
        request: Bytes,
        disk_bytes: u64,
    ) -> io::Result<(ReplicaResponse, Bytes)> {
        let new = || Arc::new(Semaphore::new(4 * CHUNKS_IN_FLIGHT_MAX));
        let window = self.0.windows.with(|it| Arc::clone(it.entry(node).or_insert_with(new)));
        // The chunks of a long write have a quarter of the size.
        let quarters = if request.len() / WRITE_BYTES == 1 { 1 } else { 4 };
        let _permit = window.acquire_many(quarters).await.expect("it is never closed");
        self.send(node, request, disk_bytes).await
    }

    /// Sends a request for which the node has to read or sync `disk_bytes`.
    pub(crate) async fn send(
        &self,
        node: NodeId,
        request: Bytes,
        disk_bytes: u64,
    ) -> io::Result<(ReplicaResponse, Bytes)> {
        let limit = ANSWER_TIMEOUT + Duration::from_secs(disk_bytes / DISK_BYTES_PER_SECOND_MIN);
        match self.0.cluster.call(node, request, limit).await.and_then(decode) {
            None => Err(io::Error::other(format!("node {} does not answer", node.0))),
            Some((ReplicaResponse::Failed(why), _)) => {
                Err(io::Error::other(format!("node {}: {why}", node.0)))
            }
            Some((ReplicaResponse::Full, _)) => {
                self.0.state.with(|it| it.full.insert(node, self.0.context.now()));
                Err(io::Error::other(format!("the disk of node {} is nearly full", node.0)))
            }
            Some(answer) => Ok(answer),
        }
    }
}

impl fmt::Display for ReplicatedBlobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the disks of the nodes")
    }
}

impl fmt::Debug for ReplicatedBlobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReplicatedBlobStore(..)")
    }
}

// Quorum writes: a blob streams to several nodes at once, and is written when a majority of them has synced it.

/// Bytes of a chunk that is written. The threads of consensus copy and encrypt each without a pause.
const WRITE_BYTES: usize = 256 << 10;

/// A write has one chunk on its way, and one more for each such time that the quickest chunk has taken. Between near nodes
/// further ones would only wait in front of other work.
const DISTANCE: Duration = Duration::from_millis(5);

/// Most chunks of one write that are in flight at once.
const CHUNKS_AHEAD_MAX: u128 = 8;

/// A blob on its way to some nodes. If it is dropped unfinished, they drop what they have of it.
#[derive(Debug)]
pub(crate) struct QuorumUpload {
    replicas: ReplicatedBlobStore,
    id: u64,
    name: CopyName,
    /// How many copies it is to make. A majority of them is its quorum.
    copies: usize,
    /// The nodes that have taken all of it so far, and have not synced it.
    targets: Shared<Vec<NodeId>>,
    /// The nodes that have failed.
    failed: Shared<Vec<NodeId>>,
    /// The least time that a chunk has taken.
    quickest: Shared<Option<Duration>>,
}

impl QuorumUpload {
    pub(crate) fn new(
        replicas: ReplicatedBlobStore,
        name: CopyName,
        targets: Vec<NodeId>,
        copies: usize,
    ) -> Arc<Self> {
        let (id, targets, failed) =
            (replicas.0.context.seed(), Shared::new(targets), Shared::default());
        Arc::new(Self { replicas, id, name, copies, targets, failed, quickest: Shared::default() })
    }

    /// Sends bytes that begin at a block. A node that fails gets no more.
    pub(crate) async fn write(&self, mut from: u64, payload: PutPayload) -> io::Result<()> {
        let mut sending = FuturesUnordered::new();
        for chunk in chunks(payload) {
            sending.push(self.send_to_all(self.request(from, &chunk, None)));
            from += chunk.len() as u64;
            while sending.len() as u128 >= self.chunks_ahead() {
                sending.try_next().await?;
            }
        }
        sending.try_collect().await
    }

    fn chunks_ahead(&self) -> u128 {
        let quickest = self.quickest.with(|it| it.unwrap_or_default());
        CHUNKS_AHEAD_MAX.min(1 + quickest.as_micros() / DISTANCE.as_micros())
    }

    async fn send_to_all(&self, request: Bytes) -> io::Result<()> {
        let (began, targets) = (self.replicas.0.context.now(), self.targets.with(|it| it.clone()));
        let sent = join_all(targets.into_iter().map(|it| self.send(it, request.clone(), 0))).await;
        let took = self.replicas.0.context.now() - began;
        self.quickest.with(|it| *it = Some(it.map_or(took, |it| it.min(took))));
        self.check(sent.into_iter().find_map(Result::err))
    }

    /// Sends the last chunk, and waits for a quorum. Slower nodes finish afterwards.
    pub(crate) async fn finish(
        self: Arc<Self>,
        last: &[u8],
        facts: BlobMetadata,
    ) -> io::Result<()> {
        self.check(None)?;
        let request = self.request(facts.size - last.len() as u64, last, Some(facts));
        let (acknowledge, acknowledged) = oneshot::channel();
        self.replicas.0.context.clone().spawn(async move {
            let targets = self.targets.with(|it| it.clone()).into_iter();
            let commit = async |node| {
                self.send(node, request.clone(), facts.size).await?;
                self.targets.with(|targets| targets.retain(|it| *it != node));
                Ok(())
            };
            let mut commits: FuturesUnordered<_> = targets.map(commit).collect();
            let (mut synced, mut failure) = (0, None);
            let needed = if probe::mutant!(BlobAckEarly) { 1 } else { quorum(self.copies) };
            while synced < needed
                && let Some(commit) = commits.next().await
            {
                synced += usize::from(commit.is_ok());
                failure = commit.err().or(failure);
            }
            let outcome = if synced < needed { Err(self.too_few(failure)) } else { Ok(()) };
            // The caller may have stopped waiting.
            acknowledge.send(outcome).ok();
            synced += commits.filter(|it| ready(it.is_ok())).count().await;
            if (1..self.copies).contains(&synced) {
                self.replicas.call_for_repair();
            }
        });
        acknowledged.await.map_err(|_dropped| io::Error::other("the node is shutting down"))?
    }

    fn request(&self, from: u64, chunk: &[u8], facts: Option<BlobMetadata>) -> Bytes {
        encode(
            &ReplicaRequest::Write { upload: self.id, name: self.name.clone(), from, facts },
            chunk,
        )
        .into()
    }

    async fn send(&self, node: NodeId, request: Bytes, synced_bytes: u64) -> io::Result<()> {
        let sent = self.replicas.send_chunk(node, request, synced_bytes).await;
        if let Err(error) = &sent {
            tracing::debug!(blob = %self.name.path(), %error, "writing a blob copy failed");
            self.targets.with(|targets| targets.retain(|it| *it != node));
            self.failed.with(|it| it.push(node));
        }
        sent.map(drop)
    }

    fn check(&self, failure: Option<io::Error>) -> io::Result<()> {
        if self.targets.with(|it| it.len()) < quorum(self.copies) {
            Err(self.too_few(failure))
        } else {
            Ok(())
        }
    }

    fn too_few(&self, failure: Option<io::Error>) -> io::Error {
        let why =
            failure.map_or_else(|| "the others are down or full".to_owned(), |it| it.to_string());
        let failed = self.failed.with(|it| it.clone());
        let is_full =
            self.replicas.0.state.with(|it| failed.iter().any(|node| it.full.contains_key(node)));
        let kind = if is_full { ErrorKind::StorageFull } else { ErrorKind::Other };
        io::Error::new(
            kind,
            format!("fewer than {} nodes take a copy ({why})", quorum(self.copies)),
        )
    }
}

/// Cuts a payload into chunks as they are needed. Copying a whole part at once would hold up the thread.
fn chunks(payload: PutPayload) -> impl Iterator<Item = Vec<u8>> {
    let (mut pieces, mut piece) = (payload.into_iter(), Bytes::new());
    std::iter::from_fn(move || {
        let mut chunk = Vec::new();
        while chunk.len() < WRITE_BYTES {
            if piece.is_empty() {
                let Some(next) = pieces.next() else { break };
                piece = next;
            }
            chunk.reserve_exact(WRITE_BYTES - chunk.len());
            chunk.extend_from_slice(&piece.split_to(piece.len().min(WRITE_BYTES - chunk.len())));
        }
        (!chunk.is_empty()).then_some(chunk)
    })
}

impl Drop for QuorumUpload {
    fn drop(&mut self) {
        let nodes = [&self.targets, &self.failed].map(|it| it.with(std::mem::take)).concat();
        if nodes.is_empty() || Handle::try_current().is_err() {
            return;
        }
        let (replicas, abort) = (self.replicas.clone(), ReplicaRequest::Abort { upload: self.id });
        // A node that misses this message drops its bytes after a day, or at its next start.
        self.replicas.0.context.spawn(async move {
            join_all(nodes.into_iter().map(|it| replicas.ask(it, &abort))).await
        });
    }
}

// Reads: each chunk comes from the nearest node that has it undamaged.

/// Chunks of one read that are requested at once.
const CHUNKS_AHEAD: usize = 2;

/// Age up to which the last copy of a new blob may still be in flight.
const YOUNG: Duration = Duration::from_mins(1);

/// A blob that was found.
pub(crate) struct BlobDownload {
    replicas: ReplicatedBlobStore,
    name: CopyName,
    pub(crate) facts: BlobMetadata,
    /// The node that had it.
    holder: NodeId,
}

impl ReplicatedBlobStore {
    /// Finds a blob. It is `NotFound` only if enough nodes lack it to prove that it cannot have been written.
    pub(crate) async fn find(&self, name: CopyName) -> io::Result<BlobDownload> {
        let (holder, facts, _) = self.read_any(&name, 0..0, None).await?;
        Ok(BlobDownload { replicas: self.clone(), name, facts, holder })
    }

    async fn read_any(
        &self,
        name: &CopyName,
        range: Range<u64>,
        first: Option<NodeId>,
    ) -> io::Result<(NodeId, BlobMetadata, Bytes)> {
        let view = self.0.cluster.view();
        let (mut sources, homes) = (view.sources(name.partition()), view.homes(name.partition()));
        sources.sort_by_key(|it| Some(*it) != first);
        let request = ReplicaRequest::Read { name: name.clone(), from: range.start, to: range.end };
        let (request, once) = (Bytes::from(encode(&request, &[])), sources.len());
        // A copy that was handed over meanwhile is with a home that was tried before.
        if once > homes.len() {
            sources.extend(&homes);
        }
        let (mut failures, mut is_short) = (Vec::new(), false);
        for (turn, node) in sources.into_iter().enumerate() {
            match self.send_chunk(node, request.clone(), 0).await {
                Ok((ReplicaResponse::Found(facts), bytes))
                    if bytes.len() as u64 == range.end - range.start =>
                {
                    if is_short && self.0.cluster.now().since(facts.written_at) > YOUNG {
                        self.call_for_repair();
                    }
                    return Ok((node, facts, bytes));
                }
                Ok(_) => is_short |= homes.contains(&node),
                Err(error) => failures.extend((turn < once).then_some(error)),
            }
        }
        let is_absent = failures.len() < view.quorum() && first.is_none();
        Err(match failures.pop() {
            Some(failure) if !is_absent => {
                io::Error::other(format!("no sound copy is within reach ({failure})"))
            }
            Some(_) | None => io::Error::new(ErrorKind::NotFound, "no node has a copy"),
        })
    }
}

impl BlobDownload {
    /// Reads a range of it, in chunks of [`CHUNK_BYTES`].
    pub(crate) fn read(self, range: Range<u64>) -> BoxStream<'static, io::Result<Bytes>> {
        let (blob, end) = (Arc::new(self), range.end);
        let read = move |from: u64| {
            let (blob, range) = (Arc::clone(&blob), from..end.min(from + CHUNK_BYTES as u64));
            let context = blob.replicas.0.context.clone();
            // A task of its own: while a slow client does not poll the stream, it must not take up room for other chunks.
            let read = context.spawn(async move { blob.chunk(range).await });
            async move { read.await.map_err(io::Error::other)? }
        };
        stream::iter(range.step_by(CHUNK_BYTES)).map(read).buffered(CHUNKS_AHEAD).boxed()
    }

    async fn chunk(&self, range: Range<u64>) -> io::Result<Bytes> {
        let read = |range| self.replicas.read_any(&self.name, range, Some(self.holder));
        match read(range.clone()).await {
            Err(error) if error.kind() != ErrorKind::NotFound => {}
            whole => return Ok(whole?.2),
        }
        // Each copy may be damaged in another block.
        let (mut bytes, mut from) = (Vec::new(), range.start);
        while from < range.end {
            let to = range.end.min((from + 1).next_multiple_of(BLOCK_BYTES as u64));
            bytes.extend_from_slice(&read(from..to).await?.2);
            from = to;
        }
        Ok(bytes.into())
    }
}

/// Room for the head of a response with bytes of a copy.
const HEAD_BYTES: usize = 256;

impl ReplicatedBlobStore {
    /// Answers the request of any node.
    pub async fn answer(self, request: Bytes) -> Vec<u8> {
        match self.handle(request).await {
            Ok(response) => response,
            Err(error) if error.kind() == ErrorKind::StorageFull => {
                encode(&ReplicaResponse::Full, &[])
            }
            Err(error) => encode(&ReplicaResponse::Failed(error.to_string()), &[]),
        }
    }

    async fn handle(&self, request: Bytes) -> io::Result<Vec<u8>> {
        let (request, bytes) = decode(request).ok_or(ErrorKind::InvalidInput)?;
        let response = match request {
            ReplicaRequest::Write { name, .. }
            | ReplicaRequest::Read { name, .. }
            | ReplicaRequest::Delete { name }
            | ReplicaRequest::Keep { name }
                if !name.is_valid() =>
            {
                return Err(ErrorKind::InvalidFilename.into());
            }
            ReplicaRequest::Write { upload, name, from, facts } => {
                let written = self.write(upload, name, (from, bytes), facts).await;
                if written.is_err() {
                    self.abort(upload).await?;
                }
                written.map(|()| ReplicaResponse::Done)?
            }
            ReplicaRequest::Abort { upload } => {
                self.abort(upload).await.map(|()| ReplicaResponse::Done)?
            }
            ReplicaRequest::Read { name, from, to } => {
                let range = from..to.min(from.saturating_add(CHUNK_BYTES as u64));
                match self.read(&name, range).await {
                    Err(error) if error.kind() == ErrorKind::NotFound => ReplicaResponse::Missing,
                    read => return read,
                }
            }
            ReplicaRequest::Delete { name } => {
                self.remove(name).await.map(|()| ReplicaResponse::Done)?
            }
            ReplicaRequest::Keep { name } => {
                self.keep(name).await.map(|()| ReplicaResponse::Done)?
            }
            ReplicaRequest::Partitions => {
                ReplicaResponse::Partitions(self.disk(ReplicaDir::partitions).await?)
            }
            ReplicaRequest::List { partition } => {
                ReplicaResponse::Copies(self.list_here(partition).await?)
            }
            ReplicaRequest::Repair => {
                self.0.state.with(|it| it.is_due = true);
                ReplicaResponse::Done
            }
        };
        Ok(encode(&response, &[]))
    }

    async fn write(
        &self,
        upload: u64,
        name: CopyName,
        (from, bytes): (u64, Bytes),
        facts: Option<BlobMetadata>,
    ) -> io::Result<()> {
        if self.0.cluster.is_full() {
            return Err(ErrorKind::StorageFull.into());
        }
        if !bytes.is_empty() {
            if !from.is_multiple_of(BLOCK_BYTES as u64) {
                return Err(io::Error::new(
                    ErrorKind::InvalidInput,
                    "a part begins within a block",
                ));
            }
            let (length, name, block) =
                (bytes.len() as u64, name.clone(), from / BLOCK_BYTES as u64);
            self.disk(move |files| files.write(upload, &name, block, &bytes)).await?;
            let now = self.0.context.now();
            self.0.state.with(|state| {
                let staged = state.uploads.entry(upload).or_insert((0, now));
                *staged = (staged.0 + length, now);
            });
        }
        match facts {
            Some(facts) => self.commit(upload, name, facts).await,
            None => Ok(()),
        }
    }

    async fn commit(&self, upload: u64, name: CopyName, facts: BlobMetadata) -> io::Result<()> {
        // After a restart in the middle of an upload, the file has holes.
        let staged = self.0.state.with(|it| it.uploads.remove(&upload)).map_or(0, |it| it.0);
        if staged != facts.size {
            return Err(io::Error::other(format!("{staged} of {} bytes have come", facts.size)));
        }
        self.check_weight()?;
        let (copy, _locked) = (name.clone(), self.lock(name.partition()).await);
        let replaced = self.disk(move |files| files.commit(upload, &copy, facts)).await?;
        let view = self.0.cluster.view();
        let is_home = view.homes(name.partition()).contains(&view.me);
        self.0.state.with(|state| {
            let tally = state.tallies.entry(name.partition()).or_default();
            tally.subtract(replaced);
            tally.add(facts.size);
            state.damaged.remove(&name);
            // The view may change back before the repair sees it.
            state.is_due |= !is_home || state.is_new(&view);
        });
        // A drain that began meanwhile may have found the node empty, so this copy must not count for a quorum.
        self.check_weight()
    }

    fn check_weight(&self) -> io::Result<()> {
        let takes_copies = self.0.cluster.view().takes_copies();
        takes_copies.then_some(()).ok_or_else(|| io::Error::other("the node takes no copies"))
    }

    pub(crate) async fn abort(&self, upload: u64) -> io::Result<()> {
        self.0.state.with(|it| it.uploads.remove(&upload));
        self.disk(move |files| files.abort(upload)).await
    }

    /// The response with a range of a copy. Damage that it finds is repaired soon.
    async fn read(&self, name: &CopyName, range: Range<u64>) -> io::Result<Vec<u8>> {
        let copy = name.clone();
        // Allocated here: each of the many threads for the disk would keep megabytes of large buffers to itself. The
        // allocator does so for each size too, so there are few sizes.
        let length = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        let room = length.min(CHUNK_BYTES).next_power_of_two();
        let mut response = Vec::with_capacity(HEAD_BYTES + room);
        let read = self.disk(move |files| {
            let opened = files.open(&copy)?;
            response.extend(encode(&ReplicaResponse::Found(opened.facts), &[]));
            opened.read(range, &mut response)?;
            if response.len() < room / 2 {
                response.shrink_to_fit();
            }
            Ok(response)
        });
        read.await.inspect_err(|error| {
            if error.kind() == ErrorKind::InvalidData && self.0.state.with(|it| it.damaged.insert(name.clone())) {
                tracing::error!(blob = %name.path(), %error, "blob copy damaged; repairing it from other copies");
                self.call_for_repair();
            }
        })
    }

    /// Reads all of a copy.
    pub(crate) async fn verify(&self, name: &CopyName) -> io::Result<()> {
        for from in (0..u64::MAX).step_by(CHUNK_BYTES) {
            let response = self.read(name, from..from + CHUNK_BYTES as u64).await?;
            if response.len() < CHUNK_BYTES {
                break;
            }
        }
        Ok(())
    }

    /// Confirms a copy to a node that wants to remove its own. That node has marked its copy as leaving, so of two
    /// nodes that request this of each other one is refused, whatever their views.
    async fn keep(&self, name: CopyName) -> io::Result<()> {
        let view = self.0.cluster.view();
        let is_leaving = self.0.state.with(|it| it.leaving.contains(&name));
        if is_leaving || !view.homes(name.partition()).contains(&view.me) {
            return Err(io::Error::other("the copy is leaving this node"));
        }
        self.verify(&name).await?;
        self.disk(move |files| files.sync_name(&name)).await
    }

    pub(crate) async fn remove(&self, name: CopyName) -> io::Result<()> {
        let (copy, _locked) = (name.clone(), self.lock(name.partition()).await);
        let removed = self.disk(move |files| files.remove(&copy)).await?;
        self.0.state.with(|state| {
            state.damaged.remove(&name);
            state.tallies.entry(name.partition()).or_default().subtract(removed);
        });
        Ok(())
    }

    pub(crate) async fn list_here(&self, partition: u16) -> io::Result<Vec<ListedCopy>> {
        let copies = self.disk(move |files| files.list(partition)).await?.into_iter();
        Ok(self.0.state.with(|state| {
            let listed = |(name, facts)| ListedCopy {
                is_damaged: state.damaged.contains(&name),
                name,
                facts,
            };
            copies.map(listed).collect()
        }))
    }
}
