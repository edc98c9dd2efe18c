//! Nodes are killed while clients write: how long shards are unavailable, and whether writes are lost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use boot::world;
use clap::Args;
use cluster::slots::ShardId;
use rustix::process::Signal;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::connection::{HttpLoadConnection, NO_ANSWER, ProbeOutcome, ProbeWrite, WriteConnection};
use super::load::Latencies;
use super::operator::{ReportedShardMap, ServedError, SettleCondition};
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Clients of each shard.
const CLIENTS: u64 = 4;

/// How long the cluster is left alone before a node is killed: copies catch up, leaders move back.
const CALM: Duration = Duration::from_secs(5);

/// How long after a kill the availability of shards is observed.
const WATCHED: Duration = Duration::from_secs(10);

/// Most attempts to read a probe's final count.
const LAST_TRIES: u64 = 40;

/// Kills nodes of a cluster that is started for this, the one first that leads most shards, and checks
/// every command that was acknowledged.
#[derive(Args, Clone, Debug)]
pub(crate) struct FailoverBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of kills.
    #[arg(long, value_name = "NUMBER", default_value_t = 20)]
    kills: u32,
}

/// State shared by all clients.
struct FailoverClientState {
    nodes: NodeEndpoints,
    is_over: AtomicBool,
}

/// A client's observations of the probe that only it writes.
pub struct FailoverObservations {
    shard: ShardId,
    probe: u64,
    /// When each write began and was acknowledged.
    pub acknowledged: Vec<(Instant, Instant)>,
    /// Acknowledged writes that the probe's count lacks.
    pub lost: u64,
    /// Writes that the probe counts more than once.
    pub duplicates: u64,
    /// Retryable attempts and those with an unknown outcome, by their codes.
    errors: BTreeMap<String, u64>,
    /// Refused attempts, by error code. There should be none.
    refused: BTreeMap<String, u64>,
}

pub struct KilledNode {
    at: Instant,
    led: Vec<ShardId>,
}

impl FailoverBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, mut spawned) =
            self.target.spawn("their processes are killed", progress).await?;
        let (urls, heard) = watch::channel(spawned.urls());
        let is_over = AtomicBool::new(false);
        let nodes = NodeEndpoints { token: cluster.token.clone(), urls: heard };
        let crew = Arc::new(FailoverClientState { nodes, is_over });
        let mut clients = JoinSet::new();
        for (shard, probe) in probes(&cluster.map) {
            clients.spawn(Arc::clone(&crew).work(shard, probe));
        }
        let mut kills = Vec::new();
        for number in 1..=self.kills {
            progress.within(format!("kill {number} of {}: ", self.kills));
            progress.sleep("letting nodes rest", CALM).await;
            kills.push(kill(&mut spawned, &cluster, &urls, progress).await?);
        }
        progress.within("");
        progress.sleep("letting nodes rest", CALM).await;
        crew.is_over.store(true, Ordering::Relaxed);
        let mut seen = clients.join_all().await;
        progress.begin_items("checking what was acknowledged", seen.len() as u64);
        for it in &mut seen {
            crew.look(it).await?;
            progress.advance();
        }
        figures(&kills, &seen)
    }
}

/// Picks [`CLIENTS`] probes in each shard.
fn probes(map: &ReportedShardMap) -> Vec<(ShardId, u64)> {
    let mut missing: BTreeMap<ShardId, u64> = map.leaders.keys().map(|it| (*it, CLIENTS)).collect();
    let mut probes = Vec::new();
    // Use fresh probes: those of another run have counts already.
    for probe in world::chance() >> 1.. {
        let shard = map.shard(probe);
        if let Some(left @ 1..) = missing.get_mut(&shard) {
            *left -= 1;
            probes.push((shard, probe));
        }
        if missing.values().all(|it| *it == 0) {
            break;
        }
    }
    probes
}

/// Kills the node that leads most shards, and waits until it is back.
async fn kill(
    spawned: &mut SpawnedCluster,
    cluster: &TargetCluster,
    urls: &watch::Sender<Vec<String>>,
    progress: &BenchProgress,
) -> Result<KilledNode, ServedError> {
    let map = ReportedShardMap::settled(&spawned.urls(), &cluster.token, SettleCondition::Serving)
        .await?;
    let busiest = map.busiest().map(|(node, name)| (node, name.to_owned()));
    let empty = || ServedError::Other("the cluster has no node that could be killed".to_owned());
    let (node, name) = busiest.ok_or_else(empty)?;
    let led = map.leaders.iter().filter(|(_, leader)| **leader == node);
    let led: Vec<_> = led.map(|(shard, _)| *shard).collect();
    spawned.end(&name, Signal::KILL)?;
    let at = Instant::now();
    urls.send_replace(spawned.urls());
    progress.sleep(format!("watching {} shards that {name} led", led.len()), WATCHED).await;
    progress.begin(format!("waiting until {name} is back"));
    spawned.wait_for_all().await?;
    urls.send_replace(spawned.urls());
    Ok(KilledNode { at, led })
}

impl FailoverClientState {
    /// Writes in sequence, and retries each write until it is acknowledged. The last one in flight is left to
    /// [`FailoverClientState::look`].
    async fn work(self: Arc<Self>, shard: ShardId, probe: u64) -> FailoverObservations {
        let mut seen = FailoverObservations::new(shard, probe);
        let (mut ways, mut turn) = (BTreeMap::new(), probe);
        while !self.is_over.load(Ordering::Relaxed) {
            let (write, began) = (seen.next(), Instant::now());
            let counted = loop {
                turn += 1;
                let outcome = self.nodes.attempt(&mut ways, turn, &write).await;
                if let Ok(counted) = seen.hear(outcome) {
                    break counted;
                }
                if self.is_over.load(Ordering::Relaxed) {
                    return seen;
                }
                sleep(PAUSE).await;
            };
            seen.check(counted);
            seen.acknowledged.push((began, Instant::now()));
        }
        seen
    }

    /// Makes a final write, to check that the probe has counted exactly the acknowledged ones.
    async fn look(&self, seen: &mut FailoverObservations) -> Result<(), ServedError> {
        let (write, mut ways, mut last) = (seen.next(), BTreeMap::new(), String::new());
        for turn in 0..LAST_TRIES {
            match seen.hear(self.nodes.attempt(&mut ways, turn, &write).await) {
                Ok(counted) => {
                    seen.check(counted);
                    return Ok(());
                }
                Err(code) => last = code,
            }
            sleep(PAUSE).await;
        }
        Err(ServedError::Other(format!("a probe does not answer in the end: {last}")))
    }
}

impl FailoverObservations {
    pub fn new(shard: ShardId, probe: u64) -> Self {
        let (acknowledged, errors, refused) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        Self { shard, probe, acknowledged, lost: 0, duplicates: 0, errors, refused }
    }

    /// The probe's expected count after the next write.
    fn number(&self) -> u64 {
        self.acknowledged.len() as u64 + 1
    }

    /// The next write. It is the same until it is acknowledged, as a repeat has to be.
    pub fn next(&self) -> ProbeWrite {
        let (probe, number) = (self.probe, self.number());
        ProbeWrite { probe, value: number.to_string().into(), key: format!("{probe:x}-{number}") }
    }

    /// Records the outcome of an attempt. Returns the probe's count, or the error code.
    pub fn hear(&mut self, outcome: ProbeOutcome) -> Result<u64, String> {
        let (counts, code) = match outcome {
            ProbeOutcome::Done(counted) => return Ok(counted),
            ProbeOutcome::Again(code) => (&mut self.errors, code),
            ProbeOutcome::Refused(code) => (&mut self.refused, code),
        };
        *counts.entry(code.clone()).or_default() += 1;
        Err(code)
    }

    /// Compares the probe's count after a write with the expected one.
    pub fn check(&mut self, counted: u64) {
        self.lost += self.number().saturating_sub(counted);
        self.duplicates += counted.saturating_sub(self.number());
    }
}

pub fn figures(
    kills: &[KilledNode],
    seen: &[FailoverObservations],
) -> Result<Vec<BenchFigure>, ServedError> {
    let mut away = Latencies::default();
    for KilledNode { at, led } in kills {
        for shard in led {
            let clients = seen.iter().filter(|it| it.shard == *shard);
            let ends = clients.flat_map(|it| &it.acknowledged).filter(|(began, _)| began >= at);
            let first = ends
                .map(|(_, end)| *end)
                .min()
                .ok_or_else(|| ServedError::Other(format!("shard {} never came back", shard.0)))?;
            away.push(first - *at);
        }
    }
    let mut took = Latencies::default();
    seen.iter().flat_map(|it| &it.acknowledged).for_each(|(began, end)| took.push(*end - *began));
    let sum = |of: fn(&FailoverObservations) -> u64| as_float(seen.iter().map(of).sum());
    let (shards, writes) = (away.len(), took.len());
    let (away, took) = (away.sorted(), took.sorted());
    let figure = |metric, value, unit| BenchFigure::new("failover", metric, value, unit);
    let of = |case: &str, it: BenchFigure| BenchFigure { case: case.to_owned(), ..it };
    let mut figures = vec![
        figure("kills", as_float(kills.len() as u64), "1"),
        figure("shards_led", as_float(shards), "1"),
        figure("p50_ms", away.ms(500), "ms"),
        figure("p99_ms", away.ms(990), "ms"),
        figure("p999_ms", away.ms(999), "ms"),
        figure("max_ms", away.ms(1_000), "ms"),
        figure("lost", sum(|it| it.lost), "1"),
        figure("duplicates", sum(|it| it.duplicates), "1"),
        of("writes", figure("acknowledged", as_float(writes), "1")),
        of("writes", figure("p99_ms", took.ms(990), "ms")),
        of("writes", figure("p999_ms", took.ms(999), "ms")),
        of("writes", figure("max_ms", took.ms(1_000), "ms")),
    ];
    let errors = by_code(seen, |it| &it.errors);
    let refused = by_code(seen, |it| &it.refused);
    for (metric, codes) in [("errors", errors), ("refused", refused)] {
        figures.push(figure(metric, as_float(codes.values().sum()), "1"));
        let each = |(code, count)| of(code, figure(metric, as_float(count), "1"));
        figures.extend(codes.into_iter().map(each));
    }
    Ok(figures)
}

/// Count of each code over all clients.
fn by_code(
    seen: &[FailoverObservations],
    of: fn(&FailoverObservations) -> &BTreeMap<String, u64>,
) -> BTreeMap<&str, u64> {
    let mut all = BTreeMap::new();
    for (code, count) in seen.iter().flat_map(of) {
        *all.entry(&**code).or_default() += count;
    }
    all
}

/// How long a client waits for an answer before it tries another node, under the same key.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(250);

/// Pause of a client before it tries again.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

/// The current addresses of the nodes.
#[derive(Clone, Debug)]
pub(super) struct NodeEndpoints {
    pub(super) token: String,
    /// The current client URL of each node.
    pub(super) urls: watch::Receiver<Vec<String>>,
}

impl NodeEndpoints {
    /// Sends a write to the next node in turn. `ways` are the client's open connections.
    pub(super) async fn attempt(
        &self,
        ways: &mut BTreeMap<String, WriteConnection>,
        turn: u64,
        write: &ProbeWrite,
    ) -> ProbeOutcome {
        let url = {
            let urls = self.urls.borrow();
            let at = turn.checked_rem(urls.len() as u64).and_then(|it| usize::try_from(it).ok());
            at.and_then(|at| urls.get(at)).cloned()
        };
        let Some(url) = url else { return ProbeOutcome::Again("no_node".to_owned()) };
        let new = || WriteConnection::Http(HttpLoadConnection::new(&url, &self.token));
        let way = ways.entry(url.clone()).or_insert_with(new);
        match timeout(ATTEMPT_TIMEOUT, way.write(write)).await {
            Ok(outcome) => outcome,
            Err(_late) => {
                ways.remove(&url);
                ProbeOutcome::Again(NO_ANSWER.to_owned())
            }
        }
    }
}
