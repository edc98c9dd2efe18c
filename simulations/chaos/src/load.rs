//! Clients that write and ask all the time, through whichever node answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use cluster::slots::{Directory, ShardId};
use entity::Key;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use workload::chance::Rng;

use crate::author::{FeedFollower, PostWriter};
use crate::client::{ChaosAttempt, ChaosClient, ChaosRequest, RetriedRequest};
use crate::cluster::{NODES, SHARDS};
use crate::error::ChaosError;
use crate::ledger::{
    AuthorHistory, ClientHistory, ProbeAction, ProbeOperation, ProbeOperationOutcome,
};

/// Clients of each shard: while some wait for a node that does not answer, others ask those that do.
const CLIENTS: usize = 3;

/// Number of authors; a reader follows them all.
const AUTHORS: usize = 3;

/// Shortest and longest pause between the operations of a client, in microseconds.
const PAUSE_MICROS: (u64, u64) = (10_000, 50_000);

/// What all clients have in common.
#[derive(Debug)]
pub(crate) struct ChaosClientState {
    /// Where they ask.
    pub(crate) urls: Vec<String>,
    /// Where they write.
    writing: watch::Receiver<Vec<String>>,
    /// A client with the operator's token.
    pub(crate) operator: ChaosClient,
    pub(crate) began: Instant,
    is_over: AtomicBool,
    /// The number of operations that each client has finished.
    finished: [AtomicUsize; CLIENTS * SHARDS as usize],
}

/// Clients at work.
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
    /// Begins. What is drawn comes from `chance`.
    ///
    /// # Errors
    ///
    /// When an account cannot be registered.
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

    /// When it began.
    pub(crate) fn began(&self) -> Instant {
        self.crew.began
    }

    /// Ends it, asks once more what is there, and yields all that happened.
    ///
    /// # Errors
    ///
    /// When the final state cannot be read.
    pub(crate) async fn end(self) -> Result<ClientHistory, ChaosError> {
        self.crew.is_over.store(true, Ordering::Relaxed);
        let mut ledger = ClientHistory::default();
        let mut count = |missed: BTreeMap<String, u64>| {
            for (why, times) in missed {
                *ledger.missed.entry(why).or_default() += times;
            }
        };
        for (operations, missed) in self.clients.join_all().await {
            ledger.operations.extend(operations);
            count(missed);
        }
        for (author, mut wall, missed) in self.authors.join_all().await {
            count(missed);
            wall.found = author.found(&self.crew.urls).await?;
            ledger.walls.push(wall);
        }
        self.reader.fill(&self.crew.urls, &mut ledger.walls).await?;
        for (shard, probe) in self.probes {
            let chance = Rng::of(probe, "last");
            let mut asks = ProbeClient { number: usize::MAX, shard: shard.0, probe, chance };
            let mut missed = BTreeMap::new();
            let last = asks.operate(&self.crew, ProbeAction::Read, &mut missed).await;
            ledger.operations.push(last);
        }
        Ok(ledger)
    }
}

impl ChaosClientState {
    /// The nodes that take writes now.
    pub(crate) fn writing(&self) -> Vec<String> {
        self.writing.borrow().clone()
    }

    /// Whether it is time to stop.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}

/// A probe in each shard.
fn probes(chance: &mut Rng) -> BTreeMap<ShardId, u64> {
    let (directory, mut probes) = (Directory::even(SHARDS), BTreeMap::new());
    while probes.len() < SHARDS as usize {
        let probe = chance.draw() >> 1;
        probes.insert(directory.shard_of(&probe.to_bytes()), probe);
    }
    probes
}

/// A client of a probe, which others write as well.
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
            // Wait for the node that was asked: its answer may be stale.
            crew.operator.persist(&call, RetriedRequest { urls: &crew.urls, first, missed }).await
        } else {
            let urls = crew.writing();
            crew.operator.insist(&call, RetriedRequest { urls: &urls, first, missed }).await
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
