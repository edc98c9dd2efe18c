//! Delivery of posts, chat messages and broadcasts to subscribed sockets.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::{Args, ValueEnum};
use client::api::{ApiCall, ApiClient, ApiError};
use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::load::{Latencies, SendSchedule};
use super::operator::ServedError;
use super::perf::PerfControl;
use super::spawned::SpawnedCluster;
use super::subscriber::{
    ChannelSubscriber, DeliveryCounter, NodeUrls, PublishDestination, PublishHandle, ReceivedPosts,
};
use super::target::{TargetCluster, TargetOptions};
use crate::figure::{BenchFigure, as_count, as_float};
use crate::import::{Graph, ImportPlan, ImportedAccount, Importer};
use crate::progress::BenchProgress;
use crate::scratch::BenchFolder;

/// Concurrent requests while accounts and follows are created.
const AT_ONCE: usize = 64;

/// Unmeasured seconds at the start: within 7 s after the nodes have met, shards move to their preferred leaders.
const WARM_UP_SECONDS: u64 = 8;

/// Name of the metric for the posts per second that were due in the measured window.
pub(super) const POSTS: &str = "posts";

/// A user who publishes.
#[derive(Clone, Debug)]
pub(super) struct BenchPublisher {
    pub(super) voice: PublishHandle,
    /// How many sockets a post of theirs reaches.
    pub(super) reach: u64,
}

// The arguments that all benchmarks of deliveries share.
#[derive(Args, Clone, Debug)]
struct DeliveryArgs {
    /// Closed loop on deliveries: this many publishers, each of which publishes again when its last message has
    /// reached all its sockets. It measures the highest rate of deliveries without a backlog.
    #[arg(long, value_name = "NUMBER", conflicts_with = "rate",
          value_parser = clap::value_parser!(u64).range(1..=8192))]
    window: Option<u64>,
    /// Time under load before the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = WARM_UP_SECONDS,
          value_parser = clap::value_parser!(u64).range(0..=86_400))]
    warm_up: u64,
    /// Duration of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 15,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// Number of repetitions, each on a cluster of its own if one is started.
    #[arg(long, value_name = "NUMBER", default_value_t = 1,
          value_parser = clap::value_parser!(u8).range(1..=100))]
    rounds: u8,
    #[command(flatten)]
    perf: PerfControl,
}

/// The load of one measurement.
#[derive(Clone, Debug)]
struct PublishingOptions<'a> {
    bench: &'static str,
    /// Name of the case; empty if there is only one.
    case: &'static str,
    /// Posts per second at fixed times; without it each publisher sends its next post after the reply.
    rate: Option<u64>,
    /// Concurrent publishers, each sending one post after the other.
    in_flight: u64,
    args: &'a DeliveryArgs,
}

/// State that all publishers share.
struct PublisherState {
    /// Distinguishes these posts from those of another run.
    nonce: u64,
    authors: Vec<BenchPublisher>,
    /// Number of publishers.
    count: u64,
    received: Arc<DeliveryCounter>,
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

/// The deliveries in the measured window.
struct DeliveryMeasurement {
    /// The measured window.
    during: Range<Instant>,
    /// Number of deliveries in the window.
    count: u64,
    /// CPU time of the nodes in the window, if the bench started them.
    cpu: Option<Duration>,
    /// Posts that were due in the window, and never published.
    missed: u64,
}

/// Creates accounts that follow each other, and returns them in the order of the graph.
pub(super) async fn people(
    graph: &Graph,
    cluster: &TargetCluster,
    progress: &BenchProgress,
) -> Result<Vec<ImportedAccount>, ServedError> {
    let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
    let folder = BenchFolder::new()?;
    let plan = ImportPlan { graph: graph.clone(), posts: Vec::new(), seed: world::chance() };
    let state = folder.path().join("people");
    let phases = Importer::open(plan, &urls, "", &state, AT_ONCE)?;
    let mut phases = phases.with_operator_token(Some(cluster.token.clone()));
    // The import draws its own progress.
    progress.clear();
    phases.run().await?;
    Ok(phases.accounts().values().cloned().collect())
}

impl DeliveryArgs {
    /// The load of a benchmark. A window replaces its rate and its number of publishers.
    fn options(
        &self,
        bench: &'static str,
        rate: Option<u64>,
        in_flight: u64,
    ) -> PublishingOptions<'_> {
        let (rate, in_flight) = self.window.map_or((rate, in_flight), |window| (None, window));
        PublishingOptions { bench, case: "", rate, in_flight, args: self }
    }

    /// Measures each program once in each round.
    async fn each_round(
        &self,
        target: &TargetOptions,
        progress: &BenchProgress,
        measure: impl AsyncFn(&TargetCluster) -> Result<Vec<BenchFigure>, ServedError>,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        world::raise_files();
        let mut figures = Vec::new();
        for round in 1..=self.rounds {
            if self.rounds > 1 {
                progress.within(format!("round {round} of {}: ", self.rounds));
            }
            let measure = async |it: &TargetOptions| measure(&it.open(progress).await?).await;
            figures.extend(target.each_program(measure).await?);
        }
        Ok(figures)
    }
}

impl PublishingOptions<'_> {
    /// Publishes posts of random authors, and waits until all have been delivered.
    async fn measure(
        &self,
        cluster: &TargetCluster,
        authors: Vec<BenchPublisher>,
        audience: SubscriberPool,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let [warm_up, duration] = [self.args.warm_up, self.args.seconds].map(Duration::from_secs);
        if let Some(window) = self.args.window {
            audience.received.open_window(window);
        }
        let crew = Arc::new(PublisherState {
            nonce: world::chance(),
            authors,
            count: self.in_flight,
            received: Arc::clone(&audience.received),
            pace: SendSchedule::new(self.rate, warm_up, duration),
        });
        let mut publishing = JoinSet::new();
        for publisher in 0..self.in_flight {
            publishing.spawn(Arc::clone(&crew).publish(publisher));
        }
        let used = || cluster.spawned.as_ref().map(SpawnedCluster::used);
        progress.sleep("warming up", warm_up).await;
        let (before, count) = (used(), audience.received());
        self.args.perf.record(progress.sleep("measuring", duration)).await?;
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
    ) -> Vec<BenchFigure> {
        let DeliveryMeasurement { during, count, cpu, missed } = measured;
        let is_measured = |it: &&AckedPost| during.contains(&it.due);
        let known: BTreeMap<u64, &AckedPost> =
            posts.iter().filter(is_measured).map(|it| (it.number, it)).collect();
        let (mut took, mut took_since) = (Latencies::default(), Latencies::default());
        for (number, at) in all.iter().flat_map(|it| &it.posts) {
            if let Some(post) = known.get(number) {
                took.push(*at - post.due);
                // A delivery that overtakes the acknowledgement counts as immediate.
                took_since.push(at.saturating_duration_since(post.acknowledged));
            }
        }
        let (took, took_since) = (took.sorted(), took_since.sorted());
        let lasted = as_float(self.args.seconds);
        let sum = |of: fn(&ReceivedPosts) -> u64| all.iter().map(of).sum::<u64>();
        let expected: u64 = posts.iter().map(|it| it.reach).sum();
        let lost = expected.saturating_sub(sum(|it| it.posts.len() as u64));
        let case = self.case.to_owned();
        let figure = |metric, value, unit| BenchFigure {
            case: case.clone(),
            ..BenchFigure::new(self.bench, metric, value, unit)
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
    /// Publishes until the schedule ends, and retries each post until it is acknowledged. The numbers of its posts
    /// are `publisher` modulo the number of publishers, so each has its own slot of a window.
    async fn publish(self: Arc<Self>, publisher: u64) -> Result<Vec<AckedPost>, ServedError> {
        let mut posts = Vec::new();
        while let Some(due) = self.pace.due().await {
            let number = publisher + self.count * posts.len() as u64;
            let author = world::chance() % self.authors.len() as u64;
            let BenchPublisher { voice, reach } =
                &self.authors[usize::try_from(author).expect("it was a length")];
            let key = format!("bench-{}-{number}", self.nonce);
            voice.publish(&number.to_string(), &key).await.map_err(ServedError::Other)?;
            posts.push(AckedPost { number, reach: *reach, due, acknowledged: Instant::now() });
            // A delivery that never comes is counted as lost in the end.
            timeout_at(self.pace.measured().end, self.received.delivered(number, *reach))
                .await
                .ok();
        }
        Ok(posts)
    }
}

/// Sockets that are opened concurrently on one node.
const OPENING: usize = 64;

/// Timeout for the deliveries that are in flight at the end.
const REST_MAX: Duration = Duration::from_mins(1);

/// Poll interval for whether all posts have arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sockets that subscribe to channels, spread over all nodes.
pub(super) struct SubscriberPool {
    readers: JoinSet<ReceivedPosts>,
    received: Arc<DeliveryCounter>,
    publish_handles: Vec<PublishHandle>,
}

impl SubscriberPool {
    /// Opens a socket for each of these people, that follows a channel.
    pub(super) async fn open(
        cluster: &TargetCluster,
        people: &[ImportedAccount],
        channel: impl Fn(&ImportedAccount) -> String,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        Self::open_at(&urls, None, people, channel, progress).await
    }

    /// Opens the sockets on the nodes at `urls`. With `resume_at`, one that ends resumes on one of those nodes.
    pub(super) async fn open_at(
        urls: &[String],
        resume_at: Option<&NodeUrls>,
        people: &[ImportedAccount],
        channel: impl Fn(&ImportedAccount) -> String,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        progress.begin_items("opening sockets", people.len() as u64);
        let (received, publish_handles) = (Arc::default(), Vec::new());
        let mut audience = Self { readers: JoinSet::new(), received, publish_handles };
        for (some, url) in people.chunks(OPENING).zip(urls.iter().cycle()) {
            let opening =
                some.iter().map(|it| {
                    let channel = channel(it);
                    async move {
                        ChannelSubscriber::open(url, &it.token, channel, resume_at.cloned()).await
                    }
                });
            for reader in join_all(opening).await {
                let reader = reader.map_err(ServedError::Other)?;
                let (voice, said) = PublishHandle::new();
                audience.publish_handles.push(voice);
                audience.readers.spawn(reader.read(Arc::clone(&audience.received), said));
                progress.advance();
            }
        }
        Ok(audience)
    }

    /// The number of deliveries so far.
    pub(super) fn received(&self) -> u64 {
        self.received.total()
    }

    /// Waits for `count` deliveries, for a minute at most.
    pub(super) async fn wait_for(&self, count: u64) {
        let deadline = Instant::now() + REST_MAX;
        while self.received() < count && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The handles that publish on each socket, in their order.
    fn publish_handles(&self) -> &[PublishHandle] {
        &self.publish_handles
    }

    /// Closes all sockets, once every other `PublishHandle` is dropped; returns what each has received.
    pub(super) async fn leave(self) -> Vec<ReceivedPosts> {
        drop(self.publish_handles);
        self.readers.join_all().await
    }
}

/// Concurrent publishers, each sending one post after the other: enough to publish posts when they
/// are due.
const BROADCAST_IN_FLIGHT: u64 = 16;

/// The namespace for `--namespace`. Its history makes publications durable and gives them offsets.
const NAMESPACES: &str = "[{name = \"bench\", history_size = 1000, history_ttl = \"1h\", force_recovery = true, \
    allow_accounts = true, allow_subscribe_for_client = true, allow_publish_for_client = true}]";

/// Opens sockets on all nodes that get whatever one author publishes, and publishes at fixed times.
#[derive(Args, Clone, Debug)]
pub(crate) struct BroadcastBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of WebSocket connections, spread over all nodes.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000,
          value_parser = clap::value_parser!(u16).range(1..=15_000))]
    subscribers: u16,
    /// Channels that they subscribe to.
    #[arg(long, value_enum, default_value = "channel")]
    by: BroadcastAudience,
    /// Further accounts without a connection. With `--by followers` they follow the author too.
    #[arg(long, value_name = "NUMBER", default_value_t = 0,
          value_parser = clap::value_parser!(u32).range(..=10_000_000))]
    offline: u32,
    /// Publishes to one channel of a namespace with history, instead of posts.
    #[arg(long, conflicts_with_all = ["by", "to"], requires = "spawn")]
    namespace: bool,
    /// Posts per second.
    #[arg(long, value_name = "NUMBER", default_value_t = 20,
          value_parser = clap::value_parser!(u64).range(1..=10_000))]
    rate: u64,
    #[command(flatten)]
    delivery: DeliveryArgs,
}

/// Where sockets listen.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum BroadcastAudience {
    /// All to one channel: the author's posts.
    Channel,
    /// Each to a channel of its own: the feed of a follower of the author.
    Followers,
}

impl BroadcastAudience {
    /// Registers an author and `count` subscribers.
    pub(super) async fn people(
        self,
        count: usize,
        cluster: &TargetCluster,
        progress: &BenchProgress,
    ) -> Result<(ImportedAccount, Vec<ImportedAccount>), ServedError> {
        // The first one is the author.
        let follows = match self {
            Self::Channel => Vec::new(),
            Self::Followers => (1..=count).map(|it| (it, 0)).collect(),
        };
        let graph = Graph { people: (0..=count as u64).collect(), follows };
        let mut people = people(&graph, cluster, progress).await?;
        Ok((people.remove(0), people))
    }

    /// The channel on which a subscriber gets the posts of the author.
    pub(super) fn channel(self, author: &ImportedAccount, subscriber: &ImportedAccount) -> String {
        match self {
            Self::Channel => format!("posts:{}", author.user),
            Self::Followers => format!("feed:{}", subscriber.user),
        }
    }
}

impl BroadcastBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let target = if self.namespace {
            self.target.with_variable("ROOST_NAMESPACES", NAMESPACES)
        } else {
            self.target.clone()
        };
        let measure = async |it: &TargetCluster| self.measure(it, progress).await;
        self.delivery.each_round(&target, progress, measure).await
    }

    async fn measure(
        &self,
        cluster: &TargetCluster,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let online = usize::from(self.subscribers);
        let count = online + self.offline as usize;
        let (author, people) = self.by.people(count, cluster, progress).await?;
        // Spread the sockets over all accounts, so that they are not the first of a fan-out.
        let people: Vec<_> = people.into_iter().step_by(count / online).take(online).collect();
        let shared = self.namespace.then(|| format!("bench:{}", author.user));
        let feed = |of: &ImportedAccount| BroadcastAudience::Followers.channel(&author, of);
        let channel =
            |of: &ImportedAccount| shared.clone().unwrap_or_else(|| self.by.channel(&author, of));
        let alone =
            SubscriberPool::open(cluster, std::slice::from_ref(&author), feed, progress).await?;
        let audience = SubscriberPool::open(cluster, &people, channel, progress).await?;
        let destination = shared.map_or(PublishDestination::Posts, PublishDestination::Channel);
        let voice = alone.publish_handles()[0].with_destination(destination);
        let authors = vec![BenchPublisher { voice, reach: self.subscribers.into() }];
        let publishing = self.delivery.options("broadcast", Some(self.rate), BROADCAST_IN_FLIGHT);
        publishing.measure(cluster, authors, audience, progress).await
    }
}

/// Requests under way: enough for messages to be sent when they are due.
const CHAT_IN_FLIGHT: u8 = 128;

/// Gives each member of some conversations a socket, and has members send messages at fixed times.
#[derive(Args, Clone, Debug)]
pub(crate) struct ChatBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of conversations.
    #[arg(long, value_name = "NUMBER", default_value_t = 50,
          value_parser = clap::value_parser!(u16).range(1..=1_000))]
    conversations: u16,
    /// Members of each, with a WebSocket connection each.
    #[arg(long, value_name = "NUMBER", default_value_t = 10,
          value_parser = clap::value_parser!(u16).range(2..=15_000))]
    members: u16,
    /// Messages per second, in all conversations together.
    #[arg(long, value_name = "NUMBER", default_value_t = 500,
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: u64,
    #[command(flatten)]
    delivery: DeliveryArgs,
}

/// A conversation with all its members.
#[derive(Clone, serde::Deserialize)]
pub(super) struct BenchConversation {
    pub(super) conversation: String,
    is_large: bool,
}

impl ChatBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let measure = async |it: &TargetCluster| self.measure(it, progress).await;
        self.delivery.each_round(&self.target, progress, measure).await
    }

    async fn measure(
        &self,
        cluster: &TargetCluster,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let reach = u64::from(self.members);
        let numbers = (0..reach * u64::from(self.conversations)).collect();
        let people =
            people(&Graph { people: numbers, follows: Vec::new() }, cluster, progress).await?;
        progress.begin("joining conversations");
        let urls: Vec<_> = cluster.map.urls.values().cloned().collect();
        let mut rooms = BTreeMap::new();
        for members in people.chunks(self.members.into()) {
            let room =
                gather(&urls, members).await.map_err(|it| ServedError::Other(it.to_string()))?;
            rooms.extend(members.iter().map(|it| (&it.user, room.clone())));
        }
        let channel = |of: &ImportedAccount| match &rooms[&of.user] {
            BenchConversation { conversation, is_large: true } => {
                format!("conversation:{conversation}")
            }
            BenchConversation { is_large: false, .. } => format!("chat:{}", of.user),
        };
        let audience = SubscriberPool::open(cluster, &people, channel, progress).await?;
        let author = |(voice, of): (&PublishHandle, &ImportedAccount)| {
            let room = PublishDestination::Conversation(rooms[&of.user].conversation.clone());
            BenchPublisher { voice: voice.with_destination(room), reach }
        };
        let authors = audience.publish_handles().iter().zip(&people).map(author).collect();
        let publishing = self.delivery.options("chat", Some(self.rate), CHAT_IN_FLIGHT.into());
        publishing.measure(cluster, authors, audience, progress).await
    }
}

/// Creates a conversation, and has all members join it.
pub(super) async fn gather(
    urls: &[String],
    members: &[ImportedAccount],
) -> Result<BenchConversation, Box<dyn std::error::Error>> {
    let api = ApiClient::any(urls)?;
    let send = async |by: &ImportedAccount, method, path: &str, body| -> Result<Value, ApiError> {
        let (token, key) = (Some(by.token.clone()), format!("bench-{}", world::chance()));
        api.send(&ApiCall { method, path: path.to_owned(), token, key, body }).await
    };
    let (owner, new) = (&members[0], json!({ "kind": "channel", "name": "Benchmark" }));
    let created = send(owner, Method::POST, "/v2/conversations", Some(new)).await?;
    let id = created["conversation"].as_str().ok_or("the new conversation has no id")?;
    let (path, join) =
        (format!("/v2/conversations/{id}"), format!("/v2/conversations/{id}/members"));
    let joined = async |it| send(it, Method::POST, &join, Some(json!({}))).await.map(drop);
    stream::iter(members)
        .map(Ok)
        .try_for_each_concurrent(usize::from(CHAT_IN_FLIGHT), joined)
        .await?;
    Ok(serde_json::from_value(send(owner, Method::GET, &path, None).await?)?)
}

/// Makes people who follow each other in a cluster that is started for it, opens a socket for each of them, and
/// publishes over these.
#[derive(Args, Clone, Debug)]
pub(crate) struct FeedBench {
    #[command(flatten)]
    target: TargetOptions,
    /// File with the follows: two numbers per line, who follow each other.
    #[arg(long, value_name = "EDGES")]
    follows: PathBuf,
    /// Maximum number of people, those with the smallest numbers.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000)]
    people_max: usize,
    /// Open-loop load: posts per second at fixed times. The default is a closed loop: publish, await the reply, repeat.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate: Option<u64>,
    /// Measures once more afterwards, at half the rate that was reached: how quickly posts arrive when there is
    /// something left to do it with.
    #[arg(long, conflicts_with_all = ["rate", "window"])]
    half: bool,
    /// Concurrent publishers. With `--rate` choose so many that one of them is always free.
    #[arg(long, value_name = "NUMBER", default_value_t = 16, conflicts_with = "window",
          value_parser = clap::value_parser!(u64).range(1..=1024))]
    in_flight: u64,
    #[command(flatten)]
    delivery: DeliveryArgs,
}

impl FeedBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let graph = Graph::read(&self.follows, self.people_max)?;
        let measure = async |it: &TargetCluster| self.measure(&graph, it, progress).await;
        self.delivery.each_round(&self.target, progress, measure).await
    }

    async fn measure(
        &self,
        graph: &Graph,
        cluster: &TargetCluster,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let people = people(graph, cluster, progress).await?;
        let mut followers: BTreeMap<usize, u64> = BTreeMap::new();
        for (_, author) in &graph.follows {
            *followers.entry(*author).or_default() += 1;
        }
        // A post is delivered to each follower, and to the author.
        let reach = |place| 1 + followers.get(&place).copied().unwrap_or_default();
        let people: Vec<_> = (0..).map(reach).zip(people).collect();
        let publishing = PublishingOptions {
            case: if self.half { "reached" } else { "" },
            ..self.delivery.options("feed", self.rate, self.in_flight)
        };
        let mut figures = publish(&publishing, cluster, &people, progress).await?;
        if self.half {
            let reached = figures.iter().find(|it| it.metric == POSTS).map_or(0.0, |it| it.value);
            let rate = Some(as_count(reached / 2.0).max(1));
            let publishing = PublishingOptions { case: "half", rate, ..publishing };
            figures.extend(publish(&publishing, cluster, &people, progress).await?);
        }
        Ok(figures)
    }
}

/// Opens a socket for each of these people, whose audience sizes are known, and publishes.
async fn publish(
    publishing: &PublishingOptions<'_>,
    cluster: &TargetCluster,
    people: &[(u64, ImportedAccount)],
    progress: &BenchProgress,
) -> Result<Vec<BenchFigure>, ServedError> {
    let accounts: Vec<_> = people.iter().map(|(_, account)| account.clone()).collect();
    let channel = |it: &ImportedAccount| format!("feed:{}", it.user);
    let audience = SubscriberPool::open(cluster, &accounts, channel, progress).await?;
    let publish_handles = audience.publish_handles().iter().cloned();
    let authors = people
        .iter()
        .zip(publish_handles)
        .map(|((reach, _), voice)| BenchPublisher { voice, reach: *reach });
    let authors = authors.collect();
    publishing.measure(cluster, authors, audience, progress).await
}
