//! Small commands through the gateway, each committed by a quorum before it is answered, and linearizable reads.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use boot::world::{self, MachineCpuTime, TimeUsage};
use clap::{Args, ValueEnum};
use futures::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::connection::{
    BaselineProcesses, Etcd, HttpLoadConnection, MultiplexedSocket, NO_ANSWER, ProbeOutcome,
    ProbeWrite, WireProtocol, WriteConnection,
};
use super::load::{Latencies, SendSchedule};
use super::operator::{ReportedShardMap, ServedError};
use super::perf::PerfControl;
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Unmeasured time at the start.
const WARM_UP: Duration = Duration::from_secs(3);

/// Connections to each node that sockets use.
const SOCKETS: usize = 2;

/// Default number of probes.
const PROBES: u64 = 10_000;

/// Measures durable commands through the front door of a cluster.
#[derive(Args, Clone, Debug)]
pub(crate) struct DurableBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Protocol of the requests. Several are measured in turn, each on a cluster of its own if one is
    /// started.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "http")]
    wire: Vec<WireProtocol>,
    /// Measures linearizable reads instead of writes. Each probe is written once before.
    #[arg(long)]
    reads: bool,
    /// Routing: to any node, or to the leader of the shard.
    #[arg(long, value_enum, value_delimiter = ',',
          default_values_t = [WriteRouting::Random, WriteRouting::Leader])]
    routing: Vec<WriteRouting>,
    /// Number of repetitions.
    #[arg(long, value_name = "NUMBER", default_value_t = 1,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Concurrent clients, each with one command in flight.
    #[arg(long, value_name = "NUMBER", default_value_t = 64,
          value_parser = clap::value_parser!(u64).range(1..=8192))]
    in_flight: u64,
    /// Open-loop load: commands per second at fixed times, whether or not earlier ones have been answered.
    /// Latency counts from the time when a command was due, also if all clients were busy; those that are not
    /// even sent half a minute after the end are errors. The default is a closed loop: each client sends the
    /// next command after the reply.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: Option<u64>,
    /// Number of actors, or keys of a peer. Each command goes to a random one.
    #[arg(long, value_name = "NUMBER", default_value_t = PROBES,
          value_parser = clap::value_parser!(u64).range(PROBES..=100_000_000))]
    actors: u64,
    /// Size of a value in bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 64,
          value_parser = clap::value_parser!(u16).range(1..=4096))]
    value_bytes: u16,
    /// Duration of the measurement, for each routing.
    #[arg(long, value_name = "SECONDS", default_value_t = 10,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// The folder in which npm has installed the server and the SDK of Restate, for `--wire restate`.
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    restate: PathBuf,
    #[command(flatten)]
    perf: PerfControl,
}

/// To which node a command goes.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum WriteRouting {
    /// Any.
    Random,
    /// The one that leads the shard.
    Leader,
}

struct WriteTarget<'a> {
    wire: WireProtocol,
    routing: WriteRouting,
    /// None for etcd and Restate: any member takes any write.
    map: Option<&'a ReportedShardMap>,
    /// Each client's node and connection.
    ways: Vec<(u32, WriteConnection)>,
    /// Resource usage of its processes, if the bench started them.
    used: &'a dyn Fn() -> Option<TimeUsage>,
    progress: &'a BenchProgress,
}

/// State shared by all clients.
struct DurableClientState {
    map: Option<ReportedShardMap>,
    routing: WriteRouting,
    is_reading: bool,
    probes: u64,
    value: Arc<str>,
    pace: SendSchedule,
}

#[derive(Default)]
struct DurableClientStats {
    /// Commands that succeeded in the measured window, whenever they were due.
    done: u64,
    /// Latencies of the measured commands. An unanswered one counts with the time that was waited for it.
    took: Latencies,
    /// Failures of measured commands, by error code.
    errors: BTreeMap<String, u64>,
}

impl DurableBench {
    /// One round over HTTP to any node, with the defaults of the other options.
    pub(super) fn by_default(target: TargetOptions) -> Self {
        let (wire, routing) = (vec![WireProtocol::Http], vec![WriteRouting::Random]);
        Self {
            target,
            wire,
            reads: false,
            routing,
            rounds: 1,
            in_flight: 64,
            rate: None,
            actors: PROBES,
            value_bytes: 64,
            seconds: 10,
            restate: PathBuf::new(),
            perf: PerfControl::default(),
        }
    }

    /// Measures each wire, with each program and routing.
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        if self.reads && self.wire.contains(&WireProtocol::Restate) {
            return Err(ServedError::Other("--reads does not work with Restate".to_owned()));
        }
        let mut figures = Vec::new();
        for round in 1..=self.rounds {
            progress.within(format!("round {round} of {}: ", self.rounds));
            for wire in &self.wire {
                figures.extend(match wire {
                    WireProtocol::Http | WireProtocol::Socket => {
                        let measure =
                            async |it: &TargetOptions| self.of_roost(it, *wire, progress).await;
                        self.target.each_program(measure).await?
                    }
                    WireProtocol::Etcd => self.of_etcd(progress).await?,
                    WireProtocol::Restate => self.of_restate(progress).await?,
                });
            }
        }
        Ok(figures)
    }

    async fn of_roost(
        &self,
        target: &TargetOptions,
        wire: WireProtocol,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let cluster = target.open(progress).await?;
        let used = || cluster.spawned.as_ref().map(SpawnedCluster::used);
        let mut figures = Vec::new();
        for routing in &self.routing {
            let ways = self.ways(wire, *routing, &cluster).await?;
            let map = Some(&cluster.map);
            let subject = WriteTarget { wire, routing: *routing, map, ways, used: &used, progress };
            figures.extend(self.measure(subject).await?);
        }
        Ok(figures)
    }

    async fn of_etcd(&self, progress: &BenchProgress) -> Result<Vec<BenchFigure>, ServedError> {
        let (members, urls) = self.target.open_etcd(progress).await?;
        let used = || members.as_ref().map(BaselineProcesses::used);
        // One connection to each member, as etcd's own client has.
        let connections = try_join_all(urls.iter().map(|it| Etcd::open(it))).await;
        let clients =
            connections.map_err(ServedError::Other)?.into_iter().cycle().take(self.clients());
        let ways = clients.map(|etcd| (0, WriteConnection::Etcd(Box::new(etcd)))).collect();
        let (wire, routing) = (WireProtocol::Etcd, WriteRouting::Random);
        let subject = WriteTarget { wire, routing, map: None, ways, used: &used, progress };
        self.measure(subject).await
    }

    async fn of_restate(&self, progress: &BenchProgress) -> Result<Vec<BenchFigure>, ServedError> {
        let members = self.target.open_restate(&self.restate, progress).await?;
        let urls = members.urls.iter().cycle().take(self.clients());
        let ways =
            urls.map(|url| (0, WriteConnection::Http(HttpLoadConnection::restate(url)))).collect();
        let (wire, routing, used) =
            (WireProtocol::Restate, WriteRouting::Random, || Some(members.used()));
        self.measure(WriteTarget { wire, routing, map: None, ways, used: &used, progress }).await
    }

    fn clients(&self) -> usize {
        usize::try_from(self.in_flight).unwrap_or(usize::MAX)
    }

    async fn measure(&self, subject: WriteTarget<'_>) -> Result<Vec<BenchFigure>, ServedError> {
        let WriteTarget { wire, routing, map, mut ways, used, progress } = subject;
        let (case, duration) = (self.case(wire, routing), Duration::from_secs(self.seconds));
        let value: Arc<str> = "v".repeat(self.value_bytes.into()).into();
        if self.reads {
            progress.begin(format!("{case}: writing the probes"));
            write_all_probes(&mut ways, self.actors, &value).await?;
        }
        let crew = Arc::new(DurableClientState {
            map: map.cloned(),
            routing,
            is_reading: self.reads,
            probes: self.actors,
            value,
            pace: SendSchedule::new(self.rate, WARM_UP, duration),
        });
        let mut clients = JoinSet::new();
        for (node, way) in ways {
            clients.spawn(Arc::clone(&crew).work(node, way));
        }
        progress.sleep(format!("{case}: warming up"), WARM_UP).await;
        let (before, cores) = (used(), MachineCpuTime::now());
        self.perf.record(progress.sleep(format!("{case}: measuring"), duration)).await?;
        let stolen = MachineCpuTime::now().stolen_since(cores);
        let spent = before.zip(used()).map(|(before, after)| after.since(before).cpu);
        progress.begin(format!("{case}: waiting for the last answers"));
        let mut all = DurableClientStats::default();
        crew.pace.join(clients).await.into_iter().for_each(|seen| all.join(seen));
        for due in crew.pace.missed() {
            all.failed("never_sent".to_owned());
            all.took.push(due.elapsed());
        }
        for (code, count) in &all.errors {
            tracing::warn!(case, code, count, "commands failed");
        }
        Ok(self.figures(&case, all, spent, stolen))
    }

    /// Name of the case in figures.
    fn case(&self, wire: WireProtocol, routing: WriteRouting) -> String {
        let name = |it: Option<clap::builder::PossibleValue>| {
            it.map_or_default(|it| it.get_name().to_owned())
        };
        let (wire, to) = (wire.to_possible_value(), routing.to_possible_value());
        let reads = if self.reads { " reads" } else { "" };
        format!("{} {} {}{reads}", name(wire), name(to), self.in_flight)
    }

    async fn ways(
        &self,
        wire: WireProtocol,
        routing: WriteRouting,
        cluster: &TargetCluster,
    ) -> Result<Vec<(u32, WriteConnection)>, ServedError> {
        let mut urls = cluster.map.urls.clone();
        let leads = |node: &u32| cluster.map.leaders.values().any(|it| it == node);
        if routing == WriteRouting::Leader && urls.keys().any(leads) {
            urls.retain(|node, _| leads(node));
        }
        let mut sockets = BTreeMap::new();
        for (node, url) in urls.iter().filter(|_| wire == WireProtocol::Socket) {
            for _ in 0..SOCKETS {
                let socket = MultiplexedSocket::open(url, &cluster.token, None)
                    .await
                    .map_err(ServedError::Other)?;
                sockets.entry(*node).or_insert_with(Vec::new).push(socket);
            }
        }
        let way = |(at, (node, url)): (usize, (&u32, &String))| match sockets.get(node) {
            Some(sockets) => (*node, WriteConnection::Socket(sockets[at % sockets.len()].clone())),
            None => (*node, WriteConnection::Http(HttpLoadConnection::new(url, &cluster.token))),
        };
        let places = urls.iter().cycle().take(self.clients()).enumerate();
        Ok(places.map(|(at, it)| way((at / urls.len(), it))).collect())
    }

    fn figures(
        &self,
        case: &str,
        seen: DurableClientStats,
        cpu: Option<Duration>,
        stolen: f64,
    ) -> Vec<BenchFigure> {
        let took = seen.took.sorted();
        let figure = |metric, value, unit| BenchFigure {
            case: case.to_owned(),
            ..BenchFigure::new("durable", metric, value, unit)
        };
        let mut figures = vec![
            figure("rate", as_float(seen.done) / as_float(self.seconds), "1/s"),
            figure("p50_ms", took.ms(500), "ms"),
            figure("p99_ms", took.ms(990), "ms"),
            figure("p999_ms", took.ms(999), "ms"),
            figure("errors", as_float(seen.errors.values().sum()), "1"),
        ];
        if let Some(cpu) = cpu {
            let cpu = cpu.as_secs_f64() * 1e6 / as_float(seen.done.max(1));
            figures.push(figure("cpu_us_per_op", cpu, "us"));
        }
        figures.push(figure("stolen", stolen, "%"));
        figures
    }
}

/// Writes each probe once, so that reads find a value.
async fn write_all_probes(
    ways: &mut [(u32, WriteConnection)],
    count: u64,
    value: &Arc<str>,
) -> Result<(), ServedError> {
    let step = ways.len();
    let clients = (0..).zip(ways).map(|(first, (_, way))| async move {
        for probe in (first..count).step_by(step) {
            let write = ProbeWrite { probe, value: Arc::clone(value), key: String::new() };
            way.write(&write).await.into_result()?;
        }
        Ok::<_, String>(())
    });
    let written = try_join_all(clients).await.map(drop);
    written.map_err(|code| ServedError::Other(format!("a probe cannot be written: {code}")))
}

impl DurableClientState {
    /// Writes or reads until the schedule ends.
    async fn work(self: Arc<Self>, node: u32, mut way: WriteConnection) -> DurableClientStats {
        let (mut seen, measured) = (DurableClientStats::default(), self.pace.measured());
        while let Some(due) = self.pace.due().await {
            let probe = self.probe(node);
            let outcome = if self.is_reading {
                way.read(probe).await
            } else {
                way.write(&ProbeWrite { probe, value: self.value.clone(), key: String::new() })
                    .await
            };
            let ended = Instant::now();
            let is_done = matches!(outcome, ProbeOutcome::Done(_));
            seen.done += u64::from(is_done && measured.contains(&ended));
            if self.pace.counts(due, ended) {
                seen.hear(outcome, ended - due);
            }
        }
        seen
    }

    /// Any probe, of those that a node leads if that is wanted and it leads any.
    fn probe(&self, node: u32) -> u64 {
        let any = || world::chance() % self.probes;
        let map = self.map.as_ref().filter(|_| self.routing == WriteRouting::Leader);
        let Some(map) = map.filter(|map| map.leaders.values().any(|it| *it == node)) else {
            return any();
        };
        loop {
            let probe = any();
            if map.leaders.get(&map.shard(probe)) == Some(&node) {
                return probe;
            }
        }
    }
}

impl DurableClientStats {
    /// Records the outcome of a measured command.
    fn hear(&mut self, outcome: ProbeOutcome, took: Duration) {
        match outcome {
            ProbeOutcome::Done(_) => self.took.push(took),
            ProbeOutcome::Again(code) | ProbeOutcome::Refused(code) => {
                if code == NO_ANSWER {
                    self.took.push(took);
                }
                self.failed(code);
            }
        }
    }

    fn failed(&mut self, code: String) {
        *self.errors.entry(code).or_default() += 1;
    }

    fn join(&mut self, other: Self) {
        self.done += other.done;
        self.took.join(other.took);
        for (code, count) in other.errors {
            *self.errors.entry(code).or_default() += count;
        }
    }
}
