//! Writes that continue through the phases of a benchmark, and the benchmarks of drains and splits.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use boot::world;
use clap::Args;
use cluster::slots::ShardId;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::connection::{HttpLoadConnection, ProbeOutcome, ProbeWrite};
use super::load::{Latencies, SendSchedule};
use super::operator::{BenchOperatorClient, ReportedShardMap, ServedError};
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// The case that all others are compared with: only the writes run.
const CALM: &str = "calm";

/// Unmeasured time at the start.
const WARM_UP: Duration = Duration::from_secs(2);

/// Probes that are written.
const PROBES: u64 = 10_000;

/// Clients that write to all nodes, and the phases so far.
pub(super) struct PhasedWriters {
    pace: Arc<SendSchedule>,
    clients: JoinSet<Vec<WriteSample>>,
    map: ReportedShardMap,
    progress: BenchProgress,
    /// When each case was measured.
    cases: BTreeMap<&'static str, Vec<Range<Instant>>>,
}

pub struct WriteSample {
    pub shard: ShardId,
    pub due: Instant,
    pub ended: Instant,
    /// The code, if it has failed.
    pub error: Option<String>,
}

impl PhasedWriters {
    /// Starts the clients and warms up. Without a rate each client writes again when it is answered.
    pub(super) async fn start(
        cluster: &TargetCluster,
        rate: Option<u64>,
        in_flight: u16,
        progress: &BenchProgress,
    ) -> Self {
        let pace = Arc::new(SendSchedule::until_stopped(rate, WARM_UP));
        let (mut clients, map) = (JoinSet::new(), Arc::new(cluster.map.clone()));
        for url in cluster.map.urls.values().cycle().take(in_flight.into()) {
            let http = HttpLoadConnection::new(url, &cluster.token);
            clients.spawn(write(http, Arc::clone(&map), Arc::clone(&pace)));
        }
        progress.sleep("warming up", WARM_UP).await;
        let (map, progress) = (cluster.map.clone(), progress.clone());
        Self { pace, clients, map, progress, cases: BTreeMap::new() }
    }

    /// Measures the writes alone.
    pub(super) async fn calm(&mut self, duration: Duration) {
        let began = Instant::now();
        self.progress.sleep(CALM, duration).await;
        self.cases.entry(CALM).or_default().push(began..Instant::now());
    }

    /// Measures the writes while `work` runs.
    pub(super) async fn during<T>(
        &mut self,
        case: &'static str,
        work: impl Future<Output = Result<T, ServedError>>,
    ) -> Result<T, ServedError> {
        self.progress.begin(case);
        let began = Instant::now();
        let done = work.await?;
        self.cases.entry(case).or_default().push(began..Instant::now());
        Ok(done)
    }

    /// Stops the clients. `errors` without a case counts all failed writes, also those between phases.
    pub(super) async fn figures(self, bench: &'static str) -> Vec<BenchFigure> {
        self.pace.stop();
        self.progress.within("");
        self.progress.begin("waiting for the last answers");
        let mut samples: Vec<_> =
            self.pace.join(self.clients).await.into_iter().flatten().collect();
        samples.sort_unstable_by_key(|it| it.ended);
        let mut errors = BTreeMap::from([("", 0)]);
        let missed = self.pace.missed().map(|_| "never_sent");
        for code in samples.iter().filter_map(|it| it.error.as_deref()).chain(missed) {
            for case in ["", code] {
                *errors.entry(case).or_default() += 1;
            }
        }
        let figure = |case: &str, (metric, value, unit)| BenchFigure {
            case: case.to_owned(),
            ..BenchFigure::new(bench, metric, value, unit)
        };
        let shards: Vec<_> = self.map.leaders.keys().copied().collect();
        let calm = self.cases.get(CALM).map_or(0.0, |it| rate(&samples, it));
        let mut figures = Vec::new();
        for (case, phases) in &self.cases {
            figures.extend(metrics(&samples, phases, &shards, calm).map(|it| figure(case, it)));
        }
        figures.extend(errors.into_iter().map(|it| figure(it.0, ("errors", as_float(it.1), "1"))));
        figures
    }
}

async fn write(
    mut http: HttpLoadConnection,
    map: Arc<ReportedShardMap>,
    pace: Arc<SendSchedule>,
) -> Vec<WriteSample> {
    let (mut samples, value) = (Vec::new(), Arc::<str>::from("v".repeat(64)));
    while let Some(due) = pace.due().await {
        let probe = world::chance() % PROBES;
        let write = ProbeWrite { probe, value: Arc::clone(&value), key: String::new() };
        let error = match http.write(&write).await {
            ProbeOutcome::Done(_) => None,
            ProbeOutcome::Again(code) | ProbeOutcome::Refused(code) => Some(code),
        };
        samples.push(WriteSample { shard: map.shard(probe), due, ended: Instant::now(), error });
    }
    samples
}

/// Name, value and unit of each figure of a case. `calm` is the rate to compare with.
fn metrics(
    samples: &[WriteSample],
    phases: &[Range<Instant>],
    shards: &[ShardId],
    calm: f64,
) -> [(&'static str, f64, &'static str); 7] {
    let (mut took, mut pauses) = (Latencies::default(), Latencies::default());
    for phase in phases {
        let within = samples.iter().filter(|it| phase.contains(&it.due));
        within.for_each(|it| took.push(it.ended - it.due));
        for shard in shards {
            pauses.push(pause(samples, *shard, phase));
        }
    }
    let (took, pauses, rate) = (took.sorted(), pauses.sorted(), rate(samples, phases));
    [
        ("duration_s", seconds(phases) / as_float(phases.len() as u64), "s"),
        ("rate", rate, "1/s"),
        ("share", 100.0 * rate / calm, "%"),
        ("p99_ms", took.ms(990), "ms"),
        ("max_ms", took.ms(1_000), "ms"),
        ("pause_p50_ms", pauses.ms(500), "ms"),
        ("pause_p99_ms", pauses.ms(990), "ms"),
    ]
}

fn seconds(phases: &[Range<Instant>]) -> f64 {
    phases.iter().map(|it| (it.end - it.start).as_secs_f64()).sum()
}

/// Acknowledged writes per second.
fn rate(samples: &[WriteSample], phases: &[Range<Instant>]) -> f64 {
    let done = samples.iter().filter(|it| it.error.is_none());
    let count = done.filter(|it| phases.iter().any(|phase| phase.contains(&it.ended))).count();
    as_float(count as u64) / seconds(phases)
}

/// Longest time between two acknowledgements of a shard that overlaps a phase. `samples` are in the order of their ends.
pub fn pause(samples: &[WriteSample], shard: ShardId, phase: &Range<Instant>) -> Duration {
    let done = samples.iter().filter(|it| it.shard == shard && it.error.is_none());
    let (mut last, mut longest) = (None, Duration::ZERO);
    // A shard that never answers again pauses until the end of the phase.
    for ended in done.map(|it| it.ended).chain([phase.end]) {
        if ended >= phase.start {
            longest = longest.max(ended - last.unwrap_or(phase.start));
        }
        if ended >= phase.end {
            break;
        }
        last = Some(ended);
    }
    longest
}

/// Concurrent clients: enough that a shard that pauses does not hold up the writes to the others.
const DRAIN_IN_FLIGHT: u16 = 512;

/// Drains and undrains one node after the other. Clients keep writing to all nodes, and retry nothing.
#[derive(Args, Clone, Debug)]
pub(crate) struct DrainBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Requests per second, at fixed times.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Number of drains.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Duration of the measurement before each drain, to compare with.
    #[arg(long, value_name = "SECONDS", default_value_t = 3,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl DrainBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, _spawned) = self.target.spawn("its nodes are drained", progress).await?;
        let mut phases =
            PhasedWriters::start(&cluster, Some(self.rate), DRAIN_IN_FLIGHT, progress).await;
        let nodes = cluster.map.names.values().zip(cluster.map.urls.values());
        for (round, (name, url)) in (1..=self.rounds).zip(nodes.cycle()) {
            progress.within(format!("round {round} of {}, {name}: ", self.rounds));
            let operator = BenchOperatorClient::new(url, &cluster.token)?;
            phases.calm(Duration::from_secs(self.seconds)).await;
            phases.during("drain", operator.drain(name)).await?;
            phases.during("undrain", operator.undrain(name)).await?;
        }
        Ok(phases.figures("drain").await)
    }
}

/// Concurrent clients: enough that a shard that pauses does not hold up the writes to the others.
const SPLIT_IN_FLIGHT: u16 = 512;

/// Splits each shard once. Clients keep writing to all nodes, and retry nothing.
#[derive(Args, Clone, Debug)]
pub(crate) struct SplitBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Requests per second, at fixed times.
    #[arg(long, value_name = "NUMBER", default_value_t = 2_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    /// Duration of the measurement before each split, to compare with.
    #[arg(long, value_name = "SECONDS", default_value_t = 3,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

impl SplitBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (cluster, _spawned) = self.target.spawn("its shards are split", progress).await?;
        let mut phases =
            PhasedWriters::start(&cluster, Some(self.rate), SPLIT_IN_FLIGHT, progress).await;
        let nodes = cluster.map.names.values().zip(cluster.map.urls.values());
        for (shard, (name, url)) in cluster.map.leaders.keys().zip(nodes.cycle()) {
            progress.within(format!("shard {}: ", shard.0));
            phases.calm(Duration::from_secs(self.seconds)).await;
            let operator = BenchOperatorClient::new(url, &cluster.token)?;
            phases.during("split", operator.split(*shard)).await?;
            // The new shard joins a shared group, which must not count as calm.
            phases.during("migration", operator.rebalanced(name)).await?;
        }
        Ok(phases.figures("split").await)
    }
}
