//! Monitor of a node: samples its metrics, keeps history and state on its disk, and exchanges them with other nodes.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::future::ready;
use gateway::Gateway;
use gateway::part::Mount;
use runtime::client::Client;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tasks::Shared;
use telemetry::Telemetry;
use tokio::sync::{Mutex, Notify};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use crate::alert::{Rows, State, StateFile};
use crate::charts::Charts;
use crate::figures::{FigureMeter, SECOND};
use crate::history::HistoryFile;
use crate::notifier::Notifier;
use crate::samples::{ReceivedMetrics, Samples};

/// The [service](runtime::rpc) that answers with the columns of some steps.
pub(crate) const HISTORY: &str = "monitoring.history";

/// The service that takes a [`State`], and answers with a [`Report`].
const EXCHANGE: &str = "monitoring.exchange";

/// The service that says whether the clock of the node is wrong, if it has recent samples.
const PING: &str = "monitoring.ping";

/// How long another node may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the disk may take: alerts go on without it.
const DISK_TIMEOUT: Duration = Duration::from_secs(2);

/// Age at which samples no longer count.
const STALE_AFTER: Duration = Duration::from_secs(45);

/// For how many intervals after its start a node does not take a received metric for absent. By default they are two
/// intervals of an SDK's exporter.
const WARM_UP_INTERVALS: u32 = 8;

/// State shared by the monitoring tasks and routes.
pub(crate) struct Monitor {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) interval: Duration,
    opened_at: Instant,
    samples: Shared<Samples>,
    /// The metrics of other programs, and their samples.
    pub(crate) received: Shared<(ReceivedMetrics, Samples)>,
    pub(crate) charts: Arc<Mutex<Charts>>,
    history: Arc<Mutex<HistoryFile>>,
    file: Arc<Mutex<StateFile>>,
    pub(crate) state: Shared<State>,
    pub(crate) notifier: Notifier,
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
pub(crate) struct Report {
    /// Its state, if that has more than the one that it got.
    state: Option<State>,
    /// Whether the state is on its disk.
    pub(crate) is_stored: bool,
    pub(crate) is_evaluating: bool,
    pub(crate) is_clock_wrong: bool,
    /// For how long it has received metrics.
    #[serde(default)]
    pub(crate) uptime: Duration,
    /// Its groups by rule; none without recent samples.
    pub(crate) readings: Option<BTreeMap<String, Rows>>,
}

impl Monitor {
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
                Samples::default(),
            )),
            charts: Arc::new(Mutex::new(Charts(node.config.data.join("telemetry/metrics")))),
            history: Arc::new(Mutex::new(HistoryFile(node.config.data.join("metrics.history")))),
            state: Shared::new(file.stored.clone()),
            file: Arc::new(Mutex::new(file)),
            notifier: Notifier::open(node),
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
        let mut rosters = self.client().router().rosters();
        if rosters.wait_for(|it| !it.nodes.is_empty()).await.is_ok() {
            self.exchange().await;
            self.exchange().await;
        }
    }

    async fn report(&self, theirs: State) -> Report {
        // Read before the state, which then has all of an evaluation that has ended.
        let is_evaluating = self.is_evaluating.load(Ordering::SeqCst);
        let state = self.state.with(|state| {
            state.merge(theirs.clone());
            state.clone()
        });
        let roster = self.client().router().roster();
        let me = roster.nodes.get(&self.client().router().peers().me());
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
        Report {
            state: newer,
            is_stored: stored.is_ok(),
            is_evaluating,
            is_clock_wrong,
            uptime,
            readings,
        }
    }

    /// Gives the state of this node to all nodes that answer, and takes in theirs.
    pub(crate) async fn exchange(&self) -> Vec<MonitorPeer<Report>> {
        let state = self.state.with(|it| it.clone());
        let mut peers = self.ask_all::<Report>(EXCHANGE, &state).await;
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

    /// Asks a service of all nodes at once.
    pub(crate) async fn ask_all<T: DeserializeOwned>(
        &self,
        service: &str,
        question: &impl Serialize,
    ) -> Vec<MonitorPeer<T>> {
        let (roster, body) = (self.client().router().roster(), &Bytes::from(encode(question)));
        let rpc = self.client().node().rpc();
        let mut answers = rpc.ask_all(service, |_| body.clone(), ANSWER_TIMEOUT).await;
        let peers = roster.nodes.iter().map(|(&node, record)| {
            let answer = answers.remove(&node).and_then(|it| serde_json::from_slice(&it?).ok());
            let is_evacuated = roster.is_evacuated(node);
            MonitorPeer { node, name: record.name.clone(), is_evacuated, answer }
        });
        peers.collect()
    }
}

fn is_recent(samples: &Samples) -> bool {
    samples.taken_at.is_some_and(|it| it.elapsed() < STALE_AFTER)
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("it is plain data")
}

/// Does blocking work on a file. A disk that hangs holds one thread for each file, and no task.
pub(crate) async fn on_disk<F: Send + 'static, T: Send + 'static>(
    file: &Arc<Mutex<F>>,
    work: impl FnOnce(&mut F) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let working = async {
        let mut file = Arc::clone(file).lock_owned().await;
        spawn_blocking(move || work(&mut file)).await?
    };
    timeout(DISK_TIMEOUT, working).await?
}
