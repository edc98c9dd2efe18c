//! Consumer of the event logs that this node leads: each event is added to the log of each webhook that wants it.

use std::time::Duration;

use cluster::events::EventView;
use cluster::slots::ShardId;
use edge::webhooks::api::{AddPayloads, BATCH_MAX, DATA_BYTES_MAX, Webhook, WebhookPayload};
use entity::digest::sha256;
use entity::{Id, Problem};
use futures::future::join_all;
use runtime::calls::{call, reply};
use runtime::client::Client;
use runtime::led::{self, Consumer};

use crate::webhooks::catalog::WebhookCatalogCache;

/// Its name among the consumers of a shard.
const CONSUMER: &str = "webhooks";

/// Poll interval for events.
const PERIOD: Duration = Duration::from_millis(100);

/// Most pages of events for one stored position.
const PAGES_MAX: usize = 5;

/// The size of an encoded payload without its texts, in bytes, rounded up.
const OVERHEAD_BYTES: usize = 40;

/// Whether a pattern is the name of an event, `SERVICE.*` or `*`.
pub(crate) fn matches(pattern: &str, event: &str) -> bool {
    let prefix = pattern.strip_suffix('*').filter(|it| it.is_empty() || it.ends_with('.'));
    prefix.map_or(pattern == event, |it| event.starts_with(it))
}

/// Consumes until the node ends. Without webhooks it removes its positions, and sleeps.
pub(crate) async fn consume(catalog: WebhookCatalogCache) {
    let (catalog, mut copies) = (&catalog, catalog.copy.subscribe());
    let client = &catalog.client;
    loop {
        let copy = copies.borrow_and_update().clone().filter(|it| it.version.0 > 0);
        let since = copy.iter().flat_map(|it| &it.webhooks).map(|it| it.webhook.created_at).min();
        let mut steps = Vec::new();
        for shard in led::shards(client).into_iter().filter(|_| copy.is_some()) {
            let consumer = Consumer { client, shard, name: CONSUMER };
            steps.push(consumer.step(since, PAGES_MAX, move |it| fan_out(catalog, shard, it)));
        }
        let results = join_all(steps).await;
        if let Some(error) = results.iter().find_map(|it| it.as_ref().err()) {
            tracing::warn!(
                error = error.detail.as_str(),
                "passing events to webhooks failed; trying again"
            );
        }
        if since.is_none() && results.iter().all(Result::is_ok) {
            copies.changed().await.expect("the catalog has the sender");
        } else if !results.contains(&Ok(true)) {
            client.router().peers().context().tick(PERIOD).await;
        }
    }
}

async fn fan_out(
    catalog: &WebhookCatalogCache,
    shard: ShardId,
    events: Vec<EventView>,
) -> Result<(), Problem> {
    // The copy may lack a webhook that was created just before these events.
    let all = catalog.load().await?;
    let added: Vec<_> =
        all.webhooks.iter().map(|it| add(&catalog.client, &it.webhook, shard, &events)).collect();
    join_all(added).await.into_iter().collect()
}

async fn add(
    client: &Client,
    webhook: &Webhook,
    shard: ShardId,
    events: &[EventView],
) -> Result<(), Problem> {
    let (mut payloads, mut bytes) = (Vec::new(), 0);
    for event in events {
        let Some(payload) = payload_of(webhook, shard, event) else { continue };
        let size = payload.body.text().len() + payload.event.len() + OVERHEAD_BYTES;
        if payloads.len() == BATCH_MAX || bytes + size > DATA_BYTES_MAX {
            reply(call(client, &webhook.id, &AddPayloads { payloads }).await)?;
            (payloads, bytes) = (Vec::new(), 0);
        }
        payloads.push(payload);
        bytes += size;
    }
    if payloads.is_empty() {
        return Ok(());
    }
    reply(call(client, &webhook.id, &AddPayloads { payloads }).await)
}

/// An event that is read again gets the same id.
fn payload_of(webhook: &Webhook, shard: ShardId, event: &EventView) -> Option<WebhookPayload> {
    let is_wanted = webhook.settings.events.iter().any(|it| matches(it, &event.name));
    (is_wanted && webhook.created_at <= event.at).then(|| {
        let digest = sha256(format!("{} {} {}", webhook.id, shard.0, event.offset.0).as_bytes());
        let id = Id::random(event.at, u64::from_be_bytes(digest.as_chunks().0[0]));
        WebhookPayload::new(id, &event.name, &event.body)
    })
}
