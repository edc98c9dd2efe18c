//! Configuration of a node's parts.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::Knobs;
use cluster::meta::Member;
use cluster::transport::{NodeId, Transport};
use engine::EngineError;
use entity::registry::Registry;
use quic::endpoint::Deliver;
use quic::identity::IdentityError;
use raft::machine::Watch;
use raft::timing::Timing;
use tasks::NodeContext;
use wal::LogError;
use wal::folder::Folder;

use super::stamp::StampError;

/// What a node is made of.
pub struct Plan {
    /// Which node.
    pub node: NodeId,
    /// Its name, which its data folder says too.
    pub name: String,
    /// The members that found the meta group. Empty for a node that joins.
    pub founders: Vec<Member>,
    /// The cluster, by its name.
    pub cluster: String,
    /// Its data folder. Rows are in its folder `rows`.
    pub folder: PathBuf,
    /// Where its log is: usually the folder `log` of the data folder.
    pub log: LogFolder,
    /// How rows are kept.
    pub engine: engine_fjall::Options,
    /// Threads that run groups and shards, 1 at least.
    pub threads: usize,
    /// Opens the way to the other nodes.
    pub connect: Connect,
    /// What can be run.
    pub registry: Arc<Registry>,
    /// Limits of the executors.
    pub knobs: Knobs,
    /// Time and sizes of the groups.
    pub timing: Timing,
    /// A node that is silent for so long holds nothing any more.
    pub replace_after: Duration,
    /// How much of the disk it takes, and leaves.
    pub room: Room,
    /// Told of every change of rows.
    pub watch: Watch,
    /// Told when the node cannot go on, and why. What it does from then on cannot be trusted.
    pub on_failure: OnFailure,
}

/// Told when a node cannot go on.
pub type OnFailure = Arc<dyn Fn(&str) + Send + Sync>;

/// Opens the way to the other nodes, as a part of the node, and hands what comes from them to the node.
pub type Connect = Box<dyn FnOnce(&NodeContext, Deliver) -> Result<Arc<dyn Transport>, StartError>>;

/// How much of a disk a node takes, and leaves.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Room {
    /// Bytes of the log above which it is shortened: what a node reads again when it starts.
    pub log_bytes_max: u64,
    /// Below so many bytes free nothing new is taken but what makes room. The engine should refuse below
    /// half of it: what was taken before still finds room.
    pub free_bytes_min: u64,
}

impl Default for Room {
    fn default() -> Self {
        Self { log_bytes_max: 512 << 20, free_bytes_min: 1 << 30 }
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
    /// It cannot prove who it is.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// There is no way to the other nodes.
    #[error("connections to other nodes cannot be set up: {0}")]
    Connect(#[from] quic::endpoint::StartError),
    /// Its supervisor does not start.
    #[error("the node does not start: {0}")]
    Node(String),
}
