//! Nodes with much data are killed and restarted: how long they take to catch up, and what clients notice.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use boot::probe::VALUE_BYTES_MAX;
use boot::world;
use clap::Args;
use rustix::process::Signal;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::connection::{ProbeOutcome, ProbeWrite, WriteConnection};
use super::failover::{NodeEndpoints, PAUSE};
use super::load::{Latencies, SendSchedule};
use super::operator::{ReplicaPositions, ReportedShardMap, ServedError, SettleCondition};
use super::spawned::SpawnedCluster;
use super::target::TargetOptions;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Clients, each of which waits for one command.
const CLIENTS: u64 = 64;

/// Unmeasured time at the start, while the written data still moves from the log to rows.
const WARM_UP: Duration = Duration::from_secs(15);

/// Measured time before the kill.
const CALM: Duration = Duration::from_secs(20);

/// Requests sent this long before the kill may have been in flight, and count neither as before nor as after it.
const UNDER_WAY: Duration = Duration::from_secs(1);

/// Duration of the failover itself, which the benchmark `failover` measures.
const FAILOVER: Duration = Duration::from_secs(3);

/// Measured time after the node has caught up.
const AFTER: Duration = Duration::from_secs(10);

/// Timeout for a node to catch up: a minute more than is ever reported as good.
const TIMEOUT: Duration = Duration::from_mins(5);

/// Poll interval for the replicas.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Kills nodes that hold much data, of a cluster that is started for this, one after the other, while commands come at
/// a fixed rate.
#[derive(Args, Clone, Debug)]
pub(crate) struct RestartBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Data written before the measurement, in MiB. Every node holds a replica.
    #[arg(long, value_name = "MIB", default_value_t = 1_024,
          value_parser = clap::value_parser!(u64).range(1..=65_536))]
    data: u64,
    /// Commands per second during the measurement.
    #[arg(long, value_name = "NUMBER", default_value_t = 500,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Number of kills of the node that leads most shards.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u32).range(1..=100))]
    kills: u32,
}

type RestartPhase = fn(&RestartTimes) -> Range<Instant>;

/// The due time of a successful command, and the time of its acknowledgement.
type CompletedWrite = (Instant, Instant);

struct RestartTimes {
    killed: Instant,
    back: Instant,
    caught_up: Instant,
}

impl RestartTimes {
    /// The end of the measurement.
    fn end(&self) -> Instant {
        self.caught_up.max(self.killed + FAILOVER) + AFTER
    }
}

impl RestartBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, mut spawned) =
            self.target.spawn("a process of it is killed", progress).await?;
        let (urls, heard) = watch::channel(spawned.urls());
        let nodes = NodeEndpoints { token: cluster.token.clone(), urls: heard };
        fill(&nodes, self.data * 1_024 * 1_024, progress).await?;
        let duration = WARM_UP + (CALM + TIMEOUT) * self.kills;
        let pace = Arc::new(SendSchedule::new(Some(self.rate), WARM_UP, duration));
        let mut clients = JoinSet::new();
        for _ in 0..CLIENTS {
            clients.spawn(work(nodes.clone(), Arc::clone(&pace)));
        }
        progress.sleep("warming up", WARM_UP).await;
        let mut kills = Vec::new();
        for _ in 0..self.kills {
            progress.sleep("measuring before a kill", CALM).await;
            progress.begin("waiting until the node that was killed is back, and has everything");
            kills.push(restart(&mut spawned, &nodes, &urls).await?);
            progress.sleep("measuring after it", AFTER).await;
        }
        pace.stop();
        progress.begin("waiting for the last answers");
        let mut done = Vec::new();
        for part in pace.join(clients).await {
            done.extend(part?);
        }
        // Commands that no client was free to send have taken at least until now.
        let now = Instant::now();
        done.extend(pace.missed().map(|due| (due, now)));
        let used = ReplicaPositions::ask(&spawned.urls(), &nodes.token).await?.used_bytes;
        Ok(figures(&kills, &done, used))
    }
}

/// Writes `bytes` bytes, each part under a name of its own.
pub(super) async fn fill(
    nodes: &NodeEndpoints,
    bytes: u64,
    progress: &BenchProgress,
) -> Result<(), ServedError> {
    let count = bytes / VALUE_BYTES_MAX as u64;
    progress.begin_items("writing values", count);
    let left = Arc::new(AtomicU64::new(count));
    let mut clients = JoinSet::new();
    for client in 0..CLIENTS {
        let (nodes, left, progress) = (nodes.clone(), Arc::clone(&left), progress.clone());
        clients.spawn(async move {
            let mut ways = BTreeMap::new();
            let value: Arc<str> = "v".repeat(VALUE_BYTES_MAX).into();
            let take = |it: u64| it.checked_sub(1);
            while left.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok() {
                let probe = world::chance();
                let write = ProbeWrite { probe, value: value.clone(), key: format!("{probe:x}") };
                until_done(&nodes, &mut ways, client, &write).await?;
                progress.advance();
            }
            Ok::<_, ServedError>(())
        });
    }
    clients.join_all().await.into_iter().collect()
}

/// Retries a write at one node after the other until it succeeds, for at most [`TIMEOUT`].
async fn until_done(
    nodes: &NodeEndpoints,
    ways: &mut BTreeMap<String, WriteConnection>,
    first: u64,
    write: &ProbeWrite,
) -> Result<(), ServedError> {
    let (began, mut turn) = (Instant::now(), first);
    loop {
        match nodes.attempt(ways, turn, write).await {
            ProbeOutcome::Done(_) => return Ok(()),
            ProbeOutcome::Again(code) if began.elapsed() > TIMEOUT => {
                let what = format!("a write is not done after {TIMEOUT:?}: {code}");
                return Err(ServedError::Other(what));
            }
            ProbeOutcome::Again(_) => sleep(PAUSE).await,
            ProbeOutcome::Refused(code) => {
                return Err(ServedError::Other(format!("a write was refused: {code}")));
            }
        }
        turn = turn.wrapping_add(1);
    }
}

/// Sends a write at each due time.
async fn work(
    nodes: NodeEndpoints,
    pace: Arc<SendSchedule>,
) -> Result<Vec<CompletedWrite>, ServedError> {
    let (mut ways, mut done) = (BTreeMap::new(), Vec::new());
    while let Some(due) = pace.due().await {
        let probe = world::chance();
        let write = ProbeWrite { probe, value: "v".into(), key: format!("{probe:x}") };
        until_done(&nodes, &mut ways, probe, &write).await?;
        done.push((due, Instant::now()));
    }
    Ok(done)
}

/// Kills the node that leads most shards, and waits until it has restarted and caught up.
async fn restart(
    spawned: &mut SpawnedCluster,
    nodes: &NodeEndpoints,
    urls: &watch::Sender<Vec<String>>,
) -> Result<RestartTimes, ServedError> {
    let map =
        ReportedShardMap::settled(&spawned.urls(), &nodes.token, SettleCondition::Serving).await?;
    let empty = || ServedError::Other("the cluster has no node that could be killed".to_owned());
    let (node, name) = map.busiest().ok_or_else(empty)?;
    spawned.end(name, Signal::KILL)?;
    let killed = Instant::now();
    urls.send_replace(spawned.urls());
    spawned.wait_for_all().await?;
    let back = Instant::now();
    urls.send_replace(spawned.urls());
    let goal = ReplicaPositions::ask(&spawned.urls(), &nodes.token).await?.led;
    while killed.elapsed() < TIMEOUT {
        let copies = ReplicaPositions::ask(&spawned.urls(), &nodes.token).await?;
        let is_there = |(shard, applied): (&u32, &u64)| copies.has(node, *shard, *applied);
        if goal.iter().all(is_there) {
            return Ok(RestartTimes { killed, back, caught_up: Instant::now() });
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(ServedError::Other(format!("node {name} does not catch up within {TIMEOUT:?}")))
}

fn figures(kills: &[RestartTimes], done: &[CompletedWrite], used: u64) -> Vec<BenchFigure> {
    let figure = |metric, value, unit| BenchFigure::new("restart", metric, value, unit);
    let longest = |until: fn(&RestartTimes) -> Instant| {
        let took = kills.iter().map(|it| until(it) - it.killed).max();
        took.unwrap_or_default().as_secs_f64()
    };
    let mut figures = vec![
        figure("data_per_node", as_float(used) / 1e6, "MB"),
        figure("serves_after_s", longest(|it| it.back), "s"),
        figure("caught_up_after_s", longest(|it| it.caught_up), "s"),
    ];
    // The whole restart, then its parts: two nodes serve, the third catches up, leadership returns to it.
    let parts: [(_, RestartPhase); 5] = [
        ("calm", |it| it.killed - CALM..it.killed - UNDER_WAY),
        ("restart", |it| it.killed + FAILOVER..it.end()),
        ("opening", |it| it.killed + FAILOVER..it.back),
        ("catching_up", |it| it.back..it.caught_up),
        ("handing_back", |it| it.caught_up..it.end()),
    ];
    for (case, part) in parts {
        let parts: Vec<_> = kills.iter().map(part).collect();
        let is_within = |due| parts.iter().any(|part| part.contains(due));
        let mut took = Latencies::default();
        done.iter().filter(|(due, _)| is_within(due)).for_each(|(due, end)| took.push(*end - *due));
        let took = took.sorted();
        let of = |metric, of_thousand| {
            let figure = figure(metric, took.ms(of_thousand), "ms");
            BenchFigure { case: case.to_owned(), ..figure }
        };
        figures.extend([of("p50_ms", 500), of("p99_ms", 990), of("max_ms", 1_000)]);
    }
    figures
}
