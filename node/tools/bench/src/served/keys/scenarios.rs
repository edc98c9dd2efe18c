//! Scenarios of `roost-bench keys`. Each has a cluster of its own.

use std::cell::Cell;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tokio::time::Instant;

use super::connection::Endpoint;
use super::load::{
    BOARD, LIST, RedisClientStats, RedisClients, RedisLoad, RedisOperation, StopCondition,
};
use super::redis::{RedisProcesses, benchmark};
use super::stores::Stores;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;
use crate::served::load::SortedLatencies;
use crate::served::operator::ServedError;
use crate::served::target::TargetOptions;

/// Longest warm-up before a round.
const WARM_UP_MAX: Duration = Duration::from_millis(500);

/// The step in which the CPU time of a process is counted.
const CPU_TICK: Duration = Duration::from_millis(10);

/// Measures stores through their Redis ports.
#[derive(Args, Clone, Debug)]
pub(crate) struct KeysBench {
    #[command(flatten)]
    target: TargetOptions,
    /// What is measured.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "durable,volatile,benchmark,ranks,expiry,queue"
    )]
    scenarios: Vec<KeysScenario>,
    /// The Redis that `durable`, `volatile` and `benchmark` compare with. redis-benchmark has to lie beside it.
    #[arg(long, value_name = "FILE", default_value = "redis-server")]
    redis_server: PathBuf,
    /// Layout of the stores.
    #[arg(long, default_value = "single", value_parser = ["single", "sharded"])]
    layout: String,
    /// Connections, spread evenly over the nodes.
    #[arg(long, value_name = "NUMBER", default_value_t = 50,
          value_parser = clap::value_parser!(u16).range(1..=1_000))]
    clients: u16,
    /// Commands in a pipeline; `durable` sends one at a time.
    #[arg(long, value_name = "NUMBER", default_value_t = 16,
          value_parser = clap::value_parser!(u64).range(1..=256))]
    pipeline: u64,
    /// Size of a value in bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 64,
          value_parser = clap::value_parser!(u16).range(1..=4096))]
    value_bytes: u16,
    /// Number of repetitions; figures are their medians.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    /// Duration of a round, for each case. With 0 each client sends one pipeline.
    #[arg(long, value_name = "SECONDS", default_value_t = 3,
          value_parser = clap::value_parser!(u64).range(0..=3_600))]
    seconds: u64,
    /// Number of keys of `durable` and `volatile`.
    #[arg(long = "keys", value_name = "NUMBER", default_value_t = 100_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    key_count: u64,
    /// Number of commands in a round of `benchmark`.
    #[arg(long, value_name = "NUMBER", default_value_t = 500_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    requests: u64,
    /// Number of members in the large sorted set of `ranks`. The small one has a hundredth of them.
    #[arg(long, value_name = "NUMBER", default_value_t = 3_000_000,
          value_parser = clap::value_parser!(u64).range(100..=100_000_000))]
    members: u64,
    /// Number of keys of `expiry`, in each of two stores.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000_000,
          value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    expiring: u64,
    /// How long `expiry` and `ranks` let the cluster settle, and `expiry` then measures it.
    #[arg(long, value_name = "SECONDS", default_value_t = 10,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    idle_seconds: u64,
    /// Number of items that pass through the list of `queue` before it is measured again.
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    items: u64,
    /// Number of items that wait in that list when it is measured last.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    backlog: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum KeysScenario {
    /// SET in a durable store, in turn with a Redis primary and two replicas (appendfsync always, WAIT 1).
    Durable,
    /// Pipelined GET and SET in a volatile store, in turn with one Redis without persistence.
    Volatile,
    /// Volatile GET and SET by redis-benchmark with its default key and value, through one node after the other.
    Benchmark,
    /// Pipelined ZREVRANK of all members, in turn in a large and a small durable sorted set.
    Ranks,
    /// CPU time and commits of an idle cluster, without and with keys that expire in a day.
    Expiry,
    /// Pipelined LPUSH and RPOP on a durable list: at first, after many items, and with a backlog.
    Queue,
}

struct ServerUnderLoad<'a> {
    case: String,
    endpoint: &'a Endpoint,
    load: Cell<RedisLoad>,
    /// CPU time of all its processes.
    cpu: &'a dyn Fn() -> Duration,
}

/// One measurement of a subject.
struct MeasurementRound {
    rate: f64,
    rate_per_cpu: f64,
    errors: u64,
    took: SortedLatencies,
}

type RedisMeasurement = Result<Vec<BenchFigure>, ServedError>;

impl KeysBench {
    pub(crate) async fn run(&self, progress: &BenchProgress) -> RedisMeasurement {
        let mut figures = Vec::new();
        for scenario in &self.scenarios {
            let (stores, _) = Stores::start(&self.target, &self.layout, progress).await?;
            figures.extend(match scenario {
                KeysScenario::Durable => self.durable(&stores, progress).await?,
                KeysScenario::Volatile => self.volatile(&stores, progress).await?,
                KeysScenario::Benchmark => self.benchmark(&stores, progress).await?,
                KeysScenario::Ranks => self.ranks(&stores, progress).await?,
                KeysScenario::Expiry => self.expiry(&stores, progress).await?,
                KeysScenario::Queue => self.queue(&stores, progress).await?,
            });
        }
        Ok(figures)
    }

    async fn durable(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let (redis, primary) = RedisProcesses::durable(&self.redis_server).await?;
        let store = stores.durable().await?;
        let load = |operation| RedisLoad { depth: 1, ..self.load(operation) };
        let (of_roost, of_redis) = (|| stores.cpu(), || redis.cpu());
        let pair = [
            ServerUnderLoad::new("durable set roost", &store, load(RedisOperation::Set), &of_roost),
            ServerUnderLoad::new(
                "durable set redis",
                &primary,
                load(RedisOperation::SetAndWait),
                &of_redis,
            ),
        ];
        self.compare(pair, progress).await
    }

    async fn volatile(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let (redis, server) = RedisProcesses::volatile(&self.redis_server).await?;
        let store = stores.volatile().await?;
        progress.begin(format!("writing {} keys", self.key_count));
        for endpoint in [&store, &server] {
            self.send(endpoint, self.load(RedisOperation::Set), self.key_count).await?;
        }
        let (of_roost, of_redis) = (|| stores.cpu(), || redis.cpu());
        let mut figures = Vec::new();
        for (name, operation) in [("get", RedisOperation::Get), ("set", RedisOperation::Set)] {
            let load = self.load(operation);
            let pair = [
                ServerUnderLoad::new(&format!("volatile {name} roost"), &store, load, &of_roost),
                ServerUnderLoad::new(&format!("volatile {name} redis"), &server, load, &of_redis),
            ];
            figures.extend(self.compare(pair, progress).await?);
        }
        Ok(figures)
    }

    async fn benchmark(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let (redis, server) = RedisProcesses::volatile(&self.redis_server).await?;
        let (store, mut figures) = (stores.volatile().await?, Vec::new());
        for test in ["set", "get"] {
            let options =
                format!("-t {test} -n {} -c {} -P {}", self.requests, self.clients, self.pipeline);
            for node in 0..store.addresses.len() {
                let case = format!("benchmark {test} node {}", node + 1);
                progress.begin(format!("{case}: measuring"));
                let mut rounds = Vec::new();
                for _ in 0..self.rounds {
                    let before = stores.cpu();
                    benchmark(&self.redis_server, &store, node, &options).await?;
                    let ours = stores.cpu().saturating_sub(before);
                    let before = redis.cpu();
                    benchmark(&self.redis_server, &server, 0, &options).await?;
                    let theirs = redis.cpu().saturating_sub(before);
                    rounds.push([ours, theirs].map(|it| it.max(CPU_TICK).as_secs_f64()));
                }
                let rate = median(rounds.iter().map(|[ours, _]| as_float(self.requests) / ours));
                let share = median(rounds.iter().map(|[ours, theirs]| 100.0 * theirs / ours));
                figures.push(figure(&case, "rate_per_cpu", rate, "1/CPU s"));
                figures.push(figure(&case, "share_per_cpu", share, "%"));
            }
        }
        Ok(figures)
    }

    async fn ranks(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let (large, small) = (stores.durable().await?, stores.create("small", None).await?);
        let sets =
            [("ranks large", &large, self.members), ("ranks small", &small, self.members / 100)];
        let (cpu, mut figures) = (|| stores.cpu(), Vec::new());
        for (case, store, key_count) in sets {
            progress.begin(format!("{case}: adding {key_count} members"));
            self.send(
                store,
                RedisLoad { key_count, ..self.load(RedisOperation::AddMember) },
                key_count,
            )
            .await?;
            figures.push(figure(case, "members", count(store, &["ZCARD", BOARD]).await?, "1"));
        }
        progress.sleep("ranks: settling".to_owned(), Duration::from_secs(self.idle_seconds)).await;
        let pair = sets.map(|(case, store, key_count)| {
            ServerUnderLoad::new(
                case,
                store,
                RedisLoad { key_count, ..self.load(RedisOperation::Rank) },
                &cpu,
            )
        });
        figures.extend(self.compare(pair, progress).await?);
        Ok(figures)
    }

    async fn expiry(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let both = [("durable", stores.durable().await?), ("both", stores.volatile().await?)];
        let mut figures = self.idle("expiry empty", stores, progress).await?;
        for (name, store) in both {
            progress.begin(format!("writing {} keys with an expiry", self.expiring));
            let load =
                RedisLoad { key_count: self.expiring, ..self.load(RedisOperation::SetExpiring) };
            self.send(&store, load, self.expiring).await?;
            let case = format!("expiry {name}");
            figures.extend(self.idle(&case, stores, progress).await?);
            figures.push(figure(&case, "keys", count(&store, &["DBSIZE"]).await?, "1"));
        }
        Ok(figures)
    }

    async fn queue(&self, stores: &Stores, progress: &BenchProgress) -> RedisMeasurement {
        let (store, cpu) = (stores.durable().await?, || stores.cpu());
        let load =
            RedisLoad { depth: self.pipeline.div_ceil(2), ..self.load(RedisOperation::PushAndPop) };
        let phases = [
            ("queue new", load, 0),
            ("queue used", load, self.items),
            ("queue backlog", self.load(RedisOperation::Push), self.backlog),
        ];
        let mut figures = Vec::new();
        for (case, before, items) in phases {
            progress.begin(format!("{case}: sending {items} items"));
            self.send(&store, before, items).await?;
            let (subject, mut rounds) =
                (ServerUnderLoad::new(case, &store, load, &cpu), Vec::new());
            for _ in 0..self.rounds {
                rounds.push(self.round(&subject, progress).await?);
            }
            figures.extend(medians(case, &rounds));
            figures.push(figure(case, "length", count(&store, &["LLEN", LIST]).await?, "1"));
        }
        Ok(figures)
    }

    fn load(&self, operation: RedisOperation) -> RedisLoad {
        let (depth, key_count, value_bytes) = (self.pipeline, self.key_count, self.value_bytes);
        RedisLoad { operation, depth, key_count, skipped_count: 0, value_bytes }
    }

    /// Sends `count` operations without measuring them.
    async fn send(&self, to: &Endpoint, load: RedisLoad, count: u64) -> Result<(), ServedError> {
        RedisClients::connect(to, self.clients)
            .await?
            .run(load, StopCondition::Sent(count))
            .await?;
        Ok(())
    }

    /// Measures a subject and its baseline in turn. A share is the median of the ratios within each round.
    async fn compare(
        &self,
        [one, other]: [ServerUnderLoad<'_>; 2],
        progress: &BenchProgress,
    ) -> RedisMeasurement {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds {
            ours.push(self.round(&one, progress).await?);
            theirs.push(self.round(&other, progress).await?);
        }
        let ratio = |of: fn(&MeasurementRound) -> f64| {
            median(ours.iter().zip(&theirs).map(|(ours, theirs)| of(ours) / of(theirs)))
        };
        let shares = [
            figure(&one.case, "share", 100.0 * ratio(|it| it.rate), "%"),
            figure(&one.case, "share_per_cpu", 100.0 * ratio(|it| it.rate_per_cpu), "%"),
            figure(&one.case, "cpu_ratio", ratio(|it| it.rate_per_cpu.recip()), "1"),
        ];
        Ok([&medians(&one.case, &ours)[..], &shares, &medians(&other.case, &theirs)].concat())
    }

    async fn round(
        &self,
        of: &ServerUnderLoad<'_>,
        progress: &BenchProgress,
    ) -> Result<MeasurementRound, ServedError> {
        progress.begin(format!("{}: measuring", of.case));
        let mut clients = RedisClients::connect(of.endpoint, self.clients).await?;
        let duration = Duration::from_secs(self.seconds);
        let warm_up = of.run(&mut clients, duration.min(WARM_UP_MAX)).await?;
        let (began, before) = (Instant::now(), (of.cpu)());
        let tally = of.run(&mut clients, duration).await?;
        let (elapsed, cpu) = (began.elapsed(), (of.cpu)().saturating_sub(before));
        Ok(MeasurementRound {
            rate: as_float(tally.done) / elapsed.as_secs_f64(),
            rate_per_cpu: as_float(tally.done) / cpu.max(CPU_TICK).as_secs_f64(),
            errors: warm_up.errors + tally.errors,
            took: tally.took.sorted(),
        })
    }

    /// Measures the cluster while no client is connected.
    async fn idle(
        &self,
        case: &str,
        stores: &Stores,
        progress: &BenchProgress,
    ) -> RedisMeasurement {
        let duration = Duration::from_secs(self.idle_seconds);
        progress.sleep(format!("{case}: settling"), duration).await;
        let (commits, before) = (stores.commits().await?, stores.cpu());
        progress.sleep(format!("{case}: measuring"), duration).await;
        let cpu = stores.cpu().saturating_sub(before).div_duration_f64(duration);
        let commits = as_float(stores.commits().await?.saturating_sub(commits));
        Ok(vec![
            figure(case, "idle_cpu", 100.0 * cpu, "% of a core"),
            figure(case, "idle_commits", commits / duration.as_secs_f64(), "1/s"),
        ])
    }
}

impl<'a> ServerUnderLoad<'a> {
    fn new(
        case: &str,
        endpoint: &'a Endpoint,
        load: RedisLoad,
        cpu: &'a dyn Fn() -> Duration,
    ) -> Self {
        Self { case: case.to_owned(), endpoint, load: Cell::new(load), cpu }
    }

    async fn run(
        &self,
        clients: &mut RedisClients,
        duration: Duration,
    ) -> Result<RedisClientStats, ServedError> {
        let mut load = self.load.get();
        let tally = clients.run(load, StopCondition::Elapsed(duration)).await?;
        // A round reaches few members of a large set. A repeat of them would find their blocks in the cache.
        if matches!(load.operation, RedisOperation::Rank) {
            load.skipped_count += tally.done;
            self.load.set(load);
        }
        Ok(tally)
    }
}

/// The reply of a command that counts something.
async fn count(store: &Endpoint, command: &[&str]) -> Result<f64, ServedError> {
    let count = store.connect(0).await?.call(command).await?;
    count.map(as_float).ok_or_else(|| ServedError::Other(format!("{command:?} gives no number")))
}

/// The figures of a case: medians of its rounds, and the sum of their errors.
fn medians(case: &str, rounds: &[MeasurementRound]) -> Vec<BenchFigure> {
    let of = |value: fn(&MeasurementRound) -> f64| median(rounds.iter().map(value));
    vec![
        figure(case, "rate", of(|it| it.rate), "1/s"),
        figure(case, "rate_per_cpu", of(|it| it.rate_per_cpu), "1/CPU s"),
        figure(case, "p50_ms", of(|it| it.took.ms(500)), "ms"),
        figure(case, "p99_ms", of(|it| it.took.ms(990)), "ms"),
        figure(case, "p999_ms", of(|it| it.took.ms(999)), "ms"),
        figure(case, "errors", as_float(rounds.iter().map(|it| it.errors).sum()), "1"),
    ]
}

/// The median of at least one value.
fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    values[(values.len() - 1) / 2].midpoint(values[values.len() / 2])
}

fn figure(case: &str, metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure { case: case.to_owned(), ..BenchFigure::new("keys", metric, value, unit) }
}
