//! The gateway's side of [`base::waiting::await_delivery`].

use std::sync::Arc;
use std::time::Duration;

use base::waiting::{Delivery, PAUSE_MAX, PAUSE_MIN};
use bytes::Bytes;
use cluster::meta::api::SHARDS_MAX;
use cluster::operator::TrackMessages;
use cluster::request::Failure;
use cluster::slots::{META, ShardId};
use entity::{Backoff, Data, Release};
use runtime::calls::ask;
use runtime::client::Client;
use runtime::meta;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

/// Longest wait for messages: longer than a shard usually has no leader.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// How long messages are given if the leader has the previous release, and cannot track them.
const UNTRACKED_WAIT: Duration = Duration::from_millis(200);

/// The number of shards as the meta group has last told it, and when it was asked. Clones share state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShardCount(Arc<Mutex<Option<(Instant, u32)>>>);

impl ShardCount {
    /// The answer to a question that is asked after this call. Any visitor can cause one, so a node asks one at a time,
    /// for all callers that wait.
    async fn current(&self, client: &Client) -> Option<u32> {
        let arrived_at = Instant::now();
        let mut last = self.0.lock().await;
        if last.is_none_or(|(asked_at, _)| asked_at <= arrived_at) {
            let asked_at = Instant::now();
            *last = Some((asked_at, meta::cluster(client.router()).await?.shards));
        }
        last.map(|(_, count)| count)
    }
}

/// Answers an encoded [`Delivery`] once the messages are handled. None if that is not known in time.
pub(crate) async fn await_delivery(
    client: Client,
    shards: &ShardCount,
    question: &[u8],
) -> Option<Bytes> {
    let Delivery { shard, key } = Delivery::decode(question).ok()?;
    timeout(WAIT_MAX, track(&client, shards, ShardId(shard), key)).await.ok()??;
    Some(true.encoded(Release::NEWEST))
}

async fn track(
    client: &Client,
    shards: &ShardCount,
    mut shard: ShardId,
    key: Vec<u8>,
) -> Option<()> {
    if shard == META || !client.router().roster().has(shard) {
        // No handler has made the id, unless this node has missed a split.
        let is_forged = shard.0 >= SHARDS_MAX || shard.0 >= shards.current(client).await?;
        return is_forged.then_some(());
    }

    let (mut query, mut retries) = (TrackMessages { key, previous: None }, 0);
    loop {
        let answer = ask(client, &shard, &query).await;
        if answer == Err(Failure::Malformed) {
            sleep(UNTRACKED_WAIT).await;
            return Some(());
        }
        let Ok(tracked) = answer.ok()?;
        if !tracked.is_done() {
            query.previous = Some(tracked);
            sleep(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries)).await;
            retries += 1;
        } else if let Some(next) = tracked.next {
            (shard, query.previous) = (next, None);
        } else {
            return Some(());
        }
    }
}
