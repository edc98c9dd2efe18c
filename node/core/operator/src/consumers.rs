//! Consumers of the event logs and their lag, for metrics and operators.

use std::time::Duration;

use client::status::ConsumerStatus;
use cluster::events::{EventLogEntry, ListConsumers, event_log};
use cluster::request::ShardResponse;
use cluster::slots::{META, ShardId};
use cluster::stream::{ReadStream, StreamPage};
use entity::kind::Offset;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Data, EntityAddress, Key, Kind, Query, Release, Time};
use futures::future::join_all;
use runtime::client::Client;
use tokio::time::timeout;

/// Timeout for querying a shard. Short, because operators mostly call it when a shard is unresponsive.
const ANSWER_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct ConsumerSurvey {
    /// By shard, then by name.
    pub(crate) consumers: Vec<ConsumerStatus>,
    pub(crate) silent_shards: Vec<u32>,
}

impl ConsumerSurvey {
    /// Queries all shards, which takes two seconds at most.
    pub(crate) async fn of_cluster(client: &Client) -> Self {
        let metadata = client.router().metadata();
        Self::of(client, metadata.shards().collect()).await
    }

    /// Queries the shards that this node leads.
    pub(crate) async fn led_here(client: &Client) -> Self {
        Self::of(client, runtime::led::shards(client)).await
    }

    async fn of(client: &Client, shards: Vec<ShardId>) -> Self {
        let asked = shards.into_iter().filter(|it| *it != META);
        let asked = asked.map(|shard| async move { (shard, of_shard(client, shard).await) });
        let mut all = Self::default();
        for (shard, consumers) in join_all(asked).await {
            match consumers {
                Some(consumers) => all.consumers.extend(consumers),
                None => all.silent_shards.push(shard.0),
            }
        }
        all
    }
}

/// The consumers of a shard; none if it does not answer.
async fn of_shard(client: &Client, shard: ShardId) -> Option<Vec<ConsumerStatus>> {
    let list = ask(client, shard, vec![ListConsumers {}]).await?.pop()?;
    let late: Vec<_> = list.consumers.iter().filter(|it| it.lag > 0).collect();
    let next = |it: Offset| ReadStream { of: event_log(shard), from: Offset(it.0 + 1), limit: 1 };
    let pages = ask(client, shard, late.iter().map(|it| next(it.position)).collect()).await?;
    let mut oldest = pages.iter().map(published_at);
    let status = list.consumers.into_iter().map(|it| ConsumerStatus {
        name: it.name,
        shard: shard.0,
        position: it.position.0,
        lag: it.lag,
        oldest_at: if it.lag > 0 { oldest.next().flatten() } else { None },
        is_behind: it.is_behind,
    });
    Some(status.collect())
}

/// When the first event of a page was published.
fn published_at(page: &StreamPage) -> Option<Time> {
    let (_, event) = page.items.first()?;
    Some(EventLogEntry::decode(event).ok()?.at)
}

/// Sends a shard several queries of one type; `None` unless it answers all.
async fn ask<Q: Query>(client: &Client, shard: ShardId, queries: Vec<Q>) -> Option<Vec<Q::Reply>>
where
    Q::Kind: Kind<Key = ShardId>,
{
    let to = EntityAddress { kind: Q::Kind::TAG, key: shard.to_bytes() };
    let request =
        |it: &Q| StepRequest { to: to.clone(), tag: Q::TAG, body: it.encoded(Release::NEWEST) };
    let asking = client.ask(Caller::Operator, queries.iter().map(request).collect());
    let answers = timeout(ANSWER_MAX, asking).await.ok()?;
    let reply = |it: ShardResponse| match it {
        ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => Q::Reply::decode(&bytes).ok(),
        ShardResponse::Outcome(EncodedOutcome::Refusal(_)) | ShardResponse::Failure(_) => None,
    };
    answers.into_iter().map(reply).collect()
}
