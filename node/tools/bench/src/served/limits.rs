//! Accuracy of rate limits: how many requests pass a limit that all nodes share.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::{Args, ValueEnum};
use client::api::{ApiCall, ApiClient};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::connection::{MultiplexedSocket, ProbeOutcome};
use super::load::SendSchedule;
use super::operator::ServedError;
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// Name of the rule that is set for this, and deleted afterwards.
const RULE: &str = "/v2/operator/limits/bench";

/// Time until every node applies a new rule.
const RULE_SPREADS: Duration = Duration::from_secs(3);

/// Clients that wait for answers: enough for commands to be sent when they are due.
const IN_FLIGHT: usize = 512;

/// Probes that are read: that costs the nodes little beside counting.
const PROBES: u64 = 1_000;

/// The code of a command above the limit.
const REFUSED: &str = "too_many_requests";

/// Sends more than a rule allows to all nodes, and counts what passes.
#[derive(Args, Clone, Debug)]
pub(crate) struct LimitsBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Algorithms of the rule.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "NAME,...",
          default_values = ["token-bucket", "fixed-window", "sliding-counter", "sliding-log"])]
    algorithm: Vec<LimitAlgorithm>,
    /// Spread of the commands over the nodes.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "NAME,...",
          default_values = ["even", "skewed"])]
    spread: Vec<KeyDistribution>,
    /// Commands per second.
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: u64,
    /// Commands per second that the rule allows.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000,
          value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    limit: u64,
    /// Length of the rule's window. Reports take a while to reach a counter, so short windows are less exact.
    #[arg(long, value_name = "SECONDS", default_value_t = 5,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    window: u64,
    /// Duration of each measurement, in windows. Two more pass before, until what a window holds is used up.
    #[arg(long, value_name = "NUMBER", default_value_t = 2,
          value_parser = clap::value_parser!(u64).range(1..=1_000))]
    windows: u64,
}

/// How requests are counted.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum LimitAlgorithm {
    TokenBucket,
    FixedWindow,
    SlidingLog,
    SlidingCounter,
}

/// Where commands go.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub enum KeyDistribution {
    /// Equally many to each node.
    Even,
    /// Half of them to the first node, half of the rest to the next one, and so on.
    Skewed,
}

/// The measurements of clients.
#[derive(Clone, Copy, Default)]
struct RateLimitStats {
    passed: u64,
    refused: u64,
    errors: u64,
}

impl LimitsBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        world::raise_files();
        let cluster = self.target.open(progress).await?;
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        let api = ApiClient::any(&urls)?;
        let mut figures = Vec::new();
        for algorithm in &self.algorithm {
            let name = name(algorithm);
            let mut rule = json!({
                "algorithm": name.replace('-', "_"),
                "limit": self.limit * self.window,
                "window_seconds": self.window,
                "routes": ["/v2/operator/probes/*"],
            });
            if *algorithm == LimitAlgorithm::TokenBucket {
                rule["burst"] = json!(self.limit);
            }
            api.send(&call(&cluster, Method::PUT, Some(rule))).await?;
            progress.sleep(format!("{name}: setting the rule"), RULE_SPREADS).await;
            for spread in &self.spread {
                let case = format!("{name} {}", self::name(spread));
                let seen = self.measure(&cluster, *spread, &case, progress).await?;
                figures.extend(self.figures(&case, seen));
            }
        }
        api.send(&call(&cluster, Method::DELETE, None)).await?;
        Ok(figures)
    }

    async fn measure(
        &self,
        cluster: &TargetCluster,
        spread: KeyDistribution,
        case: &str,
        progress: &BenchProgress,
    ) -> Result<RateLimitStats, ServedError> {
        let mut sockets = Vec::new();
        for url in cluster.map.urls.values() {
            let socket = MultiplexedSocket::open(url, &cluster.token, None).await;
            sockets.push(socket.map_err(ServedError::Other)?);
        }
        let duration = Duration::from_secs(self.windows * self.window);
        let warm_up = Duration::from_secs(2 * self.window);
        let pace = Arc::new(SendSchedule::new(Some(self.rate), warm_up, duration));
        let mut clients = JoinSet::new();
        for client in 0..IN_FLIGHT {
            let socket = sockets[spread.node(client, sockets.len())].clone();
            clients.spawn(work(Arc::clone(&pace), socket));
        }
        progress.sleep(format!("{case}: warming up"), warm_up).await;
        progress.sleep(format!("{case}: measuring"), duration).await;
        let all = pace.join(clients).await;
        let late = pace.missed().count() as u64;
        if late > 0 {
            tracing::warn!(case, late, "commands were not sent in time");
        }
        Ok(all.into_iter().fold(RateLimitStats::default(), RateLimitStats::and))
    }

    fn figures(&self, case: &str, seen: RateLimitStats) -> Vec<BenchFigure> {
        let RateLimitStats { passed, refused, errors } = seen;
        let figure = |metric, value, unit| BenchFigure {
            case: case.to_owned(),
            ..BenchFigure::new("limits", metric, value, unit)
        };
        let (seconds, limit) = (as_float(self.windows * self.window), as_float(self.limit));
        let passed = as_float(passed) / seconds;
        if refused == 0 {
            tracing::warn!(case, "the machine sent no more than the rule allows; lower --limit");
        }
        vec![
            figure("rate", passed + as_float(refused) / seconds, "1/s"),
            figure("passed", passed, "1/s"),
            figure("error", (passed / limit - 1.0) * 100.0, "%"),
            figure("errors", as_float(errors), "1"),
        ]
    }
}

impl KeyDistribution {
    /// The node, among `nodes`, to which a client connects.
    pub fn node(self, client: usize, nodes: usize) -> usize {
        match self {
            Self::Even => client % nodes,
            Self::Skewed => {
                let behind = usize::try_from((client + 1).trailing_zeros()).expect("at most 64");
                behind.min(nodes - 1)
            }
        }
    }
}

impl RateLimitStats {
    fn and(self, other: Self) -> Self {
        Self {
            passed: self.passed + other.passed,
            refused: self.refused + other.refused,
            errors: self.errors + other.errors,
        }
    }
}

/// Sends a read at each due time, until the schedule ends.
async fn work(pace: Arc<SendSchedule>, socket: MultiplexedSocket) -> RateLimitStats {
    let mut seen = RateLimitStats::default();
    // Counts by the time of the answer: requests that a slow machine sends late count late.
    let measured = pace.measured();
    while pace.due().await.is_some() {
        let outcome = socket.read(world::chance() % PROBES).await;
        if !measured.contains(&Instant::now()) {
            continue;
        }
        match outcome {
            ProbeOutcome::Done(_) => seen.passed += 1,
            ProbeOutcome::Again(code) if code == REFUSED => seen.refused += 1,
            ProbeOutcome::Again(_) | ProbeOutcome::Refused(_) => {
                seen.errors += 1;
                // A connection that has broken answers at once.
                sleep(Duration::from_millis(10)).await;
            }
        }
    }
    seen
}

fn call(cluster: &TargetCluster, method: Method, body: Option<serde_json::Value>) -> ApiCall {
    let (path, token) = (RULE.to_owned(), Some(cluster.token.clone()));
    ApiCall { method, path, token, key: world::chance().to_string(), body }
}

/// Its name on the command line.
fn name(it: &impl ValueEnum) -> String {
    it.to_possible_value().map_or_default(|it| it.get_name().to_owned())
}
