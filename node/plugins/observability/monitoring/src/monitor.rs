//! The monitor of a node, with the figures and charts that it shows.

use std::collections::BTreeMap;
use std::mem::replace;
use std::ops::Add;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, io};

use axum::response::Response;
use bytes::Bytes;
use cluster::transport::NodeId;
use data_encoding::HEXLOWER;
use entity::route::Access;
use entity::{Method, Permission, Problem, Time};
use futures::future::ready;
use gateway::Gateway;
use gateway::adapter::AdapterRequest;
use gateway::metrics::as_float;
use gateway::outline::Outline;
use gateway::page::PageSpec;
use gateway::part::Mount;
use gateway::problem::{
    DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND, OVERLOADED,
};
use gateway::query::parameters;
use prometheus::proto::{Metric, MetricFamily};
use runtime::client::Client;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tasks::Shared;
use telemetry::Telemetry;
use telemetry::otlp::{MetricId, MetricKind};
use tokio::sync::{Mutex, Notify};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use crate::alert::{AlertNotifier, AlertingState, GroupedValues, StateFile};
use crate::history::{COLUMNS, HistoryFile, HistorySteps};
use crate::samples::{
    BUCKETS, Cardinality, Labels, METRICS_MAX, ReceivedMetrics, SampleStore, bucket_quantile,
    quantile,
};

/// The [service](runtime::rpc) that answers with the columns of some steps.
const HISTORY: &str = "monitoring.history";

/// The service that takes an [`AlertingState`], and answers with a [`MonitorReport`].
const EXCHANGE: &str = "monitoring.exchange";

/// The service that says whether the clock of the node is wrong, if it has recent samples.
const PING: &str = "monitoring.ping";

/// Timeout for another node's response.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout of the disk: alerting continues without it.
const DISK_TIMEOUT: Duration = Duration::from_secs(2);

/// Age at which samples no longer count.
const STALE_AFTER: Duration = Duration::from_secs(45);

/// For how many intervals after its start a node does not take a received metric for absent. By default they are two
/// intervals of an SDK's exporter.
const WARM_UP_INTERVALS: u32 = 8;

/// State shared by the monitoring tasks and routes.
pub(crate) struct NodeMonitor {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) interval: Duration,
    opened_at: Instant,
    samples: Shared<SampleStore>,
    /// The metrics of other programs, and their samples.
    pub(crate) received: Shared<(ReceivedMetrics, SampleStore)>,
    pub(crate) charts: Arc<Mutex<ChartFolder>>,
    history: Arc<Mutex<HistoryFile>>,
    file: Arc<Mutex<StateFile>>,
    pub(crate) state: Shared<AlertingState>,
    pub(crate) notifier: AlertNotifier,
    pub(crate) telemetry: Telemetry,
    /// Notified after each sample.
    pub(crate) sampled: Notify,
    /// Whether this node is in the middle of an evaluation.
    pub(crate) is_evaluating: AtomicBool,
}

/// A node of the cluster, this one included, and its answer.
#[derive(Debug)]
pub(crate) struct MonitorPeer<T> {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    /// Whether its drain is complete. It does not count towards a majority.
    pub(crate) is_evacuated: bool,
    pub(crate) answer: Option<T>,
}

/// The answer of a node in an exchange.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct MonitorReport {
    /// The node's state, if it has more than the state that it was sent.
    state: Option<AlertingState>,
    /// Whether the state is on its disk.
    pub(crate) is_stored: bool,
    pub(crate) is_evaluating: bool,
    pub(crate) is_clock_wrong: bool,
    /// Time for which the node has received metrics.
    #[serde(default)]
    pub(crate) uptime: Duration,
    /// The node's groups by rule; none without recent samples.
    pub(crate) readings: Option<BTreeMap<String, GroupedValues>>,
}

impl NodeMonitor {
    /// Reads the state. Without a readable one, the node gets it from the others.
    pub(crate) fn open(node: &Mount<'_>, interval: Duration) -> Self {
        let file = StateFile::open(&node.config.data, node.gateway.client.clone());
        Self {
            gateway: Arc::clone(&node.gateway),
            interval,
            opened_at: Instant::now(),
            samples: Shared::default(),
            received: Shared::new((
                ReceivedMetrics::new(node.gateway.client.now()),
                SampleStore::default(),
            )),
            charts: Arc::new(Mutex::new(ChartFolder(node.config.data.join("telemetry/metrics")))),
            history: Arc::new(Mutex::new(HistoryFile(node.config.data.join("metrics.history")))),
            state: Shared::new(file.stored.clone()),
            file: Arc::new(Mutex::new(file)),
            notifier: AlertNotifier::open(node),
            telemetry: node.need(),
            sampled: Notify::new(),
            is_evaluating: AtomicBool::new(false),
        }
    }

    pub(crate) fn client(&self) -> &Client {
        &self.gateway.client
    }

    /// Samples the metrics of this node, for ever.
    pub(crate) async fn sample(self: Arc<Self>) {
        let (mut meter, mut was_failing) = (FigureMeter::default(), false);
        loop {
            sleep(self.interval).await;
            let families = operator::metrics(&self.gateway).await;
            let figures = self.samples.with(|samples| {
                samples.take(&families, Instant::now());
                meter.measure(samples, &families)
            });
            self.sampled.notify_one();
            let now = self.client().now().0 / SECOND;
            let added = on_disk(&self.history, move |it| it.add(now, &figures)).await;
            if let (Err(error), false) = (&added, was_failing) {
                tracing::warn!(%error, "writing the history of metrics failed");
            }
            was_failing = added.is_err();
        }
    }

    /// Answers other nodes, for ever.
    pub(crate) async fn serve(self: Arc<Self>) {
        let (rpc, this) = (self.client().node().rpc(), &*self);
        let history = |body: Bytes| async move {
            let Ok(steps) = serde_json::from_slice(&body) else { return Vec::new() };
            let read = on_disk(&this.history, move |it| it.read(steps)).await;
            let warn = |error: &_| tracing::warn!(%error, "reading the history of metrics failed");
            encode(&read.inspect_err(warn).ok())
        };
        let exchange = |body: Bytes| async move {
            let Ok(state) = serde_json::from_slice(&body) else { return Vec::new() };
            encode(&this.report(state).await)
        };
        let ping = |_| {
            ready(encode(&this.samples.with(|it| is_recent(it)).then(|| this.is_clock_wrong())))
        };
        tokio::join!(
            rpc.serve(HISTORY, history),
            rpc.serve(EXCHANGE, exchange),
            rpc.serve(PING, ping),
            this.catch_up()
        );
    }

    /// Gets the state of the others and stores it sealed, after a start: a backup may come before the next evaluation.
    async fn catch_up(&self) {
        let mut metadata_updates = self.client().router().metadata_updates();
        if metadata_updates.wait_for(|it| !it.nodes.is_empty()).await.is_ok() {
            self.exchange().await;
            self.exchange().await;
        }
    }

    async fn report(&self, theirs: AlertingState) -> MonitorReport {
        // Read before the state, which then has all of an evaluation that has ended.
        let is_evaluating = self.is_evaluating.load(Ordering::SeqCst);
        let state = self.state.with(|state| {
            state.merge(theirs.clone());
            state.clone()
        });
        let metadata = self.client().router().metadata();
        let me = metadata.nodes.get(&self.client().router().peers().me());
        let uptime = self.opened_at.elapsed();
        let readings = self.samples.with(|samples| {
            let name = &me.filter(|_| is_recent(samples))?.name;
            let read = state.all_rules().into_iter().filter_map(|(rule, it)| {
                let query = it.metric.as_ref().filter(|_| !it.is_disabled)?;
                if query.is_received() {
                    let rows = self.received.with(|it| query.select_received(&it.1));
                    let is_known = !rows.is_empty() || uptime > self.interval * WARM_UP_INTERVALS;
                    return is_known.then(|| (rule.clone(), rows));
                }
                Some((rule.clone(), query.select(name, samples.read(&query.name, query.window()))))
            });
            Some(read.collect())
        });
        let newer = (state != theirs).then(|| state.clone());
        let stored = on_disk(&self.file, |file| file.store(state)).await;
        if let Err(error) = &stored {
            tracing::warn!(%error, "writing alerts.json failed");
        }
        let is_clock_wrong = self.is_clock_wrong();
        MonitorReport {
            state: newer,
            is_stored: stored.is_ok(),
            is_evaluating,
            is_clock_wrong,
            uptime,
            readings,
        }
    }

    /// Sends this node's state to all reachable nodes, and merges theirs.
    pub(crate) async fn exchange(&self) -> Vec<MonitorPeer<MonitorReport>> {
        let state = self.state.with(|it| it.clone());
        let mut peers = self.ask_all::<MonitorReport>(EXCHANGE, &state).await;
        for newer in peers.iter_mut().filter_map(|it| it.answer.as_mut()?.state.take()) {
            self.state.with(|it| it.merge(newer));
        }
        peers
    }

    /// Whether the clock of this node was wrong at its last sample. It would end silences early.
    pub(crate) fn is_clock_wrong(&self) -> bool {
        self.samples.with(|it| it.read("roost_clock_wrong", None).any(|(_, value)| value > 0.0))
    }

    /// Whether another node comes first to evaluate the rules: by a right clock, then by a lower number.
    pub(crate) async fn is_standby(&self) -> bool {
        let rank = (self.is_clock_wrong(), self.client().router().peers().me());
        let accept = |node, answer: Bytes| {
            // With a right clock, no higher node comes before this one.
            if (false, node) == rank {
                return Some(false);
            }
            let is_wrong: bool = serde_json::from_slice(&answer).ok()?;
            (node != rank.1 && (is_wrong, node) < rank).then_some(true)
        };
        self.client().node().rpc().elect(PING, ANSWER_TIMEOUT, accept).await == Some(true)
    }

    /// Calls a service of all nodes at once.
    async fn ask_all<T: DeserializeOwned>(
        &self,
        service: &str,
        question: &impl Serialize,
    ) -> Vec<MonitorPeer<T>> {
        let (metadata, body) = (self.client().router().metadata(), &Bytes::from(encode(question)));
        let rpc = self.client().node().rpc();
        let mut answers = rpc.ask_all(service, |_| body.clone(), ANSWER_TIMEOUT).await;
        let peers = metadata.nodes.iter().map(|(&node, record)| {
            let answer = answers.remove(&node).and_then(|it| serde_json::from_slice(&it?).ok());
            let is_evacuated = metadata.is_evacuated(node);
            MonitorPeer { node, name: record.name.clone(), is_evacuated, answer }
        });
        peers.collect()
    }
}

fn is_recent(samples: &SampleStore) -> bool {
    samples.taken_at.is_some_and(|it| it.elapsed() < STALE_AFTER)
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("it is plain data")
}

/// Does blocking work on a file. A disk that hangs holds one thread for each file, and no task.
async fn on_disk<F: Send + 'static, T: Send + 'static>(
    file: &Arc<Mutex<F>>,
    work: impl FnOnce(&mut F) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let working = async {
        let mut file = Arc::clone(file).lock_owned().await;
        spawn_blocking(move || work(&mut file)).await?
    };
    timeout(DISK_TIMEOUT, working).await?
}

const PATH: &str = "/v2/operator/metric-history";

/// Microseconds of a second.
const SECOND: u64 = 1_000_000;

/// A name, how the values of nodes make that of the cluster, and how it follows from a scrape.
type ChartMetric = (&'static str, fn(f32, f32) -> f32, fn(&Scrape<'_>) -> Option<f64>);

/// The position of a figure is its column in the history file: new ones go to the end.
const FIGURES: [ChartMetric; 14] = [
    ("requests_per_second", f32::add, |it| it.rate("roost_requests_total", |_| true)),
    ("errors_per_second", f32::add, |it| {
        it.rate("roost_requests_total", |of| of.get("status").is_some_and(|it| it.starts_with('5')))
    }),
    ("latency_p99_seconds", f32::max, |it| quantile(0.99, &it.latency)),
    ("sockets", f32::add, |it| it.max("roost_sockets")),
    ("deliveries_per_second", f32::add, |it| it.rate("roost_deliveries_total", |_| true)),
    ("jobs_ready", f32::add, |it| {
        Some(it.sum("roost_queue_jobs", None, |of| of.get("state").is_some_and(|it| it == "ready")))
    }),
    ("shards_led", f32::add, |it| Some(it.sum("roost_shard_serving", None, |_| true))),
    ("replica_lag_entries", f32::max, |it| it.max("roost_copy_lag_entries")),
    ("host_cpu_ratio", f32::max, |it| {
        let idle = it.rate("roost_host_cpu_idle_seconds_total", |_| true)?;
        Some(1.0 - idle / it.rate("roost_host_cpu_seconds_total", |_| true)?)
    }),
    ("process_cpu_cores", f32::add, |it| it.rate("roost_cpu_seconds", |_| true)),
    ("host_memory_ratio", f32::max, |it| {
        Some(it.max("roost_host_memory_used_bytes")? / it.max("roost_host_memory_bytes")?)
    }),
    ("process_memory_bytes", f32::add, |it| it.max("roost_resident_bytes")),
    ("disk_used_bytes", f32::add, |it| it.max("roost_storage_used_bytes")),
    ("disk_free_bytes", f32::min, |it| it.max("roost_storage_free_bytes")),
];

const _: () = assert!(FIGURES.len() <= COLUMNS);

/// Computes the figures of consecutive scrapes.
#[derive(Debug, Default)]
pub(crate) struct FigureMeter {
    scraped_at: Option<Instant>,
    /// Requests of all routes within each upper bound of latency.
    buckets: Vec<f64>,
}

/// The latest scrape, compared with the one before it.
struct Scrape<'a> {
    samples: &'a SampleStore,
    elapsed: Option<Duration>,
    /// Upper bounds of latency, each with the requests since then that were within it.
    latency: Vec<(f64, f64)>,
}

/// The mean of each step by figure; null where there was no sample.
pub(crate) type ChartSeries = BTreeMap<&'static str, Vec<Option<f32>>>;

/// Figures of the cluster and its nodes over time.
#[derive(JsonSchema, Serialize)]
struct MetricHistory {
    /// When the first step begins.
    from: Time,
    /// Length of a step.
    step_seconds: u64,
    /// Of the nodes that have answered: their sum, or the worst value where a sum means nothing.
    cluster: ChartSeries,
    /// By name of the node; null if it has not answered.
    nodes: BTreeMap<String, Option<ChartSeries>>,
}

impl FigureMeter {
    /// The value of each figure, from a scrape that the samples have just taken in.
    #[expect(clippy::cast_possible_truncation, reason = "a chart needs no more than 7 digits")]
    fn measure(&mut self, samples: &SampleStore, all: &[MetricFamily]) -> Vec<Option<f32>> {
        let mut latency: Vec<(f64, f64)> = Vec::new();
        let requests = all.iter().filter(|it| it.name() == "roost_request_seconds");
        for route in requests.flat_map(MetricFamily::get_metric).map(Metric::get_histogram) {
            let buckets = route.get_bucket().iter();
            let buckets = buckets.map(|it| (it.upper_bound(), it.cumulative_count()));
            latency.resize(route.get_bucket().len() + 1, (0.0, 0.0));
            let buckets = buckets.chain([(f64::INFINITY, route.get_sample_count())]);
            for (sum, (bound, count)) in latency.iter_mut().zip(buckets) {
                *sum = (bound, sum.1 + as_float(count));
            }
        }
        let before = replace(&mut self.buckets, latency.iter().map(|it| it.1).collect());
        latency.iter_mut().zip(before).for_each(|(it, before)| it.1 -= before);
        let before = replace(&mut self.scraped_at, samples.taken_at);
        let elapsed = samples.taken_at.zip(before).map(|(now, before)| now - before);
        let scrape = Scrape { samples, elapsed, latency };
        let value =
            |it: &ChartMetric| it.2(&scrape).map(|it| it as f32).filter(|it| it.is_finite());
        FIGURES.iter().map(value).collect()
    }
}

impl Scrape<'_> {
    fn max(&self, name: &str) -> Option<f64> {
        self.samples.read(name, None).map(|it| it.1).reduce(f64::max)
    }

    fn sum(&self, name: &str, window: Option<Duration>, is_meant: fn(&Labels) -> bool) -> f64 {
        self.samples.read(name, window).filter(|it| is_meant(it.0)).fold(0.0, |sum, it| sum + it.1)
    }

    fn rate(&self, name: &str, is_meant: fn(&Labels) -> bool) -> Option<f64> {
        self.elapsed.map(|it| self.sum(name, Some(it), is_meant) / it.as_secs_f64())
    }
}

pub(crate) fn add_figure_routes(node: &mut Mount<'_>, monitor: &Arc<NodeMonitor>) {
    let summary =
        "Yields the main figures of the cluster and of each node over time. Needs no quorum.";
    let page =
        PageSpec { access: Access::Operator, ..PageSpec::json("MetricHistory", PATH, summary) };
    let monitor = Arc::clone(monitor);
    node.permit(Permission::of("alerts").metrics(), &[page.name]);
    node.page(&page, move |request| show_figures(Arc::clone(&monitor), request));
    // This outline replaces the page's default description, which has no parameters.
    Outline::new(page.name, "operator", summary)
        .secured("operator")
        .optional("query", "from", "A time of RFC 3339; an hour before `to` when not given.")
        .optional("query", "to", "A time of RFC 3339; now when not given.")
        .problems(Method::Get, &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND])
        .reply_json(200, "The figures.", &node.description.schema::<MetricHistory>())
        .add(&mut node.description, "get", PATH);
}

async fn show_figures(
    monitor: Arc<NodeMonitor>,
    request: AdapterRequest,
) -> Result<Response, Problem> {
    let steps =
        wanted(parameters(request.head.uri.query().unwrap_or_default())?, monitor.client().now())?;
    let answers = monitor.ask_all::<Option<Vec<Vec<Option<f32>>>>>(HISTORY, &steps).await;
    let (mut cluster, mut nodes) = (ChartSeries::new(), BTreeMap::new());
    for peer in answers {
        let columns = peer.answer.flatten();
        for ((name, combine, _), column) in FIGURES.iter().zip(columns.iter().flatten()) {
            let all = cluster.entry(name).or_insert_with(|| vec![None; column.len()]);
            for (all, value) in all.iter_mut().zip(column) {
                *all = all.iter().chain(value).copied().reduce(combine);
            }
        }
        nodes.insert(peer.name, columns.map(|it| FIGURES.iter().map(|it| it.0).zip(it).collect()));
    }
    let (from, step_seconds) = (Time(steps.first * steps.seconds * SECOND), steps.seconds);
    let history = serde_json::to_string(&MetricHistory { from, step_seconds, cluster, nodes });
    Ok(Response::new(history.expect("it is plain data").into()))
}

/// The steps that a query string requests.
fn wanted(mut given: BTreeMap<String, String>, now: Time) -> Result<HistorySteps, Problem> {
    let mut time = |name: &str| {
        let time = given.remove(name).map(|it| it.parse::<Time>()).transpose();
        time.map_err(|error| INVALID_INPUT.because(format!("`{name}`: {error}.")))
    };
    let to = time("to")?.unwrap_or(now);
    let from = time("from")?.unwrap_or(Time(to.0.saturating_sub(3_600 * SECOND)));
    if let Some(name) = given.keys().next() {
        return Err(INVALID_INPUT.because(format!("There is no parameter {name:?}.")));
    }
    if from > to {
        return Err(INVALID_INPUT.because("`from` is later than `to`."));
    }
    Ok(HistorySteps::covering(from.0 / SECOND, to.0 / SECOND, now.0 / SECOND))
}

// History of received metrics: a history file for each metric of each service, and the routes that read them.

/// The [service](runtime::rpc) that answers with the columns of a metric.
const CHART: &str = "monitoring.chart";

/// Rates and quantiles are those of this time: two intervals of an SDK's exporter.
const WINDOW: Duration = Duration::from_mins(2);

/// Most files. Beyond it, those go that were not written for longest.
const FILES_MAX: usize = 2 * METRICS_MAX;

const CHART_COLUMNS: usize = 5;

type ChartValues = Vec<Option<f32>>;

/// The folder of the files.
#[derive(Debug)]
pub(crate) struct ChartFolder(pub(crate) PathBuf);

/// A metric that a program has sent by OTLP.
#[derive(JsonSchema, Serialize)]
struct ReceivedMetric {
    #[serde(flatten)]
    id: MetricId,
    #[serde(flatten)]
    cardinality: Cardinality,
}

/// Figures of a received metric over time.
#[derive(JsonSchema, Serialize)]
struct ReceivedMetricHistory {
    /// When the first step begins.
    from: Time,
    /// Length of a step.
    step_seconds: u64,
    /// Over all series. A counter has `per_second`; a gauge `sum`, `mean`, `min` and `max`; a histogram `per_second`,
    /// `mean`, `p50`, `p95` and `p99`.
    figures: ChartSeries,
}

impl ChartFolder {
    fn history(&self, MetricId { service, name, kind }: &MetricId) -> HistoryFile<CHART_COLUMNS> {
        let kind = format!("{kind:?}").to_lowercase();
        HistoryFile(
            self.0.join([name.clone(), HEXLOWER.encode(service.as_bytes()), kind].join(".")),
        )
    }

    fn list(&self) -> io::Result<Vec<MetricId>> {
        let parse = |file: &str| {
            let (name, rest) = file.split_once('.')?;
            let (service, kind) = rest.split_once('.')?;
            let service = String::from_utf8(HEXLOWER.decode(service.as_bytes()).ok()?).ok()?;
            Some(MetricId {
                service,
                name: name.to_owned(),
                kind: serde_json::from_value(kind.into()).ok()?,
            })
        };
        let mut all = Vec::new();
        if self.0.try_exists()? {
            for entry in fs::read_dir(&self.0)? {
                all.extend(entry?.file_name().to_str().and_then(parse));
            }
        }
        all.sort();
        Ok(all)
    }

    fn written_at(&self, id: &MetricId) -> impl Ord + use<> {
        fs::metadata(self.history(id).0).and_then(|it| it.modified()).ok()
    }

    fn add(&self, now: Time, figures: &[(MetricId, ChartValues)]) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        figures.iter().try_for_each(|(id, it)| self.history(id).add(now.0 / SECOND, it))?;
        let mut all = self.list()?;
        if all.len() > FILES_MAX {
            all.sort_by_cached_key(|it| self.written_at(it));
        }
        all.iter().rev().skip(FILES_MAX).try_for_each(|it| fs::remove_file(self.history(it).0))
    }

    /// A metric whose type has changed has the history of its latest one.
    fn read(
        &self,
        service: &str,
        name: &str,
        steps: HistorySteps,
    ) -> io::Result<Option<(MetricKind, Vec<ChartValues>)>> {
        let named = self.list()?.into_iter().filter(|it| it.service == service && it.name == name);
        let Some(id) = named.max_by_key(|it| self.written_at(it)) else { return Ok(None) };
        Ok(Some((id.kind, self.history(&id).read(steps)?)))
    }
}

/// The names of the figures that [`measure`] returns.
fn names(kind: MetricKind) -> &'static [&'static str] {
    match kind {
        MetricKind::Counter => &["per_second"],
        MetricKind::Gauge => &["sum", "mean", "min", "max"],
        MetricKind::Histogram => &["per_second", "mean", "p50", "p95", "p99"],
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a chart needs no more than 7 digits")]
fn measure(samples: &SampleStore, id: &MetricId) -> ChartValues {
    let window = (id.kind != MetricKind::Gauge).then_some(WINDOW);
    let read = |suffix: &str| {
        let name = format!("{}{suffix}", id.name);
        let series = samples.read(&name, window);
        series.filter(|it| it.0.get("service_name") == Some(&id.service)).collect::<Vec<_>>()
    };
    let fold =
        |suffix: &str, join: fn(f64, f64) -> f64| read(suffix).iter().map(|it| it.1).reduce(join);
    let sum = |suffix: &str| fold(suffix, |all, it| all + it);
    let rate = |suffix: &str| sum(suffix).map(|it| it / WINDOW.as_secs_f64());
    let figures = match id.kind {
        MetricKind::Counter => vec![rate("")],
        MetricKind::Gauge => {
            let mean = sum("").map(|it| it / as_float(read("").len() as u64));
            vec![sum(""), mean, fold("", f64::min), fold("", f64::max)]
        }
        MetricKind::Histogram => {
            let (mean, buckets) =
                (sum("_sum").zip(sum("_count")).map(|it| it.0 / it.1), read(BUCKETS));
            let quantiles = [0.5, 0.95, 0.99].map(|it| bucket_quantile(it, &buckets));
            [rate("_count"), mean].into_iter().chain(quantiles).collect()
        }
    };
    figures.into_iter().map(|it| it.map(|it| it as f32).filter(|it| it.is_finite())).collect()
}

/// Samples the received metrics and writes their history, for ever.
async fn record(monitor: Arc<NodeMonitor>) {
    let mut was_failing = false;
    loop {
        sleep(monitor.interval).await;
        let (shared, now, taken_at) =
            (Arc::clone(&monitor), monitor.client().now(), Instant::now());
        let sample = move || {
            shared.received.with(|(received, samples)| {
                received.expire(now);
                samples.take_series(received.series(), taken_at);
                received.metrics().map(|it| (it.clone(), measure(samples, it))).collect::<Vec<_>>()
            })
        };
        // It fails only when the runtime shuts down.
        let figures = spawn_blocking(sample).await.unwrap_or_default();
        if figures.is_empty() || monitor.client().node().disk().is_full() {
            continue;
        }
        let added = on_disk(&monitor.charts, move |it| ChartFolder::add(it, now, &figures)).await;
        if let (Err(error), false) = (&added, was_failing) {
            tracing::warn!(%error, "writing the history of received metrics failed");
        }
        was_failing = added.is_err();
    }
}

/// Takes data points and answers with charts, for ever.
async fn serve(monitor: Arc<NodeMonitor>) {
    let (rpc, this) = (monitor.client().node().rpc(), &*monitor);
    let take = |body: Bytes| async move {
        let Ok(points) = serde_json::from_slice(&body) else { return Vec::new() };
        encode(&this.received.with(|it| it.0.add(points, this.client().now())))
    };
    let chart = |body: Bytes| async move {
        let Ok((service, name, steps)) =
            serde_json::from_slice::<(String, String, HistorySteps)>(&body)
        else {
            return Vec::new();
        };
        let read = on_disk(&this.charts, move |it| it.read(&service, &name, steps)).await;
        read.map_or_else(|_| Vec::new(), |it| encode(&it))
    };
    tokio::join!(rpc.serve(telemetry::METRICS, take), rpc.serve(CHART, chart));
}

/// Adds the tasks and the routes.
pub(crate) fn add_chart_routes(node: &mut Mount<'_>, monitor: &Arc<NodeMonitor>) {
    let [recorded, served, listed, shown] = [0; 4].map(|_| Arc::clone(monitor));
    monitor.client().supervisor().keep("monitoring.record", move || record(Arc::clone(&recorded)));
    monitor.client().supervisor().keep("monitoring.receive", move || serve(Arc::clone(&served)));
    node.permit(Permission::of("telemetry"), &["ListReceivedMetrics", "ReadReceivedMetricHistory"]);

    let (access, items) = (Access::Operator, node.description.schema::<Vec<ReceivedMetric>>());
    let schema =
        json!({ "type": "object", "required": ["items"], "properties": { "items": items } });
    let summary = "Lists the metrics that programs have sent by OTLP.";
    let page = PageSpec::json("ListReceivedMetrics", "/v2/operator/received-metrics", summary);
    let page = PageSpec { access, schema, problems: &[NOT_FOUND], list: Some("items"), ..page };
    node.page(&page, move |_| list(Arc::clone(&listed)));

    let (path, summary) =
        ("/v2/operator/received-metric-history", "Yields a metric of a program over time.");
    let page = PageSpec { access, ..PageSpec::json("ReadReceivedMetricHistory", path, summary) };
    node.page(&page, move |request| show_chart(Arc::clone(&shown), request));
    // This outline replaces the page's default description, which has no parameters.
    Outline::new(page.name, "operator", summary)
        .secured("operator")
        .required("query", "service", "The program.")
        .required("query", "name", "The metric, as it is listed.")
        .optional("query", "from", "A time of RFC 3339; an hour before `to` when not given.")
        .optional("query", "to", "A time of RFC 3339; now when not given.")
        .problems(Method::Get, &[DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY, NOT_FOUND])
        .reply_json(200, "The figures.", &node.description.schema::<ReceivedMetricHistory>())
        .add(&mut node.description, "get", path);
}

async fn list(monitor: Arc<NodeMonitor>) -> Result<Response, Problem> {
    let all = on_disk(&monitor.charts, |it| it.list()).await;
    let all =
        all.map_err(|error| OVERLOADED.because(format!("The list was not read: {error}.")))?;
    let now = monitor.client().now();
    let view = |id: MetricId| {
        let cardinality = monitor.received.with(|it| it.0.cardinality(&id, now));
        ReceivedMetric { id, cardinality }
    };
    let items: Vec<_> = all.into_iter().map(view).collect();
    Ok(Response::new(json!({ "items": items }).to_string().into()))
}

async fn show_chart(
    monitor: Arc<NodeMonitor>,
    request: AdapterRequest,
) -> Result<Response, Problem> {
    let mut given = parameters(request.head.uri.query().unwrap_or_default())?;
    let (Some(service), Some(name)) = (given.remove("service"), given.remove("name")) else {
        return Err(INVALID_INPUT.because("Give `service` and `name`."));
    };
    let steps = wanted(given, monitor.client().now())?;
    let peers = monitor
        .ask_all::<Option<(MetricKind, Vec<ChartValues>)>>(CHART, &(service, name, steps))
        .await;
    if peers.iter().all(|it| it.answer.is_none()) {
        return Err(OVERLOADED.because("No node has read the history. Try again later."));
    }
    let mut figures = ChartSeries::new();
    for (kind, columns) in peers.into_iter().filter_map(|it| it.answer.flatten()) {
        for (name, column) in names(kind).iter().zip(columns) {
            // All nodes get the same points. One that was away has missed some, and has counted less.
            let all = figures.entry(name).or_insert_with(|| vec![None; column.len()]);
            for (all, value) in all.iter_mut().zip(column) {
                *all = all.iter().copied().chain(value).reduce(f32::max);
            }
        }
    }
    if figures.is_empty() {
        return Err(NOT_FOUND.because("This service has sent no such metric."));
    }
    let (from, step_seconds) = (Time(steps.first * steps.seconds * SECOND), steps.seconds);
    Ok(Response::new(encode(&ReceivedMetricHistory { from, step_seconds, figures }).into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_interpolated() {
        let cases = [
            ([0.0, 0.0, 0.0], None),
            ([8.0, 8.0, 8.0], Some(0.5)),
            ([2.0, 6.0, 8.0], Some(2.0)),
            ([0.0, 1.0, 8.0], Some(3.0)),
        ];
        for (counts, expected) in cases {
            let buckets: Vec<_> = [1.0, 3.0, f64::INFINITY].into_iter().zip(counts).collect();
            assert_eq!(quantile(0.5, &buckets), expected, "{counts:?}");
        }
    }
}
