//! One machine: its disk, its clock, and the node that runs on it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use cluster::meta::RaftMember;
use cluster::transport::NodeId;
use engine::{Engine, MemoryDisk};
use entity::Time;
use entity::registry::Registry;
use fdb::model::FdbModel;
use raft::machine::ApplyCallback;
use runtime::client::Client;
use runtime::clock::WallClock;
use runtime::disk::DiskMonitor;
use runtime::node::{Node, NodeSetup};
use tasks::{BlockingPool, ClockDrift, Moment, NodeContext, Shared};
use tokio::sync::Notify;
use tokio::time::Instant;
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::{Appender, WalOptions, WalWriter};

use super::cluster::LivelockDetector;
use super::network::{SimulatedNetwork, SimulatedSocket};
use super::plan::NodeSeedPlan;
use crate::chance::Rng;
use crate::world::cluster::BEGINNING;

/// Free bytes on a disk that is about to be full.
const SPACE_BYTES: u64 = 100;

/// The parts of a stopped machine that may be corrupted.
#[derive(Clone, Copy, Debug)]
pub struct CorruptionTarget {
    /// Whether all other nodes have the entries at the end of its log.
    pub is_spare: bool,
    /// A group whose log is purged, so that its rows cannot be rebuilt from it.
    pub purged: Option<u32>,
}

/// A machine, on or off.
pub struct SimulatedMachine {
    pub node: NodeId,
    folder: MemoryFolder,
    /// The real content of the log's disk, if the disk lies.
    truth: Option<MemoryFolder>,
    disk: MemoryDisk,
    /// The engine with the disk's contents after a crash; it must not be opened twice.
    engine: Option<Arc<dyn Engine>>,
    chance: Rng,
    lives: u64,
    /// How long an fsync takes at most, in microseconds.
    sync_micros: Arc<Shared<u64>>,
    /// Extra latency of every fsync.
    sync_delay: Arc<Shared<Duration>>,
    clock: Arc<NodeClock>,
    /// When the power was cut. Clocks keep running meanwhile.
    off_since: Instant,
    is_on: Arc<AtomicBool>,
    /// Whether its process must exit because its disk fails.
    is_doomed: Arc<AtomicBool>,
    /// Whether the last write to its log may be corrupted or lost, with nothing to show that the disk had finished it.
    is_end_lost: bool,
    /// Tracks whether its disk is nearly full.
    room: Arc<DiskMonitor>,
    /// The node, while the machine is on.
    pub running: Option<SimulatedNode>,
}

/// How a disk fails.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DiskFailure {
    /// The next fsync of the log fails.
    Sync,
    /// The log runs out of space, and has no reserve.
    Space,
    /// A flush of the rows fails.
    Rows,
}

impl DiskFailure {
    pub const ALL: [Self; 3] = [Self::Sync, Self::Space, Self::Rows];
}

/// A node that runs.
pub struct SimulatedNode {
    pub node: Node,
    /// The context that its tasks share.
    pub context: NodeContext,
    /// The entry point for requests.
    pub client: Client,
    pub rows: Arc<dyn Engine>,
    /// Whether it refuses new clients, because it is shutting down.
    pub is_closed: bool,
    /// Its cluster time.
    pub clock: Arc<dyn WallClock>,
    pub log: Appender,
}

/// Parts that all nodes of a world share.
pub struct SharedNodeSetup {
    /// When the world began.
    pub began: Instant,
    pub plan: NodeSeedPlan,
    pub net: SimulatedNetwork,
    /// `FoundationDB`, if it is the ledger.
    pub database: Option<FdbModel>,
    pub livelock: Arc<LivelockDetector>,
    pub registry: Arc<Registry>,
    /// The members that found the meta group.
    pub founders: Vec<RaftMember>,
}

/// The clock of one node: true time, by its drift, and wrong by its skew and its jump.
struct NodeClock {
    context: Shared<Option<(NodeContext, Moment)>>,
    /// Time that had elapsed when the node started.
    before: Shared<Duration>,
    skew_micros: AtomicI64,
    jump_micros: Arc<AtomicI64>,
    livelock: Arc<LivelockDetector>,
}

impl WallClock for NodeClock {
    fn now(&self) -> Time {
        self.livelock.count();
        let lived =
            self.context.with(|it| it.as_ref().map(|(context, born)| context.now() - *born));
        let passed = self.before.with(|it| *it) + lived.unwrap_or_default();
        let skew =
            self.skew_micros.load(Ordering::Relaxed) + self.jump_micros.load(Ordering::Relaxed);
        Time((BEGINNING + passed).0.saturating_add_signed(skew))
    }
}

impl SimulatedMachine {
    /// A machine with an empty disk, switched off.
    pub fn new(parts: &SharedNodeSetup, node: NodeId) -> Self {
        let clock = NodeClock {
            context: Shared::default(),
            before: Shared::new(parts.began.elapsed()),
            skew_micros: AtomicI64::new(0),
            jump_micros: Arc::default(),
            livelock: Arc::clone(&parts.livelock),
        };
        Self {
            node,
            folder: MemoryFolder::default(),
            truth: None,
            is_doomed: Arc::default(),
            disk: MemoryDisk::default(),
            engine: None,
            chance: Rng::of(parts.plan.seed, &format!("nodes: machine {}", node.0)),
            lives: 0,
            sync_micros: Arc::new(Shared::new(1_000)),
            sync_delay: Arc::default(),
            clock: Arc::new(clock),
            off_since: Instant::now(),
            is_on: Arc::default(),
            is_end_lost: false,
            room: Arc::default(),
            running: None,
        }
    }

    /// Switches it on. `on_failure` is called when the node gives up.
    pub async fn start(
        &mut self,
        parts: &SharedNodeSetup,
        watch: ApplyCallback,
        on_failure: impl Fn(&str) + Send + Sync + Clone + 'static,
    ) {
        self.lives += 1;
        let limit = parts.plan.faults.drift.unsigned_abs();
        let drift = i32::try_from(self.chance.below(2 * u64::from(limit) + 1)).expect("small");
        let drift = ClockDrift(drift - parts.plan.faults.drift.abs());
        let context = NodeContext::new(self.chance.draw(), drift);
        self.is_on = Arc::new(AtomicBool::new(true));
        self.clock.before.with(|before| *before += self.off_since.elapsed());
        self.clock.context.with(|it| *it = Some((context.clone(), context.now())));
        let (appender, is_log_broken) = self.open_log(&context, parts, on_failure.clone());
        let engine = self.engine.take().unwrap_or_else(|| Arc::new(self.disk.open()));
        let rows = Arc::clone(&engine);
        let member = RaftMember { node: self.node.0, life: 1 };
        let setup = NodeSetup {
            node: self.node,
            meta: member,
            founders: parts.founders.clone(),
            context: context.clone(),
            transport: Arc::new(SimulatedSocket {
                me: self.node,
                net: parts.net.clone(),
                is_on: Arc::clone(&self.is_on),
            }),
            clock: Arc::clone(&self.clock) as Arc<dyn WallClock>,
            appender: appender.clone(),
            is_log_broken,
            engine,
            fdb: parts.fdb(),
            offload: BlockingPool::inline(),
            handlers: BlockingPool::inline(),
            monitor: None,
            registry: Arc::clone(&parts.registry),
            knobs: parts.plan.knobs.clone(),
            timing: parts.plan.timing,
            replace_after: parts.plan.replace_after,
            disk: Arc::clone(&self.room),
            log_bytes_max: parts.plan.log_bytes_max,
            watch,
        };
        let excused = self.excused(on_failure);
        let failed = move || excused("a node gave up");
        let node = context.scope(Node::start(setup, failed)).await.expect("the runtime runs");
        let clock = node.clock();
        let client = Client::new(&node, Arc::clone(&clock));
        let (log, is_closed) = (appender, false);
        self.running = Some(SimulatedNode { node, context, client, rows, is_closed, clock, log });
    }

    fn open_log(
        &self,
        context: &NodeContext,
        parts: &SharedNodeSetup,
        on_failure: impl Fn(&str) + Send + Sync + 'static,
    ) -> (Appender, bool) {
        let folder: Arc<dyn Folder> = Arc::new(self.folder.clone());
        let submitted = Arc::new(Notify::new());
        let notify = Arc::clone(&submitted);
        let segment_bytes = parts.plan.segment_bytes;
        let options =
            WalOptions { segment_bytes, tail_bytes: 100_000, ..WalOptions::new(context.seed()) };
        let opened = wal::open(&folder, &options, move || notify.notify_one());
        let (appender, writer, recovered) = opened.expect("a log of this release");
        let chance = Shared::new(Rng::of(context.seed(), "fsync"));
        let (limit, delay) = (Arc::clone(&self.sync_micros), Arc::clone(&self.sync_delay));
        let pause = move || {
            let limit = limit.with(|it| *it);
            chance.with(|chance| {
                let slow = if chance.below(50) == 0 { 10 } else { 1 };
                chance.duration(100..=100 + limit) * slow + delay.with(|it| *it)
            })
        };
        context.spawn(write(writer, submitted, pause, self.excused(on_failure)));
        (appender, recovered.may_lack_groups())
    }

    /// Wraps `on_failure`, so that it gets only the failures that no injected fault explains.
    fn excused<F: Fn(&str)>(&self, on_failure: F) -> impl Fn(&str) + use<F> {
        let (disk, is_doomed) = (self.folder.clone(), Arc::clone(&self.is_doomed));
        move |what| {
            if is_doomed.load(Ordering::Relaxed) {
                // Correctly so: data that is not known to be durable does not count.
                disk.halt();
            } else if !disk.is_halted() {
                on_failure(what);
            }
        }
    }

    /// Cuts the power: what no fsync has covered may be gone.
    pub fn kill(&mut self) -> Option<SimulatedNode> {
        let running = self.running.take()?;
        // First the disk, then the tasks: nothing that is acknowledged from now on counts as durable.
        let mut choose = |max| self.chance.below(max);
        // After a failed fsync only the process may end, and the next one reads the log from the cache.
        let keeps_cache =
            self.is_doomed.load(Ordering::Relaxed) && self.folder.has_stale() && choose(2) == 0;
        self.folder =
            if keeps_cache { self.folder.restart() } else { self.folder.crash(&mut choose) };
        if let Some(truth) = self.truth.take() {
            (self.folder, self.is_end_lost) = (truth, true);
        }
        self.disk.set_flush_failing(false);
        self.engine = Some(Arc::new(self.disk.crash(&mut choose)));
        self.clock.context.with(|it| {
            if let Some((context, born)) = it.take() {
                self.clock.before.with(|before| *before += context.now() - born);
            }
        });
        self.off_since = Instant::now();
        self.is_on.store(false, Ordering::Relaxed);
        self.is_doomed = Arc::default();
        running.node.kill();
        Some(running)
    }

    /// Makes the disk of a running machine lose power after `after` more operations. The caller then cuts the machine's
    /// power: see [`SimulatedMachine::is_disk_stopped`].
    pub fn stop_disk_after(&self, after: u64) -> bool {
        if self.running.is_some() {
            self.folder.halt_after(after);
        }
        self.running.is_some()
    }

    /// Makes the disk of a running machine fail. The process has to exit, and the disk then counts as stopped.
    pub fn fail(&self, failure: DiskFailure) -> bool {
        if self.running.is_none() {
            return false;
        }
        self.is_doomed.store(true, Ordering::Relaxed);
        match failure {
            DiskFailure::Sync => self.folder.fail_syncs(1),
            DiskFailure::Space => self.folder.limit(Some(self.folder.bytes() + SPACE_BYTES), false),
            DiskFailure::Rows => self.disk.set_flush_failing(true),
        }
        true
    }

    /// The disk of the log lies, if the machine runs: all writes from now on are lost in the next crash.
    pub fn lie(&mut self) {
        self.truth = self.running.is_some().then(|| self.folder.copy());
    }

    /// Whether the power of its disk has failed, or its log has stopped as it should.
    pub fn is_disk_stopped(&self) -> bool {
        self.folder.is_halted()
    }

    /// Whether its disk has pending work.
    pub fn is_writing(&self) -> bool {
        self.folder.has_pending()
    }

    /// Corrupts or deletes a byte of the log, or the rows of a group, while the machine is off. The end of the log is
    /// corrupted only if all other nodes have its entries.
    pub fn rot(&mut self, weak: CorruptionTarget) -> String {
        let purged = weak.purged.filter(|_| self.chance.flips());
        if purged.is_some() || self.chance.flips() {
            self.rot_rows(purged)
        } else {
            self.rot_log(weak)
        }
    }

    /// With a purged group, the damage hits rows that the log cannot rebuild.
    fn rot_rows(&mut self, purged: Option<u32>) -> String {
        let Some(engine) = &self.engine else { return "nothing".to_owned() };
        let groups = engine.groups();
        if groups.is_empty() {
            return "nothing".to_owned();
        }
        let (group, _) = *self.chance.pick(&groups);
        if purged.is_some() || self.chance.below(4) == 0 {
            let group = purged.unwrap_or(group);
            engine.remove(group).expect("rows in memory");
            return format!("the rows of group {group}: they are gone");
        }
        self.disk.damage(group, "bit rot");
        format!("the rows of group {group}")
    }

    fn rot_log(&mut self, weak: CorruptionTarget) -> String {
        let names = self.folder.names().expect("files in memory");
        if names.is_empty() {
            return "nothing".to_owned();
        }
        let last = names.last().filter(|_| self.chance.flips());
        let name = last.unwrap_or_else(|| self.chance.pick(&names)).clone();
        // The zeros behind it are preallocated for the next batches.
        let written = read(&self.folder, &name).iter().rposition(|it| *it != 0);
        let length = written.map_or(0, |last| last as u64 + 1);
        // Behind the header: a foreign segment stops a node, until an operator intervenes.
        let mut at = 24 + self.chance.below(length.saturating_sub(24).max(1));
        if self.chance.flips() {
            // Aims at the last batches.
            at = at.max(length.saturating_sub(1 + self.chance.below(1_000)));
        }
        let broken = self.folder.copy();
        let (what, is_followed) = if self.chance.flips() {
            let from = self.chance.below(length.max(1));
            broken.misdirect(&name, from, at);
            // A valid-looking batch after it may be part of the copied bytes.
            (format!("what stood at {from} of {name} stands at {at} too"), false)
        } else {
            broken.flip(&name, at, 1);
            (format!("byte {at} of {name}"), is_followed(&broken, &name, at))
        };
        let is_end = names.last() == Some(&name) && !is_followed;
        if is_end && !weak.is_spare {
            // Damage at the end loses entries, and another node may have lost them already.
            return self.rot_rows(None);
        }
        (self.folder, self.is_end_lost) = (broken, is_end);
        what
    }

    /// Whether the tail of its log may have been lost undetectably. Resets the flag.
    pub fn forgets(&mut self) -> bool {
        std::mem::take(&mut self.is_end_lost)
    }

    /// The rows of a group can no longer be read. Returns whether there are any.
    pub fn decay(&self, group: u32) -> bool {
        self.running.is_some() && self.disk.damage(group, "bit rot")
    }

    /// Sets the longest duration of an fsync.
    pub fn set_faults(&self, sync_micros: u64) {
        self.sync_micros.with(|it| *it = sync_micros);
    }

    /// Adds this delay to every fsync from now on.
    pub fn delay_syncs(&self, delay: Duration) {
        self.sync_delay.with(|it| *it = delay);
    }

    /// Makes the disk nearly full, or frees it. With `is_overrun` rows do not fit any more.
    pub fn fill(&self, is_full: bool, is_overrun: bool) {
        self.room.set_full(is_full);
        self.disk.set_full(is_overrun);
    }

    /// The clock jumps.
    pub fn skew(&self, micros: i64) {
        self.clock.skew_micros.store(micros, Ordering::Relaxed);
    }

    /// How far the clock is ahead beyond its skew, in microseconds.
    pub(super) fn clock_jump(&self) -> Arc<AtomicI64> {
        Arc::clone(&self.clock.jump_micros)
    }

    /// Whether the clock has jumped, and not back.
    pub fn is_skewed(&self) -> bool {
        self.clock.skew_micros.load(Ordering::Relaxed) != 0
    }
}

/// Writes the submitted batches, with simulated fsync latency.
async fn write(
    mut writer: WalWriter,
    submitted: Arc<Notify>,
    pause: impl Fn() -> Duration + Send,
    on_failure: impl Fn(&str) + Send,
) {
    loop {
        submitted.notified().await;
        loop {
            match writer.write() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => return on_failure(&error.to_string()),
            }
            tokio::time::sleep(pause()).await;
            if let Err(error) = writer.sync() {
                return on_failure(&error.to_string());
            }
        }
    }
}

/// Whether a reader of a segment can detect that the damaged part was once complete.
fn is_followed(folder: &MemoryFolder, name: &str, at: u64) -> bool {
    wal::record::is_followed(&read(folder, name), usize::try_from(at).expect("within it"))
}

fn read(folder: &MemoryFolder, name: &str) -> Vec<u8> {
    let file = folder.open(name).expect("files in memory");
    let mut bytes =
        vec![0; usize::try_from(file.length().expect("files in memory")).expect("small")];
    file.read_at(0, &mut bytes).expect("files in memory");
    bytes
}
