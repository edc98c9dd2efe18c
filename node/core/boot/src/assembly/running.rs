//! A running node: its configuration, and the start and stop of its threads.

use std::io;
use std::path::{Path, PathBuf};
use std::process::abort;
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::ExecutorLimits;
use cluster::meta::RaftMember;
use cluster::transport::{NodeId, Transport};
use engine::{Engine, EngineError};
use engine_fjall::FjallEngine;
use entity::registry::Registry;
use fdb::Fdb;
use quic::endpoint::MessageCallback;
use quic::identity::IdentityError;
use raft::machine::ApplyCallback;
use raft::timing::RaftTiming;
use runtime::client::Client;
use runtime::costs::{CostProfile, WorkClass};
use runtime::disk::DiskMonitor;
use runtime::follow::follower::ShardFollower;
use runtime::node::{Node, NodeSetup};
use tasks::{BlockingPool, ClockDrift, NodeContext, Shared, ThreadPriority};
use tokio::runtime::{Builder, Handle, Runtime};
use wal::folder::Folder;
use wal::thread::WriterThread;
use wal::{Appender, LogError, WalWriter};

use super::disk::{self, FatalErrorCallback};
use super::identity::{DataDirError, DataDirIdentity};
use crate::watchdog::Watchdog;
use crate::world::{self, SystemClock};

/// Most threads that wait for the disk on behalf of groups: flushes, installs, applies that the engine
/// holds back.
const DISK_THREADS_MAX: usize = 4;

/// Most threads for slow handlers, for each processor, or for each worker thread if their number is set.
const HANDLER_THREADS: usize = 8;

/// Fewest worker threads by default: a handler without a yield point holds one, and must delay only its shard.
const WORKER_THREADS_MIN: usize = 2;

/// Most damaged ranges of a log that are reported when it is opened.
const DAMAGE_REPORTED_MAX: usize = 8;

/// Timeout for blocking disk work when a node stops; after it the work is abandoned.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval of the probe for the wait of consensus and the cost of running handlers.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// How late a timer of tokio may fire on an idle runtime.
const TIMER_GRANULARITY: Duration = Duration::from_millis(1);

/// Log entries stay in memory for one to two such periods. Healthy replicas have applied them long before.
const LOG_CACHE_PERIOD: Duration = Duration::from_secs(15);

/// Unused answers stay in the read cache for one to two times this many of those periods.
const READ_CACHE_PERIODS: u32 = 20;

/// A running node.
///
/// Its threads are
///
/// | threads             | do                                                              |
/// |---------------------|-----------------------------------------------------------------|
/// | [`AssemblyConfig::threads`]   | replication of all groups, shards, requests: all that never waits |
/// | 1, `log`            | writes and fsyncs of the log, and their callbacks               |
/// | up to 4, on demand  | blocking work on the rows: flushes, snapshot installs           |
/// | `handlers`, on demand | slow handlers, beside their shards                            |
/// | 1, `watchdog`       | notices handlers that hang                                      |
/// | 1, `engine-keeper`  | seals and sweeps rows                                           |
/// | 2 of fjall          | flushes and compactions                                         |
///
/// Groups and shards share threads on purpose. A record passes through both several times, and each
/// change of threads costs as much as handling some commands does.
pub struct AssembledNode {
    runtime: Runtime,
    node: Node,
    /// The node as the transport sees it, for incoming messages.
    receiver: Arc<Shared<Option<Arc<Node>>>>,
    context: NodeContext,
    appender: Appender,
    log: WriterThread,
}

impl AssembledNode {
    /// Opens a node's storage, and starts it. Call it outside any runtime. After an error nothing is left running.
    pub fn start(plan: AssemblyConfig) -> Result<Self, NodeStartError> {
        DataDirIdentity::check(&plan.folder, &plan.cluster, &plan.name, world::disk())?;
        let (registry, on_failure) = (Arc::clone(&plan.registry), Arc::clone(&plan.on_failure));
        let watchdog =
            Arc::new(Watchdog::start(&plan.folder, registry, move |why| on_failure(why))?);
        let engine = engine_fjall::FjallOptions { turn: plan.node.0, ..plan.engine };
        let engine: Arc<dyn Engine> = Arc::new(open_rows(&plan.folder.join("rows"), engine)?);
        let log = (plan.log)(&plan.folder.join("log"))?;
        let cache_bytes = plan.room.cache_bytes_max;
        let options =
            wal::WalOptions { tail_bytes: cache_bytes, ..wal::WalOptions::new(world::chance()) };
        let (appender, writer, recovered) = wal::open(&log, &options, || {})?;
        report_damage(&recovered);
        let disk = Arc::new(DiskMonitor::default());
        let log = start_writer(writer, Arc::clone(&disk), Arc::clone(&plan.on_failure))?;
        let (workers, handlers_max) = thread_counts(plan.threads);
        let runtime = Builder::new_multi_thread()
            .worker_threads(workers)
            .max_blocking_threads(DISK_THREADS_MAX)
            .thread_name(format!("node-{}", plan.node.0))
            .enable_all()
            .build()?;
        let receiver: Arc<Shared<Option<Arc<Node>>>> = Arc::default();
        let (handle, arrivals) = (runtime.handle().clone(), Arc::clone(&receiver));
        let deliver = Arc::new(move |from, message| {
            // Messages that arrive before the node has started are dropped.
            if let Some(node) = arrivals.with(|it| it.clone()) {
                node.receive(from, message);
            }
        });
        let (context, node) = runtime.block_on(async {
            let context = NodeContext::new(world::chance(), ClockDrift::default());
            let transport = (plan.connect)(&context, deliver)?;
            let (folder, failed) = (plan.folder.clone(), Arc::clone(&plan.on_failure));
            disk.set_reserve(plan.room.free_bytes_min);
            context.spawn(disk::watch(context.clone(), folder, Arc::clone(&disk), failed));
            context.spawn(disk::probe(context.clone(), appender.clone(), Arc::clone(&disk)));
            let setup = NodeSetup {
                node: plan.node,
                meta: RaftMember { node: plan.node.0, life: 1 },
                founders: plan.founders,
                context: context.clone(),
                transport,
                clock: Arc::new(SystemClock),
                appender: appender.clone(),
                is_log_broken: recovered.may_lack_groups(),
                engine,
                fdb: plan.fdb,
                offload: BlockingPool::to(move |work| drop(handle.spawn_blocking(work))),
                handlers: BlockingPool::pool("handlers", handlers_max, ThreadPriority::Interactive),
                monitor: Some(watchdog.clone()),
                registry: plan.registry,
                knobs: plan.knobs,
                timing: plan.timing,
                replace_after: plan.replace_after,
                disk,
                log_bytes_max: plan.room.log_bytes_max,
                watch: plan.watch,
            };
            let failed = move || (plan.on_failure)("a supervised task failed too often");
            let node = context.scope(Node::start(setup, failed)).await;
            Ok::<_, NodeStartError>((context, node.map_err(NodeStartError::Node)?))
        })?;
        receiver.with(|it| *it = Some(Arc::new(node.clone())));
        runtime.spawn(probe_waits(context.clone(), Arc::clone(node.costs())));
        runtime.spawn(context.scope(watchdog.report(Client::new(&node, node.clock()))));
        node.follower().limit_cache(cache_bytes);
        runtime.spawn(age_caches(context.clone(), appender.clone(), node.follower().clone()));
        Ok(Self { runtime, node, receiver, context, appender, log })
    }

    pub fn node(&self) -> &Node {
        &self.node
    }

    pub fn context(&self) -> &NodeContext {
        &self.context
    }

    /// The threads that its tasks run on.
    pub fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    pub fn client(&self) -> Client {
        Client::new(&self.node, self.node.clock())
    }

    /// Stops the node: transfers leadership if there are other nodes, stops the tasks, flushes and closes the log, then
    /// closes the rows.
    pub fn stop(self) {
        self.runtime.block_on(self.context.scope(self.node.leave()));
        self.node.kill();
        self.receiver.with(Option::take);
        self.runtime.shutdown_timeout(STOP_TIMEOUT);
        self.log.stop(&self.appender);
    }
}

fn start_writer(
    writer: WalWriter,
    disk: Arc<DiskMonitor>,
    failed: FatalErrorCallback,
) -> io::Result<WriterThread> {
    let on_sync = move |took| disk.record_sync(took);
    WriterThread::start(writer, on_sync, move |error| failed(&format!("the log: {error}")))
}

fn report_damage(recovered: &wal::WalRecoveryReport) {
    for it in recovered.damage.iter().take(DAMAGE_REPORTED_MAX) {
        tracing::warn!(file = it.file, offset = it.offset, what = it.what, "log damaged");
    }
}

/// The number of worker threads, and the most threads for slow handlers.
fn thread_counts(setting: usize) -> (usize, usize) {
    if setting > 0 {
        return (setting, HANDLER_THREADS * setting);
    }
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    (cores.div_ceil(2).max(WORKER_THREADS_MIN), HANDLER_THREADS * cores)
}

/// Measures how late timers fire on the threads that run Raft, and charges running handlers. It ends with their
/// runtime.
async fn probe_waits(context: NodeContext, costs: Arc<CostProfile>) {
    loop {
        let due = context.now() + PROBE_INTERVAL;
        context.sleep_until(due).await;
        let now = context.now();
        costs.note_wait(now, WorkClass::Consensus, now - (due + TIMER_GRANULARITY));
        costs.charge_running(now);
    }
}

/// Evicts by age, so that the caches hold the working set and do not creep up to their limits. It ends with its runtime.
async fn age_caches(context: NodeContext, appender: Appender, follower: ShardFollower) {
    loop {
        for _ in 0..READ_CACHE_PERIODS {
            context.tick(LOG_CACHE_PERIOD).await;
            appender.age_cache();
        }
        let follower = follower.clone();
        drop(Handle::current().spawn_blocking(move || follower.age_cache()));
    }
}

/// Opens the rows of a node. A folder that cannot be read is set aside under another name: the log, and otherwise other
/// nodes, have what is needed to fill a new one.
fn open_rows(
    folder: &Path,
    options: engine_fjall::FjallOptions,
) -> Result<FjallEngine, NodeStartError> {
    match FjallEngine::open(folder, options) {
        Err(EngineError::Unreadable { what }) => {
            let aside = engine_fjall::set_aside(folder)?;
            tracing::error!(
                what,
                ?aside,
                "engine unreadable; rebuilding rows from the log and other replicas"
            );
            Ok(FjallEngine::open(folder, options)?)
        }
        opened => Ok(opened?),
    }
}

/// Ends the process at once.
pub fn die(what: &str) {
    tracing::error!(what, "fatal error; shutting down");
    abort()
}

pub struct AssemblyConfig {
    pub node: NodeId,
    /// Its name, which must match its data folder.
    pub name: String,
    /// The members that found the meta group. Empty for a node that joins.
    pub founders: Vec<RaftMember>,
    pub cluster: String,
    /// Its data folder. Rows are in its folder `rows`.
    pub folder: PathBuf,
    /// Location of the log: usually the folder `log` of the data folder.
    pub log: LogFolder,
    pub engine: engine_fjall::FjallOptions,
    /// `FoundationDB`, if it is the ledger.
    pub fdb: Option<Fdb>,
    /// Threads that run groups and shards. 0: chosen by the number of processors.
    pub threads: usize,
    /// Opens the transport to the other nodes.
    pub connect: ConnectTransport,
    /// The kinds of entities that the node runs.
    pub registry: Arc<Registry>,
    pub knobs: ExecutorLimits,
    /// Timeouts and size limits of the groups.
    pub timing: RaftTiming,
    /// A node that is unresponsive for this long is assigned no replicas.
    pub replace_after: Duration,
    pub room: DiskLimits,
    /// Notified of every change of rows.
    pub watch: ApplyCallback,
    /// Called with the reason of a fatal error. The node cannot be trusted from then on.
    pub on_failure: FatalErrorCallback,
}

/// Opens the transport as a part of the node, and delivers incoming messages to the node.
pub type ConnectTransport =
    Box<dyn FnOnce(&NodeContext, MessageCallback) -> Result<Arc<dyn Transport>, NodeStartError>>;

/// Limits of a node's disk usage and caches.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct DiskLimits {
    /// Size of the log above which it is truncated, in bytes. It bounds what a node replays at startup.
    pub log_bytes_max: u64,
    /// Below this many free bytes only deletes are accepted. The engine should refuse below half of it, so that writes
    /// accepted earlier still find room.
    pub free_bytes_min: u64,
    /// Most bytes in the log's cache, and also in the read cache.
    pub cache_bytes_max: usize,
}

impl Default for DiskLimits {
    fn default() -> Self {
        Self { log_bytes_max: 512 << 20, free_bytes_min: 1 << 30, cache_bytes_max: 64 << 20 }
    }
}

pub type LogFolder = Box<dyn FnOnce(&Path) -> io::Result<Arc<dyn Folder>>>;

#[derive(Debug, thiserror::Error)]
pub enum NodeStartError {
    /// The data folder is another node's, or damaged.
    #[error(transparent)]
    Stamp(#[from] DataDirError),
    /// Threads or timers cannot be created.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The storage engine cannot be opened.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The node's certificate cannot be issued.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("connections to other nodes cannot be set up: {0}")]
    Connect(#[from] quic::endpoint::QuicStartError),
    #[error("the node does not start: {0}")]
    Node(String),
}
