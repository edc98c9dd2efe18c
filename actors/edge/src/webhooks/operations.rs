//! Operations on a webhook by its name: its log, replays and secret. Setting a check looks for its function first.

use base::outcome::{PARTLY_DONE, partly_done};
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::functions::api::{FunctionError, LoadFunction};
use crate::upstreams::api::CatalogId;
use crate::webhooks::catalog::ReadWebhook;
use crate::webhooks::log::{AddPayloads, ReplayPayload};
use crate::webhooks::types::{
    ListPayloads, ReadPayload, ReplayPayloads, SetWriteCheck, StoreWebhookSecret, Webhook,
    WebhookDelivery, WebhookDeliveryList, WebhookDeliveryState, WebhookError, WebhookPayload,
    WebhookSecret, WriteCheck,
};

/// Lists the deliveries of a webhook, newest first.
#[json]
pub(super) struct ListWebhookDeliveries {
    /// The name of the webhook.
    name: String,
    /// Their state; any when not given.
    state: Option<WebhookDeliveryState>,
    /// The `next` of the page before.
    cursor: Option<Id>,
    /// Most deliveries wanted.
    #[serde(default)]
    limit: PageLimit,
}

#[operation(errors(WebhookError))]
async fn list_webhook_deliveries(
    request: &ListWebhookDeliveries,
    cx: &RequestContext,
) -> Result<WebhookDeliveryList, Problem> {
    let log = find(&request.name, cx).await?.id;
    let ListWebhookDeliveries { state, cursor, limit, .. } = *request;
    cx.ask(&log, &ListPayloads { state, cursor, limit }).await
}

/// Reads a delivery with its payload and attempts.
#[json]
pub(super) struct ReadWebhookDelivery {
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
}

#[operation(errors(WebhookError))]
async fn read_webhook_delivery(
    request: &ReadWebhookDelivery,
    cx: &RequestContext,
) -> Result<WebhookDelivery, Problem> {
    let log = find(&request.name, cx).await?.id;
    cx.ask(&log, &ReadPayload { delivery: request.delivery }).await
}

/// Sends a delivery again now, under its id and with all its retries.
#[json]
pub(super) struct ReplayWebhookDelivery {
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
}

#[operation(errors(WebhookError))]
async fn replay_webhook_delivery(
    request: &ReplayWebhookDelivery,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let log = enabled(&request.name, cx).await?;
    cx.call(&log, &ReplayPayload { delivery: request.delivery }).await
}

/// Sends many deliveries again, in the background.
#[json]
pub(super) struct ReplayWebhook {
    /// The name of the webhook.
    name: String,
    /// Their state; `failed` when not given.
    state: Option<WebhookDeliveryState>,
    /// Leaves out the events before this time.
    since: Option<Time>,
    /// Leaves out the events from this time on.
    until: Option<Time>,
}

#[operation(errors(WebhookError))]
async fn replay_webhook(request: &ReplayWebhook, cx: &RequestContext) -> Result<(), Problem> {
    let log = enabled(&request.name, cx).await?;
    let state = request.state.unwrap_or(WebhookDeliveryState::Failed);
    let from = request.since.map_or(Id::MIN, |it| Id::random(it, 0));
    cx.call(&log, &ReplayPayloads { state, from, until: request.until }).await
}

/// Sends the event `webhooks.test` to a webhook.
#[json]
pub(super) struct TestWebhook {
    /// The name of the webhook.
    name: String,
}

#[operation(errors(WebhookError, PARTLY_DONE))]
async fn test_webhook(
    request: &TestWebhook,
    cx: &RequestContext,
) -> Result<WebhookDelivery, Problem> {
    let (log, delivery) = (enabled(&request.name, cx).await?, cx.request().await?);
    let payloads = vec![WebhookPayload::new(delivery, "webhooks.test", "{}")];
    cx.call(&log, &AddPayloads { payloads }).await?;
    cx.try_ask(&log, &ReadPayload { delivery }).await?.map_err(partly_done)
}

/// Replaces the secret of a webhook.
#[json(secret)]
pub(super) struct RotateWebhookSecret {
    /// The name of the webhook.
    name: String,
    /// `whsec_` and 24 to 64 bytes as base64; a random one when not given.
    secret: Option<String>,
    /// For how long the previous secret signs too: at most a week.
    #[serde(default = "number::<86_400>")]
    overlap_seconds: u32,
}

#[operation(errors(WebhookError))]
async fn rotate_webhook_secret(
    request: &RotateWebhookSecret,
    cx: &RequestContext,
) -> Result<WebhookSecret, Problem> {
    let RotateWebhookSecret { name, secret, overlap_seconds } = request.clone();
    let secret = match secret {
        Some(secret) => WebhookSecret { secret },
        None => WebhookSecret::of(&cx.secret().await?),
    };
    let store = StoreWebhookSecret { name, secret, overlap_seconds };
    cx.call(&CatalogId::ONLY, &store).await?;
    Ok(store.secret)
}

#[operation(errors(WebhookError, FunctionError::Unknown.problem().class))]
async fn set_write_check(
    request: &SetWriteCheck,
    cx: &RequestContext,
) -> Result<WriteCheck, Problem> {
    cx.ask(&CatalogId::ONLY, &LoadFunction { name: request.function.clone(), version: None })
        .await?;
    cx.call(&CatalogId::ONLY, request).await
}

async fn find(name: &str, cx: &RequestContext) -> Result<Webhook, Problem> {
    cx.ask(&CatalogId::ONLY, &ReadWebhook { name: name.to_owned() }).await
}

async fn enabled(name: &str, cx: &RequestContext) -> Result<Id, Problem> {
    let webhook = find(name, cx).await?;
    if webhook.settings.is_disabled { Err(WebhookError::Disabled.into()) } else { Ok(webhook.id) }
}
