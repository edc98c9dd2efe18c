//! The operator's routes of one node: drains, splits, backups, and their progress.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{ApiCall, ApiClient, ApiError};
use client::operate::options::OperatorTokenError;
use client::status::{NodePlacement, NodeStatus, ShardStatus};
use cluster::slots::{META, ShardId, SlotDirectory};
use entity::Key;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::import::ImportError;

#[derive(Debug, thiserror::Error)]
pub enum ServedError {
    /// The operator's credentials are missing or unusable.
    #[error(transparent)]
    Proof(#[from] OperatorTokenError),
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The request for the cluster's layout failed.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// A data set cannot be read or imported.
    #[error(transparent)]
    Import(#[from] ImportError),
    /// The cluster's answer has an unknown format.
    #[error("the node runs another release: {0}")]
    Answer(#[from] serde_json::Error),
    /// An unexpected refusal, or a cluster that does not suit the benchmark.
    #[error("{0}")]
    Other(String),
}

/// Poll interval for the progress of a move or a backup.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Longest wait for a move or a backup.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Client for the routes under `/v2/operator`.
pub(super) struct BenchOperatorClient {
    api: ApiClient,
    token: String,
}

impl BenchOperatorClient {
    pub(super) fn new(url: &str, token: &str) -> Result<Self, ServedError> {
        Ok(Self { api: ApiClient::new(url)?, token: token.to_owned() })
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ServedError> {
        Ok(serde_json::from_value(self.send(Method::GET, path, None).await?)?)
    }

    /// Drains a node, and waits until it is empty.
    pub(super) async fn drain(&self, name: &str) -> Result<(), ServedError> {
        self.send(Method::PUT, &format!("nodes/{name}/drain"), None).await?;
        self.until(&format!("nodes/{name}"), |it| it["is_empty"] == true).await.map(drop)
    }

    /// Ends a drain, and waits until the node has its share again.
    pub(super) async fn undrain(&self, name: &str) -> Result<(), ServedError> {
        self.send(Method::DELETE, &format!("nodes/{name}/drain"), None).await?;
        self.rebalanced(name).await
    }

    /// Splits a shard, and waits until the new one serves.
    pub(super) async fn split(&self, shard: ShardId) -> Result<(), ServedError> {
        let path = format!("shards/{}/split", shard.0);
        self.send(Method::POST, &path, None).await?;
        self.until(&path, |it| it["is_running"] == false).await.map(drop)
    }

    /// Waits until all shards and blobs are where they should be, as seen by a cluster that knows this node.
    pub(super) async fn rebalanced(&self, name: &str) -> Result<(), ServedError> {
        self.until(&format!("nodes/{name}"), |it| it["shards_to_move"] == 0).await?;
        let is_whole = |node: &Value| {
            let copies = &node["report"]["copies"];
            copies["is_checked"] == true && copies["under_replicated"] == 0
        };
        let are_whole =
            |it: &Value| it["nodes"].as_array().is_some_and(|it| it.iter().all(is_whole));
        self.until("blob-store/location", are_whole).await.map(drop)
    }

    /// Removes a node that is drained and has stopped, as soon as the others have noticed that.
    pub(super) async fn remove(&self, name: &str) -> Result<(), ServedError> {
        let (path, began) = (format!("nodes/{name}"), Instant::now());
        loop {
            match self.send(Method::DELETE, &path, None).await {
                Err(ServedError::Api(ApiError::Refused { status: 409, .. }))
                    if began.elapsed() < TIMEOUT =>
                {
                    sleep(POLL_INTERVAL).await;
                }
                removed => return removed.map(drop),
            }
        }
    }

    /// The cluster's replication factor.
    pub(super) async fn copies(&self, name: &str) -> Result<usize, ServedError> {
        Ok(self.get::<NodePlacement>(&format!("nodes/{name}")).await?.copies)
    }

    /// Backs the cluster up into a folder of this node's machine, and waits until the backup is complete.
    pub(super) async fn back_up(&self, target: &Path) -> Result<(), ServedError> {
        self.send(Method::POST, "backups", Some(json!({ "target": target }))).await?;
        let failure = self.until("backups", |it| it["running"] == false).await?["failure"].take();
        if failure.is_null() {
            return Ok(());
        }
        Err(ServedError::Other(format!("the backup has failed: {failure}")))
    }

    async fn until(
        &self,
        path: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value, ServedError> {
        let began = Instant::now();
        loop {
            let answer = self.get(path).await?;
            if holds(&answer) {
                return Ok(answer);
            }
            if began.elapsed() > TIMEOUT {
                return Err(ServedError::Other(format!("not done after {TIMEOUT:?}: {answer}")));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Sends any request.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, ServedError> {
        let (path, token) = (format!("/v2/operator/{path}"), Some(self.token.clone()));
        let key = world::id().to_string();
        Ok(self.api.send(&ApiCall { method, path, token, key, body }).await?)
    }
}

/// Most polls until all shards serve.
const POLLS_MAX: u32 = 300;

/// Poll interval for whether all shards serve.
const PERIOD: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub(super) struct ReportedShardMap {
    /// Where each node serves clients, by its number.
    pub(super) urls: BTreeMap<u32, String>,
    pub(super) names: BTreeMap<u32, String>,
    /// The leader of each shard, without the meta group.
    pub(super) leaders: BTreeMap<ShardId, u32>,
    directory: SlotDirectory,
}

#[derive(Deserialize)]
struct NodeListBody {
    node: u32,
    items: Vec<NodeStatus>,
}

#[derive(Deserialize)]
struct ShardListBody {
    items: Vec<ShardStatus>,
}

/// The state of shards to wait for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum SettleCondition {
    /// Every shard serves.
    Serving,
    /// Every shard has its preferred leader, so that nothing moves during a measurement.
    AtRest,
}

impl ReportedShardMap {
    /// Waits for a condition, while all nodes are up.
    pub(super) async fn settled(
        urls: &[String],
        token: &str,
        until: SettleCondition,
    ) -> Result<Self, ServedError> {
        let mut last = String::new();
        for _ in 0..POLLS_MAX {
            match Self::look(urls, token, until).await? {
                Ok(map) => return Ok(map),
                Err(why) => last = why,
            }
            sleep(PERIOD).await;
        }
        Err(ServedError::Other(format!("the cluster is not ready: {last}")))
    }

    async fn look(
        urls: &[String],
        token: &str,
        until: SettleCondition,
    ) -> Result<Result<Self, String>, ServedError> {
        let (mut by_number, mut names) = (BTreeMap::new(), BTreeMap::new());
        for url in urls {
            let NodeListBody { node, items: nodes } = ask(url, token, "nodes").await?;
            by_number.insert(node, url.clone());
            if let Some(away) = nodes.iter().find(|it| !it.is_there) {
                return Ok(Err(format!("node {} is not there", away.name)));
            }
            names.extend(nodes.into_iter().map(|it| (it.node, it.name)));
        }
        let Some(url) = urls.first() else {
            return Err(ServedError::Other("name a node with --to".to_owned()));
        };
        let ShardListBody { items: shards } = ask(url, token, "shards").await?;
        if let Some(away) = shards.iter().find(|it| !it.is_serving) {
            return Ok(Err(format!("shard {} does not serve", away.shard)));
        }
        let moves = |it: &&ShardStatus| it.leader != it.copies.first().map(|it| it.node);
        if until == SettleCondition::AtRest
            && let Some(moving) = shards.iter().find(moves)
        {
            return Ok(Err(format!("another node is to lead shard {}", moving.shard)));
        }
        let parents: Vec<_> = shards.iter().filter_map(|it| it.parent.map(ShardId)).collect();
        let shards = shards.into_iter().filter(|it| it.shard != META.0);
        let leader = |it: ShardStatus| Some((ShardId(it.shard), it.leader?));
        let leaders: BTreeMap<_, _> = shards.filter_map(leader).collect();
        let founded = u32::try_from(leaders.len().saturating_sub(parents.len())).unwrap_or(0);
        let directory = SlotDirectory::after(founded.max(1), &parents);
        let map = directory.map(|directory| Self { urls: by_number, names, leaders, directory });
        Ok(map.ok_or_else(|| "its splits do not fit its shards".to_owned()))
    }

    pub(super) fn shard(&self, probe: u64) -> ShardId {
        self.directory.shard_of(&probe.to_bytes())
    }

    /// The node that leads most shards, with its name.
    pub(super) fn busiest(&self) -> Option<(u32, &str)> {
        let led = |node: u32| self.leaders.values().filter(|it| **it == node).count();
        let busiest = self.names.iter().max_by_key(|(node, _)| led(**node));
        busiest.map(|(node, name)| (*node, &**name))
    }
}

/// The applied indexes of all replicas.
#[derive(Debug)]
pub(super) struct ReplicaPositions {
    /// The applied index of each shard's leader.
    pub(super) led: BTreeMap<u32, u64>,
    /// Records that all shards have committed under their present leaders.
    pub(super) records: u64,
    /// Most bytes that a node uses.
    pub(super) used_bytes: u64,
    /// The applied index of each replica, by node and shard.
    applied: BTreeMap<(u32, u32), u64>,
}

impl ReplicaPositions {
    /// Queries one of the nodes.
    pub(super) async fn ask(urls: &[String], token: &str) -> Result<Self, ServedError> {
        let url = urls.first().ok_or_else(|| ServedError::Other("there is no node".to_owned()))?;
        let NodeListBody { items: nodes, .. } = ask(url, token, "nodes").await?;
        let ShardListBody { items: shards } = ask(url, token, "shards").await?;
        let records = shards.iter().filter_map(|it| it.led.as_ref()).map(|it| it.records).sum();
        let (mut led, mut applied) = (BTreeMap::new(), BTreeMap::new());
        for ShardStatus { shard, leader, copies, .. } in shards {
            let there = copies.into_iter().filter_map(|it| Some((it.node, it.copy?.applied)));
            for (node, index) in there {
                applied.insert((node, shard), index);
                if leader == Some(node) {
                    led.insert(shard, index);
                }
            }
        }
        let used_bytes = nodes.iter().map(|it| it.used_bytes).max().unwrap_or(0);
        Ok(Self { led, records, used_bytes, applied })
    }

    /// Whether a replica exists, and has reached `applied`.
    pub(super) fn has(&self, node: u32, shard: u32, applied: u64) -> bool {
        self.applied.get(&(node, shard)).is_some_and(|it| *it >= applied)
    }
}

/// Sums the Raft terms of all groups. Each election raises the sum, and so does a transfer of leadership.
pub(super) async fn terms(url: &str, token: &str) -> Result<u64, ServedError> {
    let ShardListBody { items: shards } = ask(url, token, "shards").await?;
    let groups = shards.into_iter().map(|shard| {
        let term = shard.copies.into_iter().filter_map(|it| it.copy).map(|it| it.term).max();
        (shard.group.unwrap_or(shard.shard), term.unwrap_or(0))
    });
    Ok(groups.collect::<BTreeMap<_, _>>().values().sum())
}

async fn ask<T: DeserializeOwned>(url: &str, token: &str, what: &str) -> Result<T, ServedError> {
    BenchOperatorClient::new(url, token)?.get(what).await
}
