//! Configuration of a node's parts.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::ExecutorLimits;
use cluster::meta::Member;
use cluster::transport::{NodeId, Transport};
use engine::EngineError;
use entity::registry::Registry;
use fdb::Fdb;
use quic::endpoint::Deliver;
use quic::identity::IdentityError;
use raft::machine::ApplyCallback;
use raft::timing::Timing;
use tasks::NodeContext;
use wal::LogError;
use wal::folder::Folder;

use super::stamp::StampError;

/// Configuration of a node's parts.
pub struct AssemblyConfig {
    /// The id of the node.
    pub node: NodeId,
    /// Its name, which its data folder says too.
    pub name: String,
    /// The members that found the meta group. Empty for a node that joins.
    pub founders: Vec<Member>,
    /// The cluster, by its name.
    pub cluster: String,
    /// Its data folder. Rows are in its folder `rows`.
    pub folder: PathBuf,
    /// Location of the log: usually the folder `log` of the data folder.
    pub log: LogFolder,
    /// Options of the storage engine.
    pub engine: engine_fjall::Options,
    /// `FoundationDB`, if it is the ledger.
    pub fdb: Option<Fdb>,
    /// Threads that run groups and shards, 1 at least.
    pub threads: usize,
    /// Opens the transport to the other nodes.
    pub connect: ConnectTransport,
    /// The kinds of entities that the node runs.
    pub registry: Arc<Registry>,
    /// Limits of the executors.
    pub knobs: ExecutorLimits,
    /// Time and sizes of the groups.
    pub timing: Timing,
    /// A node that is silent for so long is assigned no replicas.
    pub replace_after: Duration,
    /// Limits of disk usage and caches.
    pub room: DiskLimits,
    /// Notified of every change of rows.
    pub watch: ApplyCallback,
    /// Called with the reason of a fatal error. The node cannot be trusted from then on.
    pub on_failure: OnFailure,
}

/// Callback for a fatal error of a node.
pub type OnFailure = Arc<dyn Fn(&str) + Send + Sync>;

/// Opens the transport as a part of the node, and delivers incoming messages to the node.
pub type ConnectTransport =
    Box<dyn FnOnce(&NodeContext, Deliver) -> Result<Arc<dyn Transport>, StartError>>;

/// Limits of a node's disk usage and caches.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct DiskLimits {
    /// Bytes of the log above which it is shortened: what a node reads again when it starts.
    pub log_bytes_max: u64,
    /// Below so many free bytes only deletes are accepted. The engine should refuse below half of it, so
    /// that writes accepted earlier still find room.
    pub free_bytes_min: u64,
    /// Most bytes in the log's cache, and also in the read cache.
    pub cache_bytes_max: usize,
}

impl Default for DiskLimits {
    fn default() -> Self {
        Self { log_bytes_max: 512 << 20, free_bytes_min: 1 << 30, cache_bytes_max: 64 << 20 }
    }
}

/// Opens the folder of a log.
pub type LogFolder = Box<dyn FnOnce(&Path) -> io::Result<Arc<dyn Folder>>>;

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder is another node's, or damaged.
    #[error(transparent)]
    Stamp(#[from] StampError),
    /// The system refuses threads or timers.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The log is not opened.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The rows are not opened.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The node's certificate cannot be issued.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The transport does not open.
    #[error("connections to other nodes cannot be set up: {0}")]
    Connect(#[from] quic::endpoint::StartError),
    /// The node's supervisor does not start.
    #[error("the node does not start: {0}")]
    Node(String),
}
