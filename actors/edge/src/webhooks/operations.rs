//! Operations on a webhook by its name: its log, replays and secret. Setting a check looks for its function first.

use base::outcome::{PARTLY_DONE, partly_done};
use base::page::PageLimit;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::functions::api::{FunctionError, LoadFunction};
use crate::syntax::number;
use crate::upstreams::api::CatalogId;
use crate::webhooks::api::{
    AddPayloads, ListPayloads, ReadPayload, ReadWebhook, ReplayPayload, ReplayPayloads,
    SetWriteCheck, StoreWebhookSecret, Webhook, WebhookDelivery, WebhookDeliveryList,
    WebhookDeliveryState, WebhookError, WebhookPayload, WebhookSecret, WriteCheck,
};

/// Lists the deliveries of a webhook, newest first.
#[data]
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

impl Operation for ListWebhookDeliveries {
    type Reply = WebhookDeliveryList;

    fn problems() -> Vec<ProblemClass> {
        WebhookError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WebhookDeliveryList, Stop> {
        let log = find(&self.name, cx)?.id;
        let Self { state, cursor, limit, .. } = *self;
        Ok(cx.ask(&log, &ListPayloads { state, cursor, limit })??)
    }
}

/// Reads a delivery with its payload and attempts.
#[data]
pub(super) struct ReadWebhookDelivery {
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
}

impl Operation for ReadWebhookDelivery {
    type Reply = WebhookDelivery;

    fn problems() -> Vec<ProblemClass> {
        WebhookError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WebhookDelivery, Stop> {
        let log = find(&self.name, cx)?.id;
        Ok(cx.ask(&log, &ReadPayload { delivery: self.delivery })??)
    }
}

/// Sends a delivery again now, under its id and with all its retries.
#[data]
pub(super) struct ReplayWebhookDelivery {
    /// The name of the webhook.
    name: String,
    /// The id of the delivery.
    delivery: Id,
}

impl Operation for ReplayWebhookDelivery {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        WebhookError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let log = enabled(&self.name, cx)?;
        Ok(cx.call(&log, &ReplayPayload { delivery: self.delivery })??)
    }
}

/// Sends many deliveries again, in the background.
#[data]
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

impl Operation for ReplayWebhook {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        WebhookError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let log = enabled(&self.name, cx)?;
        let state = self.state.unwrap_or(WebhookDeliveryState::Failed);
        let from = self.since.map_or(Id::MIN, |it| Id::random(it, 0));
        Ok(cx.call(&log, &ReplayPayloads { state, from, until: self.until })??)
    }
}

/// Sends the event `webhooks.test` to a webhook.
#[data]
pub(super) struct TestWebhook {
    /// The name of the webhook.
    name: String,
}

impl Operation for TestWebhook {
    type Reply = WebhookDelivery;

    fn problems() -> Vec<ProblemClass> {
        [WebhookError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WebhookDelivery, Stop> {
        let (log, delivery) = (enabled(&self.name, cx)?, cx.request()?);
        let payloads = vec![WebhookPayload::new(delivery, "webhooks.test", "{}")];
        cx.call(&log, &AddPayloads { payloads })??;
        cx.ask(&log, &ReadPayload { delivery })?.map_err(partly_done)
    }
}

/// Replaces the secret of a webhook.
#[data(secret)]
pub(super) struct RotateWebhookSecret {
    /// The name of the webhook.
    name: String,
    /// `whsec_` and 24 to 64 bytes as base64; a random one when not given.
    secret: Option<String>,
    /// For how long the previous secret signs too: at most a week.
    #[serde(default = "number::<86_400>")]
    overlap_seconds: u32,
}

impl Operation for RotateWebhookSecret {
    type Reply = WebhookSecret;

    fn problems() -> Vec<ProblemClass> {
        WebhookError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WebhookSecret, Stop> {
        let Self { name, secret, overlap_seconds } = self.clone();
        let secret = match secret {
            Some(secret) => WebhookSecret { secret },
            None => WebhookSecret::of(&cx.secret()?),
        };
        let store = StoreWebhookSecret { name, secret, overlap_seconds };
        cx.call(&CatalogId::ONLY, &store)??;
        Ok(store.secret)
    }
}

impl Operation for SetWriteCheck {
    type Reply = WriteCheck;

    fn problems() -> Vec<ProblemClass> {
        [WebhookError::PROBLEMS, &[FunctionError::Unknown.problem().class]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<WriteCheck, Stop> {
        cx.ask(&CatalogId::ONLY, &LoadFunction { name: self.function.clone(), version: None })??;
        Ok(cx.call(&CatalogId::ONLY, self)??)
    }
}

fn find(name: &str, cx: &mut Operating<'_>) -> Result<Webhook, Stop> {
    Ok(cx.ask(&CatalogId::ONLY, &ReadWebhook { name: name.to_owned() })??)
}

fn enabled(name: &str, cx: &mut Operating<'_>) -> Result<Id, Stop> {
    let webhook = find(name, cx)?;
    if webhook.settings.is_disabled { Err(WebhookError::Disabled.into()) } else { Ok(webhook.id) }
}
