//! Clients that write, read and publish throughout a run, and the history of their operations.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use cluster::slots::{ShardId, SlotDirectory};
use entity::Key;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use workload::chance::Rng;

use crate::client::{ChaosAttempt, ChaosClient, ChaosRequest, RetriedRequest};
use crate::cluster::{NODES, SHARDS};
use crate::error::ChaosError;

/// Clients of each shard: while some wait for a node that does not answer, others use those that do.
const CLIENTS: usize = 3;

/// Number of authors; a reader follows them all.
const AUTHORS: usize = 3;

/// Shortest and longest pause between the operations of a client, in microseconds.
const PAUSE_MICROS: (u64, u64) = (10_000, 50_000);

/// State shared by all clients.
#[derive(Debug)]
pub(crate) struct ChaosClientState {
    /// The URLs that they read from.
    pub(crate) urls: Vec<String>,
    /// The URLs that they write to.
    writing: watch::Receiver<Vec<String>>,
    /// A client with the operator's token.
    pub(crate) operator: ChaosClient,
    pub(crate) began: Instant,
    is_over: AtomicBool,
    /// The number of operations that each client has finished.
    finished: [AtomicUsize; CLIENTS * SHARDS as usize],
}

/// The running clients.
#[derive(Debug)]
pub(crate) struct ChaosLoad {
    crew: Arc<ChaosClientState>,
    writing: watch::Sender<Vec<String>>,
    clients: JoinSet<(Vec<ProbeOperation>, BTreeMap<String, u64>)>,
    authors: JoinSet<(PostWriter, AuthorHistory, BTreeMap<String, u64>)>,
    reader: FeedFollower,
    probes: BTreeMap<ShardId, u64>,
}

impl ChaosLoad {
    /// Registers the accounts, and starts the clients.
    pub(crate) async fn start(
        urls: &[String],
        client: &ChaosClient,
        token: &str,
        chance: &mut Rng,
    ) -> Result<Self, ChaosError> {
        let reader = FeedFollower::register(client, urls).await?;
        let mut writers = Vec::new();
        for number in 0..AUTHORS {
            let author = PostWriter::register(client, urls, number).await?;
            reader.follow(urls, &author).await?;
            writers.push(author);
        }
        let operator = client.with(token);
        let ((is_over, finished), urls) = (Default::default(), urls.to_vec());
        let (writing, receiver) = watch::channel(urls.clone());
        let crew = ChaosClientState {
            urls,
            writing: receiver,
            operator,
            began: Instant::now(),
            is_over,
            finished,
        };
        let crew = Arc::new(crew);
        let probes = probes(chance);
        let (mut clients, mut authors) = (JoinSet::new(), JoinSet::new());
        for (shard, probe) in &probes {
            for _ in 0..CLIENTS {
                let number = clients.len();
                let chance = Rng::of(chance.draw(), "client");
                let client = ProbeClient { number, shard: shard.0, probe: *probe, chance };
                clients.spawn(client.work(Arc::clone(&crew)));
            }
        }
        for author in writers {
            authors.spawn(author.write(Arc::clone(&crew)));
        }
        Ok(Self { crew, writing, clients, authors, reader, probes })
    }

    /// Sends further writes to these nodes.
    pub(crate) fn write_to(&self, urls: Vec<String>) {
        self.writing.send_replace(urls);
    }

    /// Returns the number of operations that each client has finished.
    pub(crate) fn finished(&self) -> Vec<usize> {
        self.crew.finished.iter().map(|it| it.load(Ordering::Relaxed)).collect()
    }

    pub(crate) fn began(&self) -> Instant {
        self.crew.began
    }

    /// Stops the clients, reads the final state, and returns the history.
    pub(crate) async fn end(self) -> Result<ClientHistory, ChaosError> {
        self.crew.is_over.store(true, Ordering::Relaxed);
        let mut history = ClientHistory::default();
        let mut count = |missed: BTreeMap<String, u64>| {
            for (why, times) in missed {
                *history.missed.entry(why).or_default() += times;
            }
        };
        for (operations, missed) in self.clients.join_all().await {
            history.operations.extend(operations);
            count(missed);
        }
        for (author, mut wall, missed) in self.authors.join_all().await {
            count(missed);
            wall.found = author.found(&self.crew.urls).await?;
            history.walls.push(wall);
        }
        self.reader.fill(&self.crew.urls, &mut history.walls).await?;
        for (shard, probe) in self.probes {
            let chance = Rng::of(probe, "last");
            let mut asks = ProbeClient { number: usize::MAX, shard: shard.0, probe, chance };
            let mut missed = BTreeMap::new();
            let last = asks.operate(&self.crew, ProbeAction::Read, &mut missed).await;
            history.operations.push(last);
        }
        Ok(history)
    }
}

impl ChaosClientState {
    /// The nodes that take writes now.
    fn writing(&self) -> Vec<String> {
        self.writing.borrow().clone()
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}

/// A probe in each shard.
fn probes(chance: &mut Rng) -> BTreeMap<ShardId, u64> {
    let (directory, mut probes) = (SlotDirectory::even(SHARDS), BTreeMap::new());
    while probes.len() < SHARDS as usize {
        let probe = chance.draw() >> 1;
        probes.insert(directory.shard_of(&probe.to_bytes()), probe);
    }
    probes
}

/// A client of a probe that other clients write too.
struct ProbeClient {
    number: usize,
    shard: u32,
    probe: u64,
    chance: Rng,
}

impl ProbeClient {
    async fn work(
        mut self,
        crew: Arc<ChaosClientState>,
    ) -> (Vec<ProbeOperation>, BTreeMap<String, u64>) {
        let (mut operations, mut missed) = (Vec::new(), BTreeMap::new());
        while !crew.is_over() {
            let act = if self.chance.flips() {
                ProbeAction::Write(format!("{}-{}", self.number, operations.len()))
            } else {
                ProbeAction::Read
            };
            operations.push(self.operate(&crew, act, &mut missed).await);
            crew.finished[self.number].fetch_add(1, Ordering::Relaxed);
            sleep(self.chance.duration(PAUSE_MICROS.0..=PAUSE_MICROS.1)).await;
        }
        (operations, missed)
    }

    async fn operate(
        &mut self,
        crew: &ChaosClientState,
        act: ProbeAction,
        missed: &mut BTreeMap<String, u64>,
    ) -> ProbeOperation {
        let path = format!("/v2/operator/probes/{}", self.probe);
        let call = match &act {
            ProbeAction::Write(value) => {
                let (key, body) = (format!("{:x}-{value}", self.probe), json!({ "value": value }));
                ChaosRequest { method: Method::PUT, path, key, body }
            }
            ProbeAction::Read => ChaosRequest::get(path),
        };
        let began = crew.began.elapsed();
        let first = self.chance.index(NODES);
        let answer = if act == ProbeAction::Read {
            // Wait for the node that got the request: its answer may be stale.
            crew.operator
                .send_with_retries(&call, RetriedRequest { urls: &crew.urls, first, missed })
                .await
        } else {
            let urls = crew.writing();
            crew.operator.send_hedged(&call, RetriedRequest { urls: &urls, first, missed }).await
        };
        let outcome = match (answer, &act) {
            (ChaosAttempt::Done(reply), ProbeAction::Write(value)) => {
                reply.as_u64().map_or(ProbeOperationOutcome::Unknown, |writes| {
                    ProbeOperationOutcome::Done { writes, value: value.clone() }
                })
            }
            (ChaosAttempt::Done(reply), ProbeAction::Read) => read(&reply),
            (ChaosAttempt::Again(_), _) => ProbeOperationOutcome::Unknown,
            (ChaosAttempt::Refused(status, code), _) => {
                ProbeOperationOutcome::Refused(format!("{status} {code}"))
            }
        };
        let ended = crew.began.elapsed();
        let (client, probe, shard) = (self.number, self.probe, self.shard);
        ProbeOperation { client, probe, shard, act, began, ended, outcome }
    }
}

fn read(reply: &Value) -> ProbeOperationOutcome {
    let value = reply["value"].as_str().map(str::to_owned);
    let answer = reply["writes"].as_u64().zip(value);
    answer.map_or(ProbeOperationOutcome::Unknown, |(writes, value)| ProbeOperationOutcome::Done {
        writes,
        value,
    })
}

/// The password of all of them.
const PASSWORD: &str = "correct horse";

/// Pause between the posts of an author.
const PAUSE: Duration = Duration::from_millis(100);

/// Most posts of an author: below what a feed keeps of all of them.
const POSTS_MAX: usize = 1_300;

/// Timeout for posts to reach the reader's feed after the faults.
const DELIVERY_MAX: Duration = Duration::from_secs(30);

/// Poll interval for the delivery of posts.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Debug)]
pub(crate) struct ChaosUser {
    pub(crate) client: ChaosClient,
    pub(crate) user: String,
}

impl ChaosUser {
    pub(crate) async fn register(
        random_node: &ChaosClient,
        urls: &[String],
        handle: &str,
    ) -> Result<Self, ChaosError> {
        let body = json!({ "handle": handle, "password": PASSWORD });
        let (path, key) = ("/v2/accounts".to_owned(), format!("account-{handle}"));
        let made =
            random_node.must(urls, &ChaosRequest { method: Method::POST, path, key, body }).await?;
        let text = |field: &str| made[field].as_str().unwrap_or_default().to_owned();
        Ok(Self { client: random_node.with(&text("token")), user: text("user") })
    }

    pub(crate) async fn follow(&self, urls: &[String], whom: &Self) -> Result<(), ChaosError> {
        let path = format!("/v2/me/following/{}", whom.user);
        let (key, body) = (format!("follow-{}", whom.user), json!({}));
        let call = ChaosRequest { method: Method::PUT, path, key, body };
        self.client.must(urls, &call).await.map(drop)
    }

    /// The request that publishes a numbered text.
    pub(crate) fn publication(number: usize, text: &str) -> ChaosRequest {
        ChaosRequest {
            method: Method::POST,
            path: "/v2/posts".to_owned(),
            key: format!("post-{number}"),
            body: json!({ "body": text }),
        }
    }

    /// The texts of a list of posts, oldest first. Its path ends in `?` or `&`.
    async fn texts(&self, urls: &[String], path: &str) -> Result<Vec<String>, ChaosError> {
        let (mut texts, mut next) = (Vec::new(), String::new());
        loop {
            let call = ChaosRequest::get(format!("{path}limit=100{next}"));
            let page = self.client.must(urls, &call).await?;
            let items = page["items"].as_array().map_or(&[][..], |it| it);
            texts.extend(items.iter().map(|it| it["body"].as_str().unwrap_or_default().to_owned()));
            match page["next"].as_str() {
                Some(cursor) => next = format!("&cursor={cursor}"),
                None => break,
            }
        }
        texts.reverse();
        Ok(texts)
    }
}

/// A user who publishes.
#[derive(Debug)]
pub(crate) struct PostWriter {
    person: ChaosUser,
    number: usize,
}

impl PostWriter {
    pub(crate) async fn register(
        random_node: &ChaosClient,
        urls: &[String],
        number: usize,
    ) -> Result<Self, ChaosError> {
        let person = ChaosUser::register(random_node, urls, &format!("author{number}")).await?;
        Ok(Self { person, number })
    }

    /// Publishes until it is time to stop, one post after the other.
    pub(crate) async fn write(
        self,
        crew: Arc<ChaosClientState>,
    ) -> (Self, AuthorHistory, BTreeMap<String, u64>) {
        let mut wall = AuthorHistory { author: self.number, ..AuthorHistory::default() };
        let mut missed = BTreeMap::new();
        while !crew.is_over() && wall.posts.len() < POSTS_MAX {
            let number = wall.posts.len();
            let text = format!("post {number} of author {}", self.number);
            let call = ChaosUser::publication(number, &text);
            let (began, urls) = (crew.began.elapsed(), crew.writing());
            let trying =
                RetriedRequest { urls: &urls, first: number % urls.len(), missed: &mut missed };
            let answer = self.person.client.send_hedged(&call, trying).await;
            wall.posts.push((text, matches!(answer, ChaosAttempt::Done(_))));
            match answer {
                ChaosAttempt::Done(_) => {
                    wall.times.push((began, crew.began.elapsed().saturating_sub(began)));
                }
                ChaosAttempt::Refused(status, code) => {
                    wall.refused.push(format!("{status} {code}"));
                }
                ChaosAttempt::Again(why) => wall.refused.push(format!("for good: {why}")),
            }
            sleep(PAUSE).await;
        }
        (self, wall, missed)
    }

    /// The texts of all posts, oldest first.
    pub(crate) async fn found(&self, urls: &[String]) -> Result<Vec<String>, ChaosError> {
        self.person.texts(urls, &format!("/v2/posts?author={}&", self.person.user)).await
    }
}

/// A user who follows all authors.
#[derive(Debug)]
pub(crate) struct FeedFollower(ChaosUser);

impl FeedFollower {
    pub(crate) async fn register(
        random_node: &ChaosClient,
        urls: &[String],
    ) -> Result<Self, ChaosError> {
        ChaosUser::register(random_node, urls, "reader").await.map(Self)
    }

    pub(crate) async fn follow(
        &self,
        urls: &[String],
        author: &PostWriter,
    ) -> Result<(), ChaosError> {
        self.0.follow(urls, &author.person).await
    }

    /// Records each author's posts in the feed, once all acknowledged ones have arrived or time is up.
    pub(crate) async fn fill(
        &self,
        urls: &[String],
        walls: &mut [AuthorHistory],
    ) -> Result<(), ChaosError> {
        for _ in 0..DELIVERY_MAX.as_millis() / POLL_INTERVAL.as_millis() {
            let texts = self.0.texts(urls, "/v2/me/feed?").await?;
            for wall in &mut *walls {
                let own = format!(" of author {}", wall.author);
                wall.delivered = texts.iter().filter(|it| it.ends_with(&own)).cloned().collect();
            }
            if walls.iter().all(|it| it.delivered.len() >= it.found.len()) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

/// The operations of all clients. Times count from the start of the load.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientHistory {
    /// The operations on probes.
    pub(crate) operations: Vec<ProbeOperation>,
    /// Each author's posts, as written and as found.
    pub(crate) walls: Vec<AuthorHistory>,
    /// Counts of failed attempts, by error code.
    pub(crate) missed: BTreeMap<String, u64>,
}

/// A write or a read of a probe.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ProbeOperation {
    pub(crate) client: usize,
    pub(crate) probe: u64,
    pub(crate) shard: u32,
    pub(crate) act: ProbeAction,
    /// The time of its first attempt.
    pub(crate) began: Duration,
    /// The time of its final outcome, or of giving up.
    pub(crate) ended: Duration,
    pub(crate) outcome: ProbeOperationOutcome,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum ProbeAction {
    /// Writes a unique value.
    Write(String),
    /// Reads the count and the last value.
    Read,
}

/// Outcome of an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum ProbeOperationOutcome {
    /// The probe's write count and last value.
    Done { writes: u64, value: String },
    /// It was refused, with this code: nothing happened.
    Refused(String),
    /// The outcome is unknown.
    Unknown,
}

/// An author's posts.
#[derive(Clone, Debug, Default)]
pub(crate) struct AuthorHistory {
    pub(crate) author: usize,
    /// In their order, each with whether it was acknowledged.
    pub(crate) posts: Vec<(String, bool)>,
    /// When each post that was acknowledged began, and how long it took.
    pub(crate) times: Vec<(Duration, Duration)>,
    /// All posts in the end, oldest first.
    pub(crate) found: Vec<String>,
    /// Those in a follower's feed, oldest first.
    pub(crate) delivered: Vec<String>,
    /// The error codes of refused posts.
    pub(crate) refused: Vec<String>,
}

impl ClientHistory {
    /// Writes all of it to a file, a line of JSON for each operation and post.
    pub(crate) fn save(&self, file: &Path) -> Result<(), ChaosError> {
        let mut lines: Vec<_> = self.operations.iter().map(ProbeOperation::json).collect();
        for wall in &self.walls {
            let post = |(text, is_acknowledged): &(String, bool)| {
                json!({
                    "post": text,
                    "is_acknowledged": is_acknowledged,
                    "is_found": wall.found.contains(text),
                    "is_delivered": wall.delivered.contains(text),
                })
            };
            lines.extend(wall.posts.iter().map(post));
        }
        let text: Vec<String> = lines.iter().map(ToString::to_string).collect();
        fs::write(file, text.join("\n")).map_err(ChaosError::io(file.display().to_string()))
    }
}

impl ProbeOperation {
    pub(crate) fn is_write(&self) -> bool {
        matches!(self.act, ProbeAction::Write(_))
    }

    /// The probe's write count in the answer, if there is one.
    pub(crate) fn writes(&self) -> Option<u64> {
        match &self.outcome {
            ProbeOperationOutcome::Done { writes, .. } => Some(*writes),
            ProbeOperationOutcome::Refused(_) | ProbeOperationOutcome::Unknown => None,
        }
    }

    fn json(&self) -> Value {
        let (act, wrote) = match &self.act {
            ProbeAction::Write(value) => ("write", Some(value)),
            ProbeAction::Read => ("read", None),
        };
        let (outcome, writes, value, code) = match &self.outcome {
            ProbeOperationOutcome::Done { writes, value } => {
                ("ok", Some(writes), Some(value), None)
            }
            ProbeOperationOutcome::Refused(code) => ("refused", None, None, Some(code)),
            ProbeOperationOutcome::Unknown => ("unknown", None, None, None),
        };
        json!({
            "client": self.client,
            "probe": self.probe,
            "shard": self.shard,
            "act": act,
            "wrote": wrote,
            "began_us": u64::try_from(self.began.as_micros()).unwrap_or(u64::MAX),
            "ended_us": u64::try_from(self.ended.as_micros()).unwrap_or(u64::MAX),
            "outcome": outcome,
            "writes": writes,
            "value": value,
            "code": code,
        })
    }
}
