//! A temporary cluster with accounts that post and search.

use std::time::Duration;

use axum::http::Method;
use client::api::Api;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::progress::BenchProgress;
use crate::served::load::{PreparedRequest, all};
use crate::served::operator::BenchOperatorClient;
use crate::served::spawned::SpawnedCluster;
use crate::served::target::{ServedError, Target, register};

/// Posts that are sent at once.
pub(super) const POSTS_IN_FLIGHT: usize = 128;

/// Poll interval for the index, and the most polls.
const POLL: (Duration, u32) = (Duration::from_secs(1), 3_600);

/// Pause between two searches for a new post.
const DELAY_STEP: Duration = Duration::from_millis(20);

pub(super) struct SearchCluster {
    pub spawned: SpawnedCluster,
    pub urls: Vec<String>,
    operator: BenchOperatorClient,
    tokens: Vec<String>,
}

impl SearchCluster {
    pub(super) async fn start(
        target: &Target,
        accounts: usize,
        progress: &BenchProgress,
    ) -> Result<Self, ServedError> {
        let (cluster, spawned) = target.spawn("it needs an empty index", progress).await?;
        let (urls, mut tokens) = (spawned.urls(), Vec::new());
        let api = Api::any(&urls)?;
        for _ in 0..accounts {
            tokens.push(register(&api, &cluster).await?);
        }
        Ok(Self {
            operator: BenchOperatorClient::new(&urls[0], &cluster.token)?,
            spawned,
            urls,
            tokens,
        })
    }

    /// The token of the account whose turn it is.
    pub(super) fn token(&self, turn: usize) -> &str {
        &self.tokens[turn % self.tokens.len()]
    }

    pub(super) fn post(&self, turn: usize, text: &str) -> PreparedRequest {
        let (path, body) = ("/v2/posts".to_owned(), json!({ "body": text }).to_string());
        PreparedRequest { method: Method::POST, path, token: self.token(turn).to_owned(), body }
    }

    /// Publishes texts, and yields the ids of their posts.
    pub(super) async fn publish(&self, texts: &[String]) -> Result<Vec<Value>, ServedError> {
        let posts: Vec<_> =
            texts.iter().enumerate().map(|(turn, it)| self.post(turn, it)).collect();
        let answers = all(&self.urls, POSTS_IN_FLIGHT, &posts).await?;
        answers.iter().map(|it| Ok(serde_json::from_slice::<Value>(it)?["post"].take())).collect()
    }

    /// The longest time from the answer to a post until a search finds it, of some in turn.
    pub(super) async fn longest_delay(&self, time: Duration) -> Result<Duration, ServedError> {
        let (began, mut longest) = (Instant::now(), Duration::ZERO);
        while began.elapsed() < time {
            let word = format!("w{}", began.elapsed().as_micros());
            self.publish(std::slice::from_ref(&word)).await?;
            let (published, search) =
                (Instant::now(), [PreparedRequest::get("/v2/search?matching=all&", &word, "")]);
            while published.elapsed() < time
                && serde_json::from_slice::<Value>(&all(&self.urls, 1, &search).await?[0])?["total"]
                    == 0
            {
                sleep(DELAY_STEP).await;
            }
            longest = longest.max(published.elapsed());
        }
        Ok(longest)
    }

    /// Waits until all nodes have indexed what there is.
    pub(super) async fn settle(&self) -> Result<(), ServedError> {
        let mut before = Vec::new();
        for _ in 0..POLL.1 {
            sleep(POLL.0).await;
            let status: Value = self.operator.get("search").await?;
            let nodes = status["nodes"].as_array().into_iter().flatten();
            let changes: Vec<_> = nodes.map(|it| it["index"]["changes"].as_u64()).collect();
            if std::mem::replace(&mut before, changes) == before {
                return Ok(());
            }
        }
        Err(ServedError::Other("indexing does not end".to_owned()))
    }
}
