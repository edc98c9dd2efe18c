//! The store on one node: its state, and how it asks other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::stream::{self, Stream, StreamExt, TryStreamExt};
use object_store::path::Path;
use runtime::report::BlobCopies;
use tasks::{Moment, NodeContext, Offload, Shared};
use tokio::sync::{Mutex, MutexGuard, Semaphore};

use crate::replication::census::Census;
use crate::replication::cluster::{BlobCluster, MembershipView};
use crate::replication::files::ReplicaDir;
use crate::replication::name::{Name, PARTITIONS};
use crate::replication::repair::{EXAMPLES_MAX, PartitionSummary};
use crate::replication::wire::{Request, Response, decode, encode};

/// How long a node may take to answer, besides the time for its disk.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The slowest disk that is waited for, in bytes per second.
const DISK_BYTES_PER_SECOND_MIN: u64 = 10 << 20;

/// Most chunks on their way to or from one node. The queue of a connection has room for four times as many.
const CHUNKS_IN_FLIGHT_MAX: usize = 16;

/// For how long a node whose disk was full is passed over.
const FULL_TTL: Duration = Duration::from_mins(1);

/// What the store of a node is made of.
pub struct BlobReplicasConfig {
    /// The folder for its copies. It is created if need be.
    pub folder: PathBuf,
    /// The other nodes.
    pub cluster: Box<dyn BlobCluster>,
    /// Timers, random numbers and tasks.
    pub context: NodeContext,
    /// Threads for the disk.
    pub offload: Offload,
    /// Most bytes that its repair copies or verifies in a second.
    pub repair_bytes_per_second: u64,
}

/// The replicated blob store, as one node uses and serves it. Clones share state.
#[derive(Clone)]
pub struct Replicas(pub(crate) Arc<BlobReplicasInner>);

pub(crate) struct BlobReplicasInner {
    pub(crate) cluster: Box<dyn BlobCluster>,
    pub(crate) context: NodeContext,
    pub(crate) repair_bytes_per_second: u64,
    pub(crate) state: Shared<BlobReplicasState>,
    files: Arc<ReplicaDir>,
    offload: Offload,
    windows: Shared<BTreeMap<NodeId, Arc<Semaphore>>>,
    partitions: Vec<Mutex<()>>,
}

/// In-memory state, which may be lost in a restart.
#[derive(Default)]
pub(crate) struct BlobReplicasState {
    /// How many bytes each upload has staged here, and when the last ones came.
    pub(crate) uploads: BTreeMap<u64, (u64, Moment)>,
    /// Copies that have failed a checksum. Their other blocks are still read.
    pub(crate) damaged: BTreeSet<Name>,
    /// Copies that are removed if the homes of their blobs confirm theirs.
    pub(crate) leaving: BTreeSet<Name>,
    /// What the repair has found in each partition, with the writes and deletes since.
    pub(crate) tallies: BTreeMap<u16, PartitionSummary>,
    /// The view in which the repair has last begun to look at the copies.
    pub(crate) begun: Option<MembershipView>,
    /// The view in which the repair has last looked at every copy. None while it has to look again.
    pub(crate) checked: Option<MembershipView>,
    /// What it could not do then.
    pub(crate) failure: Option<String>,
    /// When nodes have last said that their disks are full.
    pub(crate) full: BTreeMap<NodeId, Moment>,
    /// Whether it has to look again, at a copy that it may have passed.
    pub(crate) is_due: bool,
    /// Whether the repair of all nodes has to.
    pub(crate) is_due_everywhere: bool,
    /// Whether it has handed a copy over since the nodes last changed.
    pub(crate) has_handed_over: bool,
    /// None once it has ended.
    pub(crate) census: Option<Census>,
}

impl BlobReplicasState {
    /// Whether the repair has yet to begin a pass in this view.
    pub(crate) fn is_new(&self, view: &MembershipView) -> bool {
        self.begun.as_ref().is_none_or(|it| !it.is_like(view))
    }
}

impl Replicas {
    /// Opens the store of a node. Have it [answer](Self::answer) other nodes, and [repair](Self::repair). Blocks.
    ///
    /// # Errors
    ///
    /// The folder cannot be used.
    pub fn open(setup: BlobReplicasConfig) -> io::Result<Self> {
        let BlobReplicasConfig { folder, cluster, context, offload, repair_bytes_per_second } =
            setup;
        let (files, windows) = (Arc::new(ReplicaDir::new(&folder)?), Shared::default());
        let census = files.is_census_due().then(Census::default);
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
    pub(crate) fn targets(&self, view: &MembershipView, name: &Name) -> Vec<NodeId> {
        let (now, mut without) = (self.0.context.now(), view.down.clone());
        self.0.state.with(|state| {
            state.full.retain(|_, at| now - *at < FULL_TTL);
            without.extend(state.full.keys());
        });
        let targets = view.placed(name.partition(), &without);
        // They may have room again.
        if targets.len() < view.quorum() {
            view.placed(name.partition(), &view.down)
        } else {
            targets
        }
    }

    /// Has all nodes look for missing and damaged copies soon.
    pub(crate) fn call_for_repair(&self) {
        self.0.state.with(|it| (it.is_due, it.is_due_everywhere) = (true, true));
    }

    /// Keeps others from changing the files of a partition, so that its tally agrees with them.
    pub(crate) async fn lock(&self, partition: u16) -> MutexGuard<'_, ()> {
        self.0.partitions[usize::from(partition)].lock().await
    }

    /// Does something with the disk.
    pub(crate) async fn disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&ReplicaDir) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let files = Arc::clone(&self.0.files);
        self.0.offload.run(move || work(&files)).await?
    }

    /// Asks any node something that has no bytes of a blob.
    pub(crate) async fn ask(&self, node: NodeId, request: &Request) -> io::Result<Response> {
        Ok(self.send(node, encode(request, &[]).into(), 0).await?.0)
    }

    /// Sends a request that writes or reads a chunk, when there is room for it.
    pub(crate) async fn send_chunk(
        &self,
        node: NodeId,
        request: Bytes,
        disk_bytes: u64,
    ) -> io::Result<(Response, Bytes)> {
        let new = || Arc::new(Semaphore::new(4 * CHUNKS_IN_FLIGHT_MAX));
        let window = self.0.windows.with(|it| Arc::clone(it.entry(node).or_insert_with(new)));
        // The chunks of a long write have a quarter of the size.
        let quarters =
            if request.len() / crate::replication::upload::WRITE_BYTES == 1 { 1 } else { 4 };
        let _permit = window.acquire_many(quarters).await.expect("it is never closed");
        self.send(node, request, disk_bytes).await
    }

    /// Sends a request for which the node has to read or sync `disk_bytes`.
    pub(crate) async fn send(
        &self,
        node: NodeId,
        request: Bytes,
        disk_bytes: u64,
    ) -> io::Result<(Response, Bytes)> {
        let limit = ANSWER_TIMEOUT + Duration::from_secs(disk_bytes / DISK_BYTES_PER_SECOND_MIN);
        match self.0.cluster.call(node, request, limit).await.and_then(decode) {
            None => Err(io::Error::other(format!("node {} does not answer", node.0))),
            Some((Response::Failed(why), _)) => {
                Err(io::Error::other(format!("node {}: {why}", node.0)))
            }
            Some((Response::Full, _)) => {
                self.0.state.with(|it| it.full.insert(node, self.0.context.now()));
                Err(io::Error::other(format!("the disk of node {} is nearly full", node.0)))
            }
            Some(answer) => Ok(answer),
        }
    }
}

impl fmt::Display for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the disks of the nodes")
    }
}

impl fmt::Debug for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Replicas(..)")
    }
}
