//! The operator's routes of one node: drains, splits, backups, and their progress.

use std::io;
use std::path::Path;
use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{Api, ApiError, Call};
use client::operate::options::ProofError;
use client::status::NodePlacement;
use cluster::slots::ShardId;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::import::ImportError;

/// Why nothing was measured.
#[derive(Debug, thiserror::Error)]
pub enum ServedError {
    /// The operator's credentials are missing or unusable.
    #[error(transparent)]
    Proof(#[from] ProofError),
    /// An error of the operating system.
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
    /// Something was refused that never should be, or the cluster is not what is needed.
    #[error("{0}")]
    Other(String),
}

/// Poll interval for the progress of a move or a backup.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Longest wait for a move or a backup.
const TIMEOUT: Duration = Duration::from_mins(10);

/// Client for the routes under `/v2/operator`.
pub(super) struct BenchOperatorClient {
    api: Api,
    token: String,
}

impl BenchOperatorClient {
    /// A client of the node at `url`.
    pub(super) fn new(url: &str, token: &str) -> Result<Self, ServedError> {
        Ok(Self { api: Api::new(url)?, token: token.to_owned() })
    }

    /// Reads a route.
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

    /// How many copies of everything the cluster keeps.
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
        Ok(self.api.send(&Call { method, path, token, key, body }).await?)
    }
}
