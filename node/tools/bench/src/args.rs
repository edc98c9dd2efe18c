//! Command line of `roost-bench`.

use std::error::Error;
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use boot::world::MachineCpuTime;
use clap::{Args, Parser, Subcommand};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use raft::timing::RaftTiming;
use tokio::runtime::{Builder, Runtime};

use super::executor::{self, ExecutorBenchConfig};
use super::figure::{BenchFigure, heading};
use super::import::ImportArgs;
use super::progress::{BenchProgress, unless_stopped};
use super::push::PushBench;
use super::served::ServedError;
use super::served::backup::BackupBench;
use super::served::crawl::CrawlBench;
use super::served::drive::DriveBench;
use super::served::durable::DurableBench;
use super::served::failover::FailoverBench;
use super::served::files::FilesBench;
use super::served::jobs::JobsBench;
use super::served::keys::KeysBench;
use super::served::limits::LimitsBench;
use super::served::observe::ObserveBench;
use super::served::phases::{DrainBench, SplitBench};
use super::served::realtime::{BroadcastBench, ChatBench, FeedBench};
use super::served::recommend::RecommendBench;
use super::served::restart::RestartBench;
use super::served::rolling::RollingBench;
use super::served::search::SearchBench;
use super::served::site::SiteBench;
use super::served::sockets::SocketsBench;
use super::served::video::VideoBench;
use super::served::warehouse::WarehouseBench;
use super::served::webhooks::WebhooksBench;
use super::thumbnails::ThumbnailsBench;
use super::{cluster, recovery};

/// Runs benchmarks on this machine or against a running cluster.
#[derive(Clone, Debug, Parser)]
#[command(name = "roost-bench", version, after_help = EXAMPLES)]
pub struct Bench {
    #[command(subcommand)]
    task: BenchTask,
    /// Prints one line of JSON per measurement instead of a table.
    #[arg(long, global = true)]
    json: bool,
}

const EXAMPLES: &str = "\
Examples:
  roost-bench backup --spawn 3
  roost-bench broadcast --spawn 3 --subscribers 1000 --rate 20
  roost-bench chat --spawn 3
  roost-bench executor
  roost-bench executor --commands 1000000 --entities 100 --json
  roost-bench cluster --seconds 30
  roost-bench cluster --idle
  roost-bench drain --spawn 3
  roost-bench drive --spawn 3
  roost-bench durable --spawn 3
  roost-bench durable --spawn 3 --wire socket --in-flight 512
  roost-bench durable --spawn 3 --wire etcd,http --rounds 3
  roost-bench durable --to http://a:8080,http://b:8080 --secret-file secret --rate 1000
  roost-bench failover --spawn 3
  roost-bench feed --spawn 3 --follows follows.txt --people-max 1000
  roost-bench import --follows follows.txt --posts posts.csv --to http://127.0.0.1:8080
  roost-bench jobs --spawn 3
  roost-bench keys --spawn 3
  roost-bench limits --spawn 3
  roost-bench push
  roost-bench recommend --spawn 3 --follows follows.txt --ratings ratings.csv
  roost-bench restart --spawn 3 --data 1024
  roost-bench rolling --spawn 3
  roost-bench search --spawn 3 --texts posts.csv
  roost-bench site --spawn 3
  roost-bench sockets --spawn 3
  roost-bench sockets --spawn 1 --count 10000 --tls
  roost-bench split --spawn 3
  roost-bench thumbnails photo.jpg
  roost-bench video --spawn 3
  roost-bench recovery";

#[derive(Clone, Debug, Subcommand)]
enum BenchTask {
    #[command(flatten)]
    Measure(Box<Benchmark>),
    /// Fills a running cluster with test data: accounts, follows and posts.
    ///
    /// Each person of the list of edges gets an account (`p0007` for person 7), each edge `a b` becomes
    /// two follows, and each row of the column `post` is published by a person who is drawn for it.
    /// An interrupted import resumes when it is started again within 24 hours.
    Import(Box<ImportArgs>),
}

#[derive(Clone, Debug, Subcommand)]
enum Benchmark {
    /// Throughput during a backup and during the join of a node, as a share of the throughput without.
    #[command(after_help = OF_BACKUP)]
    Backup(BackupBench),
    /// Fan-out latency: posts of one author are delivered to very many WebSocket connections. Creates accounts in a
    /// running cluster, or starts a temporary one with `--spawn`.
    #[command(after_help = OF_BROADCAST)]
    Broadcast(BroadcastBench),
    /// Latency of chat messages, from the sender to the WebSocket connections of all members. Creates accounts in a
    /// running cluster, or starts a temporary one with `--spawn`.
    #[command(after_help = OF_CHAT)]
    Chat(ChatBench),
    /// Throughput of one shard on one core with an in-memory log, and memory per idle entity.
    #[command(after_help = OF_EXECUTOR)]
    Executor {
        /// Number of commands to measure.
        #[arg(long, value_name = "NUMBER", default_value_t = ExecutorBenchConfig::default().commands)]
        commands: u64,
        /// Number of entities that receive the commands, round robin.
        #[arg(long, value_name = "NUMBER", default_value_t = ExecutorBenchConfig::default().entities,
            value_parser = clap::value_parser!(u64).range(1..))]
        entities: u64,
        /// Concurrent commands, 1 to 8192.
        #[arg(long, value_name = "NUMBER", default_value_t = ExecutorBenchConfig::default().in_flight,
            value_parser = clap::value_parser!(u16).range(1..=8192))]
        in_flight: u16,
        /// Number of idle entities whose memory is measured; 0 skips this.
        #[arg(long, value_name = "NUMBER", default_value_t = 1_000_000)]
        idle: u64,
    },
    /// Throughput of several nodes in one process, with data on disk and an in-memory network.
    #[command(after_help = OF_CLUSTER)]
    Cluster(ClusterBench),
    /// Failed requests and the pause of each shard while nodes are drained under load.
    #[command(after_help = OF_DRAIN)]
    Drain(DrainBench),
    /// Time and traffic of `roost sync` for many small files and for one changed byte, and pages of a large folder.
    #[command(
        after_help = "Examples:\n  roost-bench drive --spawn 3\n  roost-bench drive --spawn 3 --rclone rclone\n  roost-bench drive --spawn 1 --watch --syncthing syncthing"
    )]
    Drive(DriveBench),
    /// Throughput and latency of small durable writes or linearizable reads over HTTP or WebSocket, optionally compared
    /// with etcd or Restate.
    #[command(after_help = OF_DURABLE)]
    Durable(DurableBench),
    /// Failover time: kills nodes of a cluster that it starts, while clients write.
    #[command(after_help = OF_FAILOVER)]
    Failover(FailoverBench),
    /// Traces and logs: intake of OTLP, searches, and what sampling costs.
    #[command(after_help = "Examples:\n  roost-bench observe --spawn 3 --records 10000000")]
    Observe(ObserveBench),
    /// Feed latency: posts are delivered to the WebSocket connections of all followers. Creates accounts in a
    /// running cluster, or starts a temporary one with `--spawn`.
    #[command(after_help = OF_FEED)]
    Feed(FeedBench),
    /// Object storage: large uploads over S3 and tus with the memory that they take, downloads, small objects, lists.
    #[command(after_help = OF_FILES)]
    Files(FilesBench),
    /// Pages per second of the crawler on a generated web, its politeness and its memory.
    #[command(after_help = "Examples:\n  roost-bench crawl --spawn 3 --scrapy scrapy")]
    Crawl(CrawlBench),
    /// Rate of small jobs, and time from enqueueing to start.
    #[command(after_help = OF_JOBS)]
    Jobs(JobsBench),
    /// Key-value stores over the Redis protocol, compared with `redis-server`: durable writes, a cache, keys with an
    /// expiry, a list as a queue.
    #[command(after_help = OF_KEYS)]
    Keys(KeysBench),
    /// Accuracy of rate limits that all nodes share: sends more than a rule allows, and counts what passes.
    #[command(after_help = OF_LIMITS)]
    Limits(LimitsBench),
    /// Rate at which messages are encrypted and sent to browsers, with a push service in the same process.
    #[command(after_help = OF_PUSH)]
    Push(PushBench),
    /// Recommendations: recall@10 on held-out follows and ratings, variety, and latency.
    #[command(after_help = OF_RECOMMEND)]
    Recommend(RecommendBench),
    /// Recovery of a node with much data after a kill.
    #[command(after_help = OF_RESTART)]
    Restart(RestartBench),
    /// Rolling restart under WebSocket connections: lost and repeated posts, and the time until all have resumed.
    #[command(after_help = OF_ROLLING)]
    Rolling(RollingBench),
    /// Search: ranking, the rate of queries beside tantivy and `OpenSearch`, suggestions, and the cost of indexing.
    #[command(after_help = OF_SEARCH)]
    Search(SearchBench),
    /// Latency of a whole site beside one busy client, and goodput under overload.
    #[command(after_help = OF_SITE)]
    Site(SiteBench),
    /// Memory and CPU time of idle WebSocket connections.
    #[command(after_help = OF_SOCKETS)]
    Sockets(SocketsBench),
    /// Failed requests and the longest wait while shards are split under load.
    #[command(after_help = OF_SPLIT)]
    Split(SplitBench),
    /// CPU time of a thumbnail, compared with `vipsthumbnail`.
    #[command(after_help = OF_THUMBNAILS)]
    Thumbnails(ThumbnailsBench),
    /// Time until an uploaded video can be watched, compared with one `ffmpeg` process.
    #[command(after_help = OF_VIDEO)]
    Video(VideoBench),
    /// Events per second into the warehouse, and the time of a query beside that of the engine alone.
    #[command(
        after_help = "Examples:\n  roost-bench warehouse --spawn 3 --duckdb /usr/local/bin/duckdb"
    )]
    Warehouse(WarehouseBench),
    /// Deliveries of webhooks per second, while another receiver hangs.
    #[command(after_help = "Examples:\n  roost-bench webhooks --spawn 3")]
    Webhooks(WebhooksBench),
    /// Startup time: writes a log and rows, and opens them again.
    #[command(after_help = OF_RECOVERY)]
    Recovery {
        /// Size of the log and of the rows, in MiB.
        #[arg(long, value_name = "MIB", default_value_t = 1_024,
            value_parser = clap::value_parser!(u64).range(1..=65_536))]
        size: u64,
    },
}

const OF_BACKUP: &str = "\
Examples:
  roost-bench backup --spawn 3
  roost-bench backup --spawn 3 --rows 1024 --blobs 1024 --rounds 1";

const OF_BROADCAST: &str = "\
Examples:
  roost-bench broadcast --spawn 3 --subscribers 1000 --rate 20
  roost-bench broadcast --spawn 3 --namespace --window 16
  roost-bench broadcast --spawn 3 --subscribers 200 --by followers --json";

const OF_CHAT: &str = "\
Examples:
  roost-bench chat --spawn 3
  roost-bench chat --spawn 3 --window 128 --program old --program new --rounds 3
  roost-bench chat --spawn 3 --conversations 1 --members 10000 --rate 10";

const OF_EXECUTOR: &str = "\
Examples:
  roost-bench executor
  roost-bench executor --commands 1000000 --entities 100 --idle 0";

const OF_CLUSTER: &str = "\
Examples:
  roost-bench cluster --seconds 30
  roost-bench cluster --nodes 5 --copies 5 --quic
  roost-bench cluster --idle";

const OF_DRAIN: &str = "\
Examples:
  roost-bench drain --spawn 3
  roost-bench drain --spawn 4 --rate 1000 --rounds 4";

const OF_DURABLE: &str = "\
Examples:
  roost-bench durable --spawn 3
  roost-bench durable --spawn 3 --wire restate,http --routing random --restate target/restate
  roost-bench durable --spawn 3 --wire etcd,http,socket --routing random --reads
  roost-bench durable --spawn 3 --wire etcd,http --rounds 3
  roost-bench durable --to http://a:8080,http://b:8080 --secret-file secret --rate 1000";

const OF_FAILOVER: &str = "\
Examples:
  roost-bench failover --spawn 3
  roost-bench failover --spawn 5 --shards 32 --kills 5";

const OF_FEED: &str = "\
Examples:
  roost-bench feed --spawn 3 --follows follows.txt
  roost-bench feed --spawn 3 --follows follows.txt --window 128
  roost-bench feed --spawn 3 --follows follows.txt --in-flight 128 --half
  roost-bench feed --spawn 3 --follows follows.txt --people-max 200 --rate 50";

const OF_FILES: &str = "\
Examples:
  roost-bench files --spawn 1
  roost-bench files --spawn 1 --large 1024
  roost-bench files --spawn 1 --listed 1000000 --in-flight 128
  roost-bench files --spawn 1 --rival http://127.0.0.1:9000 --rival-key key --rival-secret secret";

const OF_JOBS: &str = "\
Examples:
  roost-bench jobs --spawn 3
  roost-bench jobs --spawn 3 --count 1000000 --single 10";

const OF_KEYS: &str = "\
Examples:
  roost-bench keys --spawn 3
  roost-bench keys --spawn 3 --scenarios durable,volatile --layout sharded
  roost-bench keys --spawn 3 --scenarios queue --items 1000000 --backlog 100000";

const OF_LIMITS: &str = "\
Examples:
  roost-bench limits --spawn 3
  roost-bench limits --spawn 3 --algorithm token-bucket --rate 20000 --limit 1000";

const OF_PUSH: &str = "\
Examples:
  roost-bench push
  roost-bench push --count 100000 --in-flight 1000";

const OF_RECOMMEND: &str = "\
Examples:
  roost-bench recommend --spawn 3 --follows follows.txt --ratings ratings.csv";

const OF_RESTART: &str = "\
Examples:
  roost-bench restart --spawn 3
  roost-bench restart --spawn 3 --data 4096 --rate 1000";

const OF_ROLLING: &str = "\
Examples:
  roost-bench rolling --spawn 3
  roost-bench rolling --spawn 3 --sockets 10000 --rate 1 --restarts 1 --kill";

const OF_SEARCH: &str = "\
Examples:
  roost-bench search --spawn 3 --texts posts.csv
  roost-bench search --spawn 1 --texts posts.csv --posts 1000000 --rival http://127.0.0.1:9200
  roost-bench search --spawn 1 --relevance ko.json,en.json";

const OF_SITE: &str = "\
Examples:
  roost-bench site --spawn 3
  roost-bench site --spawn 3 --beside control,script --seconds 30";

const OF_SOCKETS: &str = "\
Examples:
  roost-bench sockets --spawn 3
  roost-bench sockets --spawn 1 --count 10000 --tls";

const OF_SPLIT: &str = "\
Examples:
  roost-bench split --spawn 3
  roost-bench split --spawn 3 --shards 2 --rate 5000";

const OF_THUMBNAILS: &str = "\
Examples:
  roost-bench thumbnails photo.jpg
  roost-bench thumbnails photo.jpg --count 100";

const OF_VIDEO: &str = "\
Examples:
  roost-bench video --spawn 3
  roost-bench video --spawn 1 --seconds 600 --rounds 1";

const OF_RECOVERY: &str = "\
Examples:
  roost-bench recovery
  roost-bench recovery --size 256 --json";

#[derive(Args, Clone, Debug)]
struct ClusterBench {
    /// Number of nodes, 1 to 5.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
        value_parser = clap::value_parser!(u32).range(1..=5))]
    nodes: u32,
    /// Number of shards besides the meta group, 1 to 1024. Without it 8, and 32 with `--idle`.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: Option<u32>,
    /// Number of Raft groups, at most one for each shard. With 0 it follows the size and the load of the cluster.
    #[arg(long, value_name = "NUMBER", default_value_t = 0,
        value_parser = clap::value_parser!(u64).range(0..=1024))]
    groups: u64,
    /// Replicas of each shard: 1, 3 or 5.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
        value_parser = clap::value_parser!(u8).range(1..=5))]
    copies: u8,
    /// Concurrent clients, each with one command in flight.
    #[arg(long, value_name = "NUMBER", default_value_t = 512,
        value_parser = clap::value_parser!(u64).range(1..=65536))]
    in_flight: u64,
    /// Number of entities that receive the commands.
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000,
        value_parser = clap::value_parser!(u64).range(1..))]
    entities: u64,
    /// Duration of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    seconds: u64,
    /// Worker threads of each node.
    #[arg(long, value_name = "NUMBER", default_value_t = 1,
        value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    /// Heartbeat interval of a leader. The election timeout is 4 to 7 times as long.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 300,
        value_parser = clap::value_parser!(u32).range(20..=10_000))]
    heartbeat: u32,
    /// Sends no commands, and measures the idle load.
    #[arg(long)]
    idle: bool,
    /// Uses QUIC over loopback sockets instead of an in-memory network.
    #[arg(long)]
    quic: bool,
    /// Data folder, kept afterwards. The default is a temporary folder that is removed.
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

impl Bench {
    /// The runtime for [`Bench::run`]. Clients that send small requests get one thread: hand-overs between threads
    /// would cost more than the requests, and take that time from the cores of the nodes.
    pub fn runtime(&self) -> io::Result<Runtime> {
        use Benchmark::{Broadcast, Chat, Durable, Feed};
        if let BenchTask::Measure(what) = &self.task
            && matches!(**what, Broadcast(_) | Chat(_) | Durable(_) | Feed(_))
        {
            return Builder::new_current_thread().enable_all().build();
        }
        Runtime::new()
    }

    /// Runs the benchmark or the import.
    pub async fn run(self) -> Result<(), Box<dyn Error>> {
        match self.task {
            BenchTask::Measure(ref what) => self.measure(what).boxed_local().await,
            BenchTask::Import(import) => Ok(import.run().boxed_local().await?),
        }
    }

    /// Runs a benchmark with a progress display, and prints its figures.
    ///
    /// A temporary cluster is removed afterwards, also on Ctrl-C and SIGTERM, which end the process. The last figure is
    /// the CPU steal time: above a few percent, the other figures mostly measure the host.
    async fn measure(&self, what: &Benchmark) -> Result<(), Box<dyn Error>> {
        let progress = if self.json { BenchProgress::hidden() } else { BenchProgress::drawn() };
        show(&progress);
        let before = MachineCpuTime::now();
        let figures = what.measure(&progress).await;
        progress.clear();
        let mut figures = figures?;
        if let Some(BenchFigure { bench, .. }) = figures.first() {
            let stolen = MachineCpuTime::now().stolen_since(before);
            figures.push(BenchFigure::new(bench, "stolen", stolen, "%"));
        }
        Ok(self.print(&figures)?)
    }

    fn print(&self, figures: &[BenchFigure]) -> io::Result<()> {
        let mut out = io::stdout().lock();
        if !self.json {
            writeln!(out, "{}", heading())?;
        }
        for figure in figures {
            if self.json {
                serde_json::to_writer(&mut out, figure)?;
                writeln!(out)?;
            } else {
                writeln!(out, "{figure}")?;
            }
        }
        Ok(())
    }
}

impl Benchmark {
    async fn measure(&self, progress: &BenchProgress) -> Result<Vec<BenchFigure>, Box<dyn Error>> {
        let served: LocalBoxFuture<'_, Result<_, ServedError>> = match self {
            Self::Backup(backup) => backup.run(progress).boxed_local(),
            Self::Broadcast(broadcast) => broadcast.run(progress).boxed_local(),
            Self::Chat(chat) => chat.run(progress).boxed_local(),
            Self::Drain(drain) => drain.run(progress).boxed_local(),
            Self::Durable(durable) => durable.run(progress).boxed_local(),
            Self::Failover(failover) => failover.run(progress).boxed_local(),
            Self::Observe(observe) => observe.run(progress).boxed_local(),
            Self::Feed(feed) => feed.run(progress).boxed_local(),
            Self::Drive(drive) => drive.run(progress).boxed_local(),
            Self::Files(files) => files.run(progress).boxed_local(),
            Self::Crawl(crawl) => crawl.run(progress).boxed_local(),
            Self::Jobs(jobs) => jobs.run(progress).boxed_local(),
            Self::Keys(keys) => keys.run(progress).boxed_local(),
            Self::Limits(limits) => limits.run(progress).boxed_local(),
            Self::Recommend(recommend) => recommend.run(progress).boxed_local(),
            Self::Restart(restart) => restart.run(progress).boxed_local(),
            Self::Rolling(rolling) => rolling.run(progress).boxed_local(),
            Self::Search(search) => search.run(progress).boxed_local(),
            Self::Site(site) => site.run(progress).boxed_local(),
            Self::Sockets(sockets) => sockets.run(progress).boxed_local(),
            Self::Split(split) => split.run(progress).boxed_local(),
            Self::Video(video) => video.run(progress).boxed_local(),
            Self::Warehouse(warehouse) => warehouse.run(progress).boxed_local(),
            Self::Webhooks(webhooks) => webhooks.run(progress).boxed_local(),
            Self::Cluster(cluster) => return Ok(cluster.run()?),
            Self::Executor { commands, entities, in_flight, idle } => {
                let (commands, entities, in_flight) = (*commands, *entities, *in_flight);
                let load = ExecutorBenchConfig {
                    commands,
                    entities,
                    in_flight,
                    ..ExecutorBenchConfig::default()
                };
                let mut figures = executor::run(load);
                if *idle > 0 {
                    figures.extend(executor::idle(*idle));
                }
                return Ok(figures);
            }
            Self::Push(push) => return push.run(progress).await,
            Self::Thumbnails(thumbnails) => return thumbnails.run(progress),
            Self::Recovery { size } => return Ok(recovery::run(size << 20)?),
        };
        Ok(unless_stopped(served, progress).await??)
    }
}

impl ClusterBench {
    fn run(&self) -> Result<Vec<BenchFigure>, cluster::ClusterBenchError> {
        let heartbeat = Duration::from_millis(self.heartbeat.into());
        let timing = RaftTiming {
            heartbeat,
            election_min: 4 * heartbeat,
            election_max: 7 * heartbeat,
            ..RaftTiming::default()
        };
        let load = cluster::ClusterBenchConfig {
            nodes: self.nodes,
            shards: self.shards.unwrap_or(if self.idle { 32 } else { 8 }),
            groups: self.groups,
            copies: self.copies,
            threads: self.threads.into(),
            in_flight: if self.idle { 0 } else { self.in_flight },
            entities: self.entities,
            duration: Duration::from_secs(self.seconds),
            timing,
            is_quic: self.quic,
            folder: self.folder.clone(),
        };
        // The nodes block on their own threads, which must not happen on a thread of the caller's runtime.
        std::thread::scope(|scope| scope.spawn(|| cluster::run(&load)).join())
            .expect("a panic has been told already")
    }
}

/// The log filter: only this program's own warnings, not those of its libraries.
const SHOWN: &str = "bench=warn";

/// Logs warnings to standard error without disturbing the progress display.
pub(super) fn show(progress: &BenchProgress) {
    let progress = progress.clone();
    let lines = tracing_subscriber::fmt()
        .with_env_filter(SHOWN)
        .with_writer(move || WarningWriter(progress.clone()))
        .with_ansi(false)
        .with_target(false)
        .without_time();
    // An existing subscriber receives the warnings as well.
    lines.try_init().ok();
}

/// Writes log lines while the progress display is suspended.
struct WarningWriter(BenchProgress);

impl Write for WarningWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.aside(|| io::stderr().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}
