//! Small jobs: how many a cluster enqueues, leases and completes, how soon one begins when nothing else runs, and what
//! one costs while many wait.

use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use client::api::{ApiCall, ApiClient};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::load::Latencies;
use super::operator::ServedError;
use super::spawned::SpawnedCluster;
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

/// The queue of probe jobs.
const QUEUE: &str = "jobs.probe";

/// A queue without workers, in which jobs only wait.
const BACKLOG: &str = "jobs.backlog";

/// The smaller backlog is the larger one divided by this, to measure whether a job costs more when more wait.
const FEWER: u64 = 1_000;

/// Jobs that enqueue the others, each with many commands in flight.
const PRODUCERS: u64 = 6;

/// Poll interval for finished jobs.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Most polls for a result that should come at once.
const POLLS_MAX: usize = 15_000;

/// Timeout for millions of jobs: polls get rarer by then, and cost nothing.
const TIMEOUT: Duration = Duration::from_hours(1);

/// Measures jobs in a cluster: each is enqueued by a command of its own, and leased and finished in batches.
#[derive(Args, Clone, Debug)]
pub(crate) struct JobsBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of small jobs.
    #[arg(long, value_name = "NUMBER", default_value_t = 100_000,
          value_parser = clap::value_parser!(u64).range(6..=10_000_000))]
    count: u64,
    /// Number of jobs whose start is measured, one after the other, while nothing else runs.
    #[arg(long, value_name = "NUMBER", default_value_t = 100,
          value_parser = clap::value_parser!(u64).range(1..=10_000))]
    single: u64,
    /// Measures what a job costs while so many others wait in its queue, and while a thousandth of them does.
    #[arg(long, value_name = "NUMBER",
          value_parser = clap::value_parser!(u64).range(1_000..=1_000_000_000))]
    waiting: Option<u64>,
}

struct BenchQueueClient {
    api: ApiClient,
    token: String,
}

impl JobsBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let cluster = self.target.open(progress).await?;
        let queue = BenchQueueClient::of(&cluster)?;
        if let Some(waiting) = self.waiting {
            return self.beside(waiting, &cluster, &queue, progress).await;
        }
        progress.begin("enqueueing jobs one after the other");
        let (mut started, first) = (Latencies::default(), queue.done().await?);
        for _ in 0..self.single {
            started.push(queue.start_one().await?);
        }
        progress.begin(format!("running {} jobs", self.count));
        let before = first + self.single;
        queue.wait_for(before).await?;
        let each = self.count / PRODUCERS;
        let run = async {
            let all = before + PRODUCERS * (each + 1);
            queue.produce(json!({ "enqueues": each })).await?;
            queue.wait_for(all).await
        };
        let mut figures = measure(&cluster, PRODUCERS * (each + 1), run).await?;
        let started = started.sorted();
        figures.insert(1, BenchFigure::new("jobs", "start_p50_ms", started.ms(500), "ms"));
        figures.insert(2, BenchFigure::new("jobs", "start_p99_ms", started.ms(990), "ms"));
        Ok(figures)
    }

    /// Measures jobs in a queue in which few others wait, then `waiting` ones.
    async fn beside(
        &self,
        waiting: u64,
        cluster: &TargetCluster,
        queue: &BenchQueueClient,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let (mut figures, mut filled, each) = (Vec::new(), 0, self.count / PRODUCERS);
        for size in [waiting / FEWER, waiting] {
            progress.begin(format!("enqueueing {size} jobs that wait"));
            queue.work(json!({ "fills": (size - filled).div_ceil(PRODUCERS) })).await?;
            filled = size;
            progress.begin(format!("running {} jobs beside them", self.count));
            let run = queue.work(json!({ "passes": each }));
            let case = format!("{size} jobs wait");
            let measured = measure(cluster, PRODUCERS * each, run).await?;
            figures.extend(measured.into_iter().map(|it| BenchFigure { case: case.clone(), ..it }));
        }
        if cluster.spawned.is_none() {
            let purge = Some(json!({ "sweep": "purge" }));
            queue.send(Method::POST, &format!("queues/{BACKLOG}/sweep"), purge).await?;
        }
        Ok(figures)
    }
}

/// Measures the throughput and the cost of a number of jobs.
async fn measure(
    cluster: &TargetCluster,
    jobs: u64,
    run: impl Future<Output = Result<(), ServedError>>,
) -> Result<Vec<BenchFigure>, ServedError> {
    let used = || cluster.spawned.as_ref().map(SpawnedCluster::used);
    let (begun, idle) = (Instant::now(), used());
    run.await?;
    let (took, jobs) = (begun.elapsed(), as_float(jobs));
    let spent = idle.zip(used()).map(|(before, after)| after.since(before).cpu);
    let cpu = spent.map(|it| it.as_secs_f64() * 1e6 / jobs);
    let mut figures = vec![BenchFigure::new("jobs", "rate", jobs / took.as_secs_f64(), "1/s")];
    figures.extend(cpu.map(|it| BenchFigure::new("jobs", "cpu_us_per_op", it, "us")));
    Ok(figures)
}

impl BenchQueueClient {
    fn of(cluster: &TargetCluster) -> Result<Self, ServedError> {
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        Ok(Self { api: ApiClient::any(&urls)?, token: cluster.token.clone() })
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, ServedError> {
        let (token, key) = (Some(self.token.clone()), world::id().to_string());
        let path = format!("/v2/operator/{path}");
        Ok(self.api.send(&ApiCall { method, path, token, key, body }).await?)
    }

    /// Enqueues a probe job, and returns its id.
    async fn enqueue(&self, payload: Value) -> Result<String, ServedError> {
        let body = json!({ "payload": payload.to_string() });
        let job = self.send(Method::POST, &format!("queues/{QUEUE}/jobs"), Some(body)).await?;
        Ok(job["job"].as_str().unwrap_or_default().to_owned())
    }

    /// Enqueues a probe job for each producer.
    async fn produce(&self, payload: Value) -> Result<(), ServedError> {
        for _ in 0..PRODUCERS {
            self.enqueue(payload.clone()).await?;
        }
        Ok(())
    }

    /// Enqueues the jobs, and waits until they are done.
    async fn work(&self, payload: Value) -> Result<(), ServedError> {
        let all = self.done().await? + PRODUCERS;
        self.produce(payload).await?;
        let begun = Instant::now();
        while self.done().await? < all {
            if begun.elapsed() > TIMEOUT {
                return Err(ServedError::Other(format!("not done within {TIMEOUT:?}")));
            }
            sleep(POLL_INTERVAL.max(begun.elapsed() / 100)).await;
        }
        Ok(())
    }

    /// How many jobs were ever done.
    async fn done(&self) -> Result<u64, ServedError> {
        let answer = self.send(Method::GET, "queues", None).await?;
        let mut queues = answer["items"].as_array().into_iter().flatten();
        let queue = queues.find(|it| it["queue"] == QUEUE);
        Ok(queue.and_then(|it| it["counts"]["done"].as_u64()).unwrap_or_default())
    }

    /// Waits until a total of `all` jobs are done.
    async fn wait_for(&self, all: u64) -> Result<(), ServedError> {
        for _ in 0..POLLS_MAX {
            if self.done().await? >= all {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(ServedError::Other(format!("{} of {all} jobs are done", self.done().await?)))
    }

    /// Enqueues a job, and returns the delay until it began, according to its first checkpoint.
    async fn start_one(&self) -> Result<Duration, ServedError> {
        let job = self.enqueue(json!({ "steps": 2, "step_millis": 100 })).await?;
        for _ in 0..POLLS_MAX {
            let view = self.send(Method::GET, &format!("queues/{QUEUE}/jobs/{job}"), None).await?;
            if let Some(checkpoint) = view["checkpoint"].as_str() {
                let checkpoint: Value = serde_json::from_str(checkpoint)?;
                let micros = checkpoint["waited_micros"].as_u64().unwrap_or_default();
                return Ok(Duration::from_micros(micros));
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(ServedError::Other(format!("the job {job} does not begin")))
    }
}
