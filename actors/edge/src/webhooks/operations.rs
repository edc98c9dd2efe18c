//! Operations on a webhook by its name: its log, replays and secret. Setting a check looks up its function first.

use base::outcome::{PARTLY_DONE, partly_done};
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::functions::api::{FunctionError, LoadFunction};
use crate::syntax::number;
use crate::upstreams::api::UpstreamCatalogId;
use crate::webhooks::catalog::ReadWebhook;
use crate::webhooks::log::{AddPayloads, ReplayPayload};
use crate::webhooks::types::{
    ListPayloads, ReadPayload, ReplayPayloads, SetWriteCheck, StoreWebhookSecret, Webhook,
    WebhookDelivery, WebhookDeliveryList, WebhookDeliveryState, WebhookError, WebhookPayload,
    WebhookSecret, WriteCheck,
};

/// Lists the deliveries of a webhook, newest first.
#[operation(errors(WebhookError))]
async fn list_webhook_deliveries(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
    /// Their state; any when not given.
    state: Option<WebhookDeliveryState>,
    /// The `next` of the page before.
    cursor: Option<Id>,
    /// Most deliveries wanted.
    #[serde(default)]
    limit: PageLimit,
) -> Result<WebhookDeliveryList, Problem> {
    let log = find(&name, cx).await?.id;
    cx.ask(&log, &ListPayloads { state, cursor, limit }).await
}

/// Reads a delivery with its payload and attempts.
#[operation(errors(WebhookError))]
async fn read_webhook_delivery(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
) -> Result<WebhookDelivery, Problem> {
    let log = find(&name, cx).await?.id;
    cx.ask(&log, &ReadPayload { delivery }).await
}

/// Sends a delivery again now, under its id and with all its retries.
#[operation(errors(WebhookError))]
async fn replay_webhook_delivery(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
) -> Result<(), Problem> {
    let log = enabled(&name, cx).await?;
    cx.call(&log, &ReplayPayload { delivery }).await
}

/// Sends many deliveries again, in the background.
#[operation(errors(WebhookError))]
async fn replay_webhook(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
    /// Their state; `failed` when not given.
    state: Option<WebhookDeliveryState>,
    /// Leaves out the events before this time.
    since: Option<Time>,
    /// Leaves out the events from this time on.
    until: Option<Time>,
) -> Result<(), Problem> {
    let log = enabled(&name, cx).await?;
    let state = state.unwrap_or(WebhookDeliveryState::Failed);
    let from = since.map_or(Id::MIN, |it| Id::random(it, 0));
    cx.call(&log, &ReplayPayloads { state, from, until }).await
}

/// Sends the event `webhooks.test` to a webhook.
#[operation(errors(WebhookError, PARTLY_DONE))]
async fn test_webhook(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
) -> Result<WebhookDelivery, Problem> {
    let (log, delivery) = (enabled(&name, cx).await?, cx.request().await?);
    let payloads = vec![WebhookPayload::new(delivery, "webhooks.test", "{}")];
    cx.call(&log, &AddPayloads { payloads }).await?;
    cx.try_ask(&log, &ReadPayload { delivery }).await?.map_err(partly_done)
}

/// Replaces the secret of a webhook.
#[operation(errors(WebhookError))]
#[json(secret)]
async fn rotate_webhook_secret(
    cx: &RequestContext,
    /// The name of the webhook.
    name: String,
    /// `whsec_` and 24 to 64 bytes as base64; a random one when not given.
    secret: Option<String>,
    /// For how long the previous secret signs too: at most a week.
    #[serde(default = "number::<86_400>")]
    overlap_seconds: u32,
) -> Result<WebhookSecret, Problem> {
    let secret = match secret {
        Some(secret) => WebhookSecret { secret },
        None => WebhookSecret::of(&cx.secret().await?),
    };
    let store = StoreWebhookSecret { name, secret, overlap_seconds };
    cx.call(&UpstreamCatalogId::ONLY, &store).await?;
    Ok(store.secret)
}

#[operation(errors(WebhookError, FunctionError::Unknown.problem().class))]
async fn set_write_check(
    request: &SetWriteCheck,
    cx: &RequestContext,
) -> Result<WriteCheck, Problem> {
    cx.ask(
        &UpstreamCatalogId::ONLY,
        &LoadFunction { name: request.function.clone(), version: None },
    )
    .await?;
    cx.call(&UpstreamCatalogId::ONLY, request).await
}

async fn find(name: &str, cx: &RequestContext) -> Result<Webhook, Problem> {
    cx.ask(&UpstreamCatalogId::ONLY, &ReadWebhook { name: name.to_owned() }).await
}

async fn enabled(name: &str, cx: &RequestContext) -> Result<Id, Problem> {
    let webhook = find(name, cx).await?;
    if webhook.settings.is_disabled { Err(WebhookError::Disabled.into()) } else { Ok(webhook.id) }
}
