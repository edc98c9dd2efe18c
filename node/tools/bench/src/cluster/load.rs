//! Founds a cluster, drives commands through it or leaves it idle, and reports the cost.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use boot::assembly::{
    AssembledNode, AssemblyConfig, ConnectTransport, DiskLimits, NodeStartError, die,
};
use boot::world::TimeUsage;
use cluster::executor::ExecutorLimits;
use cluster::meta::api::Found;
use cluster::meta::groups::GroupCount;
use cluster::meta::{MetaEntity, MetaKey, NodeRecord, RaftMember};
use cluster::placement::{PlacementCandidate, place};
use cluster::request::{RequestId, ShardFailure, ShardResponse};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::digest::sha256;
use entity::kind::Kind;
use entity::operation::StepRequest;
use entity::registry::Registry;
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Query, Release};
use raft::timing::RaftTiming;
use runtime::client::Client;
use tasks::NodeContext;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use wal::disk::DiskFolder;

use super::counters::{BenchCounters, CounterSnapshot, FsyncCountingFolder};
use super::network::{connect, connect_by_quic, deliver};
use crate::executor::{Add, BenchCounterEntity, Look};
use crate::figure::{BenchFigure, as_float};
use crate::scratch::BenchFolder;

#[derive(Clone, Debug)]
pub struct ClusterBenchConfig {
    pub nodes: u32,
    /// Number of shards, without the meta group.
    pub shards: u32,
    /// The setting `shards.groups`.
    pub groups: u64,
    /// Copies of each shard.
    pub copies: u8,
    /// Threads of each node that run groups and shards.
    pub threads: usize,
    /// Clients, each with one command in flight. With 0 the cost of idling is measured.
    pub in_flight: u64,
    pub entities: u64,
    /// Duration of the measurement.
    pub duration: Duration,
    pub timing: RaftTiming,
    /// Whether messages go over QUIC and not through queues.
    pub is_quic: bool,
    /// The data folder; without one, a temporary folder.
    pub folder: Option<PathBuf>,
}

impl Default for ClusterBenchConfig {
    fn default() -> Self {
        Self {
            nodes: 3,
            shards: 32,
            groups: 0,
            copies: 3,
            threads: 1,
            in_flight: 512,
            entities: 10_000,
            duration: Duration::from_secs(10),
            timing: RaftTiming::default(),
            is_quic: false,
            folder: None,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ClusterBenchError {
    #[error(transparent)]
    Start(#[from] NodeStartError),
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A shard does not answer through a node.
    #[error("shard {shard} does not answer through node {node}: {last:?}")]
    Silent {
        shard: u32,
        node: usize,
        /// The last failure.
        last: Option<ShardFailure>,
    },
}

/// Unmeasured time at the start, while caches fill and memory grows.
const WARM_UP: Duration = Duration::from_secs(3);

/// Time after the founding until the cluster counts as idle.
const CALM_DOWN: Duration = Duration::from_secs(5);

/// Runs a load on a cluster of its own. Call it outside of every runtime.
pub fn run(load: &ClusterBenchConfig) -> Result<Vec<BenchFigure>, ClusterBenchError> {
    match &load.folder {
        Some(folder) => run_in(load, folder),
        None => run_in(load, BenchFolder::new()?.path()),
    }
}

fn run_in(load: &ClusterBenchConfig, folder: &Path) -> Result<Vec<BenchFigure>, ClusterBenchError> {
    let tally = Arc::new(BenchCounters::default());
    let nodes = InProcessNodes::start(load, folder, &tally)?;
    nodes.found(load)?;
    let figures = if load.in_flight == 0 {
        sleep(CALM_DOWN);
        idle(&nodes, &measure(load, &tally))
    } else {
        drive(load, &nodes, &tally)
    };
    nodes.stop();
    Ok(figures)
}

/// Resources used and work done in an interval.
struct ResourceUsage {
    used: TimeUsage,
    counts: CounterSnapshot,
}

fn measure(load: &ClusterBenchConfig, tally: &BenchCounters) -> ResourceUsage {
    let before = (TimeUsage::by_process(), tally.counts());
    sleep(load.duration);
    let used = TimeUsage::by_process().since(before.0);
    ResourceUsage { used, counts: tally.counts() - before.1 }
}

impl ResourceUsage {
    fn rate(&self, count: u64) -> f64 {
        as_float(count) / self.used.wall.as_secs_f64()
    }

    fn cores_percent(&self) -> f64 {
        100.0 * self.used.cpu.as_secs_f64() / self.used.wall.as_secs_f64()
    }
}

fn idle(nodes: &InProcessNodes, spent: &ResourceUsage) -> Vec<BenchFigure> {
    let groups = nodes.clients[0].router().metadata().assignments.len();
    vec![
        figure("groups", as_float(groups as u64), "1"),
        figure("idle_cpu", spent.cores_percent(), "% of a core"),
        figure("idle_messages", spent.rate(spent.counts.messages), "1/s"),
        figure("idle_fsyncs", spent.rate(spent.counts.syncs), "1/s"),
    ]
}

fn drive(
    load: &ClusterBenchConfig,
    nodes: &InProcessNodes,
    tally: &Arc<BenchCounters>,
) -> Vec<BenchFigure> {
    let crew = Arc::new(ClusterClientState {
        entities: load.entities,
        clients: load.in_flight,
        tally: Arc::clone(tally),
        is_measured: AtomicBool::new(false),
        is_over: AtomicBool::new(false),
    });
    let (latencies, mut heard) = unbounded_channel();
    let places = nodes.running.iter().zip(&nodes.clients).cycle();
    for (number, (running, client)) in (0..load.in_flight).zip(places) {
        let _entered = running.handle().enter();
        let context = running.context();
        let work =
            Arc::clone(&crew).work(number, client.clone(), context.clone(), latencies.clone());
        context.spawn(work);
    }
    drop(latencies);
    sleep(WARM_UP);
    crew.is_measured.store(true, Ordering::Relaxed);
    let spent = measure(load, tally);
    crew.is_measured.store(false, Ordering::Relaxed);
    crew.is_over.store(true, Ordering::Relaxed);
    let mut lasted = Vec::new();
    while let Some(more) = heard.blocking_recv() {
        lasted.extend(more);
    }
    lasted.sort_unstable();
    figures(load, &spent, &lasted)
}

/// `lasted` has the latencies of commands, sorted.
fn figures(
    load: &ClusterBenchConfig,
    spent: &ResourceUsage,
    lasted: &[Duration],
) -> Vec<BenchFigure> {
    let CounterSnapshot { commands, errors, messages, records, applies, syncs } = spent.counts;
    let cpu_us = spent.used.cpu.as_secs_f64() * 1e6;
    let millis = |it: Duration| it.as_secs_f64() * 1e3;
    let total: f64 = lasted.iter().copied().map(millis).sum();
    let late = lasted.get(lasted.len() * 99 / 100).copied().unwrap_or_default();
    let copies = f64::from(load.copies);
    let per = |count: u64, of: u64| as_float(count) / as_float(of.max(1));
    vec![
        figure("rate", spent.rate(commands), "1/s"),
        figure("cpu_us_per_op", cpu_us / as_float(commands.max(1)), "us"),
        figure("cpu", spent.cores_percent(), "% of a core"),
        figure("mean_ms", total / as_float(lasted.len().max(1) as u64), "ms"),
        figure("p99_ms", millis(late), "ms"),
        figure("records", spent.rate(records) / copies, "1/s"),
        figure("ops_per_record", copies * per(commands, records), "1"),
        figure("records_per_apply", per(records, applies), "1"),
        figure("messages_per_op", per(messages, commands), "1"),
        figure("fsyncs", spent.rate(syncs), "1/s"),
        figure("errors", as_float(errors), "1"),
    ]
}

fn figure(metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure::new("cluster", metric, value, unit)
}

/// Attempts to found the cluster and to reach each shard; each is tried for ten seconds.
const ATTEMPTS_MAX: usize = 6;

/// Timeout for shards to reach their preferred leaders.
const SETTLE_MAX: Duration = Duration::from_secs(20);

/// Poll interval for the leaders.
const SETTLE_PAUSE: Duration = Duration::from_millis(100);

/// Counter keys that are searched for one in each shard: many times the largest number of shards.
const COUNTERS_TRIED: u64 = 1 << 16;

/// No node is replaced while something is measured.
const REPLACE_AFTER: Duration = Duration::from_hours(24);

/// The nodes, with a client at each.
pub(super) struct InProcessNodes {
    pub(super) running: Vec<AssembledNode>,
    pub(super) clients: Vec<Client>,
}

impl InProcessNodes {
    /// Starts nodes in folders of their own.
    pub(super) fn start(
        load: &ClusterBenchConfig,
        folder: &Path,
        tally: &Arc<BenchCounters>,
    ) -> Result<Self, ClusterBenchError> {
        let nodes: Vec<_> = (1..=load.nodes).map(NodeId).collect();
        let candidates: Vec<_> =
            nodes.iter().map(|it| PlacementCandidate::new(*it, "", 100)).collect();
        let founders = place(META, &candidates, usize::from(load.copies));
        let founders: Vec<_> =
            founders.iter().map(|it| RaftMember { node: it.0, life: 1 }).collect();
        let mut registry = Registry::default();
        registry.add::<MetaEntity>();
        registry.add::<BenchCounterEntity>();
        registry.settings.set::<GroupCount>(load.groups).expect("the flag has the same range");
        let registry = Arc::new(registry);
        let mut running = Vec::new();
        let mut by_quic = if load.is_quic { connect_by_quic(&nodes)? } else { Vec::new() };
        by_quic.reverse();
        for (node, (wires, arrivals)) in nodes.iter().zip(connect(&nodes, tally)) {
            let through_queues: ConnectTransport = Box::new(move |_, _| Ok(Arc::new(wires)));
            let folder = folder.join(format!("node-{}", node.0));
            let counting = Arc::clone(tally);
            let watching = Arc::clone(tally);
            let plan = AssemblyConfig {
                node: *node,
                name: format!("n{}", node.0),
                founders: founders.clone(),
                cluster: "bench".to_owned(),
                folder,
                log: Box::new(move |path| {
                    let folder = DiskFolder::open(path, 0)?;
                    Ok(Arc::new(FsyncCountingFolder { folder, tally: counting }))
                }),
                engine: engine_fjall::FjallOptions::default(),
                fdb: None,
                threads: load.threads,
                connect: by_quic.pop().unwrap_or(through_queues),
                registry: Arc::clone(&registry),
                knobs: ExecutorLimits::default(),
                timing: load.timing,
                replace_after: REPLACE_AFTER,
                room: DiskLimits::default(),
                watch: Arc::new(move |changed| watching.changed(changed)),
                on_failure: Arc::new(die),
            };
            let started = AssembledNode::start(plan)?;
            deliver(&started, arrivals);
            running.push(started);
        }
        let clients = running.iter().map(AssembledNode::client).collect();
        Ok(Self { running, clients })
    }

    /// Makes them a cluster, and waits until every shard answers through every node.
    pub(super) fn found(&self, load: &ClusterBenchConfig) -> Result<(), ClusterBenchError> {
        self.ask(0, META, |client| {
            let (key, request) = found(load);
            Box::pin(async move { client.command(Caller::Operator, Some(key), request).await })
        })?;
        self.wait_for_metadata();
        for shard in (0..load.shards).map(ShardId) {
            for node in 0..self.running.len() {
                self.ask(node, shard, |client| {
                    Box::pin(async move {
                        let Some(at) = counter_of(&client, shard) else {
                            return ShardResponse::Failure(ShardFailure::NoSuchShard);
                        };
                        let mut answers = client.ask(Caller::Anyone, vec![look(at)]).await;
                        answers.pop().expect("one answer to one question")
                    })
                })?;
            }
        }
        self.settle(load);
        Ok(())
    }

    /// Waits until every node has the cluster metadata, or time is up.
    fn wait_for_metadata(&self) {
        let knows = |client: &Client| client.router().metadata().directory().is_some();
        for _ in 0..SETTLE_MAX.as_millis() / SETTLE_PAUSE.as_millis() {
            if self.clients.iter().all(knows) {
                return;
            }
            sleep(SETTLE_PAUSE);
        }
    }

    /// Retries a request through a node until it has an outcome.
    fn ask(
        &self,
        node: usize,
        shard: ShardId,
        ask: impl Fn(Client) -> futures::future::BoxFuture<'static, ShardResponse>,
    ) -> Result<(), ClusterBenchError> {
        let (running, mut last) = (&self.running[node], None);
        for _ in 0..ATTEMPTS_MAX {
            let asked = ask(self.clients[node].clone());
            match running.handle().block_on(running.context().scope(asked)) {
                ShardResponse::Outcome(_) => return Ok(()),
                ShardResponse::Failure(failure) => last = Some(failure),
            }
            sleep(SETTLE_PAUSE);
        }
        Err(ClusterBenchError::Silent { shard: shard.0, node: node + 1, last })
    }

    /// Waits until every shard has its preferred leader, or time is up.
    fn settle(&self, load: &ClusterBenchConfig) {
        let shards = || (0..load.shards).map(ShardId).chain([META]);
        for _ in 0..SETTLE_MAX.as_millis() / SETTLE_PAUSE.as_millis() {
            if shards().all(|shard| self.is_settled(shard)) {
                return;
            }
            sleep(SETTLE_PAUSE);
        }
        tracing::warn!("leaders are not spread as planned");
    }

    fn is_settled(&self, shard: ShardId) -> bool {
        let metadata = self.clients[0].router().metadata();
        let first = metadata.members(shard).first().copied();
        let at = |it: &&Client| Some(it.router().peers().me().0) == first.map(|it| it.node);
        let hosted = self.clients.iter().find(at).and_then(|it| it.router().hosted(shard));
        hosted.is_some_and(|it| it.inbox.is_some())
    }

    pub(super) fn stop(self) {
        drop(self.clients);
        self.running.into_iter().for_each(AssembledNode::stop);
    }
}

fn found(load: &ClusterBenchConfig) -> (RequestId, StepRequest) {
    let node = |number: u32| NodeRecord {
        name: format!("n{number}"),
        disk: u128::from(number),
        zone: String::new(),
        weight: 100,
        address: String::new(),
        release: Release::NEWEST.0,
    };
    let found = Found {
        name: "bench".to_owned(),
        shards: load.shards,
        copies: load.copies,
        nodes: (1..=load.nodes).map(node).collect(),
    };
    let body = found.encoded(Release::NEWEST);
    let to = EntityAddress { kind: MetaEntity::TAG, key: MetaKey.to_bytes() };
    let (account, fingerprint) = (Id(0), sha256(&body));
    let key = RequestId::outside(account, "found".to_owned(), fingerprint);
    (key, StepRequest { to, tag: Found::TAG, body })
}

/// A counter that lives in a shard, once the client knows of shards.
fn counter_of(client: &Client, shard: ShardId) -> Option<EntityAddress> {
    let directory = client.router().metadata().directory()?;
    (0..COUNTERS_TRIED).map(counter).find(|it| directory.shard_for(it) == Some(shard))
}

/// State shared by all clients.
pub(super) struct ClusterClientState {
    pub(super) entities: u64,
    pub(super) clients: u64,
    pub(super) tally: Arc<BenchCounters>,
    /// Whether latencies are recorded.
    pub(super) is_measured: AtomicBool,
    /// Whether clients must stop.
    pub(super) is_over: AtomicBool,
}

impl ClusterClientState {
    /// Sends one command after the other until the run ends. Reports the latency of each.
    pub(super) async fn work(
        self: Arc<Self>,
        number: u64,
        client: Client,
        context: NodeContext,
        latencies: UnboundedSender<Vec<Duration>>,
    ) {
        let (mut entity, mut lasted) = (number % self.entities, Vec::new());
        while !self.is_over.load(Ordering::Relaxed) {
            let began = context.now();
            let answer = client.command(Caller::Anyone, None, add(entity)).await;
            if self.is_measured.load(Ordering::Relaxed) {
                lasted.push(context.now() - began);
            }
            let is_done = matches!(answer, ShardResponse::Outcome(_));
            let counter = if is_done { &self.tally.commands } else { &self.tally.errors };
            counter.fetch_add(1, Ordering::Relaxed);
            entity = (entity + self.clients) % self.entities;
        }
        // The receiver is gone when the bench ends early.
        latencies.send(lasted).ok();
    }
}

/// The counter of a number.
pub(super) fn counter(number: u64) -> EntityAddress {
    EntityAddress { kind: BenchCounterEntity::TAG, key: number.to_bytes() }
}

fn add(entity: u64) -> StepRequest {
    let body = Add { n: 1 }.encoded(Release::NEWEST);
    StepRequest { to: counter(entity), tag: Add::TAG, body }
}

pub(super) fn look(at: EntityAddress) -> StepRequest {
    let body = Look {}.encoded(Release::NEWEST);
    StepRequest { to: at, tag: Look::TAG, body }
}
