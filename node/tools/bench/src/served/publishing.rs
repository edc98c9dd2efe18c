//! Posts that are published while sockets listen: how each of them arrives.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use boot::world;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::audience::SubscriberPool;
use super::latency::Latencies;
use super::pace::SendSchedule;
use super::reader::{PublishHandle, ReceivedPosts};
use super::spawned::SpawnedCluster;
use super::target::{ServedError, TargetCluster};
use crate::figure::{Figure, as_float};
use crate::import::{Account, Graph, Phases, Plan};
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

/// Requests under way while people are made and follow each other.
const AT_ONCE: usize = 64;

/// How long nothing is measured at first: within 7 s after nodes have met, leaders go where they belong.
const WARM_UP: Duration = Duration::from_secs(8);

/// Posts per second: how many were due while it was measured.
pub(super) const POSTS: &str = "posts";

/// A user who publishes.
#[derive(Clone, Debug)]
pub(super) struct BenchPublisher {
    pub(super) voice: PublishHandle,
    /// How many sockets a post of theirs reaches.
    pub(super) reach: u64,
}

/// How much is published, and for how long that is measured.
#[derive(Clone, Debug)]
pub(super) struct PublishingOptions {
    /// Which bench it is.
    pub(super) bench: &'static str,
    /// Which of several cases; empty if there is one.
    pub(super) case: &'static str,
    /// Posts per second at fixed times; without it each publisher goes on when it is answered.
    pub(super) rate: Option<u64>,
    /// Concurrent publishers, each sending one post after the other.
    pub(super) in_flight: u64,
    pub(super) duration: Duration,
}

/// State that all publishers share.
struct PublisherState {
    /// Distinguishes these posts from those of another run.
    nonce: u64,
    authors: Vec<BenchPublisher>,
    numbers: AtomicU64,
    pace: SendSchedule,
}

/// A post that was acknowledged.
struct AckedPost {
    number: u64,
    /// How many sockets it reaches.
    reach: u64,
    due: Instant,
    acknowledged: Instant,
}

/// What is measured.
struct DeliveryMeasurement {
    /// From when to when.
    during: Range<Instant>,
    /// Deliveries meanwhile.
    count: u64,
    /// CPU time of the nodes meanwhile, if the bench started them.
    cpu: Option<Duration>,
    /// Posts that were due meanwhile, and never published.
    missed: u64,
}

/// Makes people who follow each other; they come in the order of the graph.
pub(super) async fn people(
    graph: &Graph,
    cluster: &TargetCluster,
    progress: &BenchProgress,
) -> Result<Vec<Account>, ServedError> {
    let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
    let folder = BenchFolder::new()?;
    let plan = Plan { graph: graph.clone(), posts: Vec::new(), seed: world::chance() };
    let state = folder.path().join("people");
    let phases = Phases::open(plan, &urls, "", &state, AT_ONCE)?;
    let mut phases = phases.with_operator_token(Some(cluster.token.clone()));
    // It shows itself how far it is.
    progress.clear();
    phases.run().await?;
    Ok(phases.accounts().values().cloned().collect())
}

impl PublishingOptions {
    /// Publishes what is drawn from the authors, and waits until everything has arrived.
    pub(super) async fn measure(
        &self,
        cluster: &TargetCluster,
        authors: Vec<BenchPublisher>,
        audience: SubscriberPool,
        progress: &BenchProgress,
    ) -> Result<Vec<Figure>, ServedError> {
        let crew = Arc::new(PublisherState {
            nonce: world::chance(),
            authors,
            numbers: AtomicU64::new(0),
            pace: SendSchedule::new(self.rate, WARM_UP, self.duration),
        });
        let mut publishing = JoinSet::new();
        for _ in 0..self.in_flight {
            publishing.spawn(Arc::clone(&crew).publish());
        }
        let used = || cluster.spawned.as_ref().map(SpawnedCluster::used);
        progress.sleep("warming up", WARM_UP).await;
        let (before, count) = (used(), audience.received());
        progress.sleep("measuring", self.duration).await;
        let count = audience.received() - count;
        let cpu = before.zip(used()).map(|(before, after)| after.since(before).cpu);
        progress.begin("waiting until everything has arrived");
        let mut posts = Vec::new();
        for part in crew.pace.join(publishing).await {
            posts.extend(part?);
        }
        audience.wait_for(posts.iter().map(|it| it.reach).sum()).await;
        let (during, missed) = (crew.pace.measured(), crew.pace.missed().count() as u64);
        drop(crew);
        let all = audience.leave().await;
        Ok(self.figures(&posts, &all, &DeliveryMeasurement { during, count, cpu, missed }))
    }

    fn figures(
        &self,
        posts: &[AckedPost],
        all: &[ReceivedPosts],
        measured: &DeliveryMeasurement,
    ) -> Vec<Figure> {
        let DeliveryMeasurement { during, count, cpu, missed } = measured;
        let is_measured = |it: &&AckedPost| during.contains(&it.due);
        let known: BTreeMap<u64, &AckedPost> =
            posts.iter().filter(is_measured).map(|it| (it.number, it)).collect();
        let (mut took, mut took_since) = (Latencies::default(), Latencies::default());
        for (number, at) in all.iter().flat_map(|it| &it.posts) {
            if let Some(post) = known.get(number) {
                took.push(*at - post.due);
                // What overtakes the acknowledgement has taken no time.
                took_since.push(at.saturating_duration_since(post.acknowledged));
            }
        }
        let (took, took_since) = (took.sorted(), took_since.sorted());
        let lasted = self.duration.as_secs_f64();
        let sum = |of: fn(&ReceivedPosts) -> u64| all.iter().map(of).sum::<u64>();
        let expected: u64 = posts.iter().map(|it| it.reach).sum();
        let lost = expected.saturating_sub(sum(|it| it.posts.len() as u64));
        let case = self.case.to_owned();
        let figure = |metric, value, unit| Figure {
            case: case.clone(),
            ..Figure::new(self.bench, metric, value, unit)
        };
        let mut figures = vec![
            figure("readers", as_float(all.len() as u64), "1"),
            figure(POSTS, as_float(known.len() as u64) / lasted, "1/s"),
            figure("rate", as_float(*count) / lasted, "1/s"),
            figure("p50_ms", took.ms(500), "ms"),
            figure("p99_ms", took.ms(990), "ms"),
            figure("p999_ms", took.ms(999), "ms"),
            figure("acked_p50_ms", took_since.ms(500), "ms"),
            figure("acked_p99_ms", took_since.ms(990), "ms"),
            figure("acked_p999_ms", took_since.ms(999), "ms"),
            figure("lost", as_float(lost), "1"),
            figure("duplicates", as_float(sum(|it| it.duplicates)), "1"),
            figure("errors", as_float(missed + sum(|it| u64::from(it.is_broken))), "1"),
        ];
        if let Some(cpu) = cpu {
            let cpu = cpu.as_secs_f64() * 1e6 / as_float(*count.max(&1));
            figures.push(figure("cpu_us_per_op", cpu, "us"));
        }
        figures
    }
}

impl PublisherState {
    /// Publishes until it is over, each post until it is acknowledged.
    async fn publish(self: Arc<Self>) -> Result<Vec<AckedPost>, ServedError> {
        let mut posts = Vec::new();
        while let Some(due) = self.pace.due().await {
            let number = self.numbers.fetch_add(1, Ordering::Relaxed);
            let author = world::chance() % self.authors.len() as u64;
            let BenchPublisher { voice, reach } =
                &self.authors[usize::try_from(author).expect("it was a length")];
            let key = format!("bench-{}-{number}", self.nonce);
            voice.publish(&number.to_string(), &key).await.map_err(ServedError::Other)?;
            posts.push(AckedPost { number, reach: *reach, due, acknowledged: Instant::now() });
        }
        Ok(posts)
    }
}
