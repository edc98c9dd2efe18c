//! Webhooks, deliveries, write checks, limits and refusals.

use std::ops::RangeInclusive;

use base::jobs::api::QueueId;
use base::page::PageLimit;
use data_encoding::BASE64;
use entity::builtin::prelude::*;

use crate::json::AnyJson;
use crate::syntax::{FieldCheckResult, from_invalid, need, number};

/// Most webhooks. A node has room for the running jobs of all of them.
pub const WEBHOOKS_MAX: u32 = 50;

/// Most running jobs of one webhook in the cluster. They share their commits.
pub const RUNNING_MAX: u32 = 200;

/// Most patterns of events of one webhook.
pub const PATTERNS_MAX: usize = 64;

/// Most retries of a delivery.
pub const RETRIES_MAX: usize = 20;

/// Longest pause before a retry, in seconds.
pub const RETRY_SECONDS_MAX: u32 = 86_400;

/// Most deliveries in one command: their jobs fit into one message.
pub const BATCH_MAX: usize = base::jobs::api::ENQUEUED_MAX;

/// Longest JSON of an event that is sent whole, in bytes: it fits into a command.
pub const DATA_BYTES_MAX: usize = 60_000;

/// Most attempts of a delivery that the log keeps.
pub const ATTEMPTS_MAX: usize = 12;

/// Most bytes of a response or an error that the log keeps.
pub const DETAIL_BYTES_MAX: usize = 256;

/// The queue of all attempts. Each webhook is a group in it, and a payload is a [`WebhookJob`].
pub fn attempts_queue() -> QueueId {
    QueueId::system("webhooks.attempts")
}

/// The settings of a webhook.
#[data(json)]
pub struct WebhookSettings {
    /// The `http` or `https` address that gets the events: at most 2,048 bytes.
    pub url: String,
    /// Names of events, `SERVICE.*` or `*`: at most 64.
    pub events: Vec<String>,
    /// Whether events are logged as failed instead of sent. A response with status 410 sets it.
    #[serde(default)]
    pub is_disabled: bool,
    /// The time limit of an attempt: 1 to 30.
    #[serde(default = "number::<15>")]
    pub timeout_seconds: u32,
    /// Most requests at once from each node: 1 to 200.
    #[serde(default = "number::<32>")]
    pub concurrency: u32,
    /// The pause before each retry: at most 20, each of 1 to 86,400.
    #[serde(default = "three_days")]
    pub retry_seconds: Vec<u32>,
}

/// A receiver of events.
#[data(json)]
pub struct Webhook {
    /// Tells it from earlier webhooks of its name.
    pub id: Id,
    /// Its name: at most 63 characters of a-z, 0-9, `_` and `-`.
    pub name: String,
    /// Its settings.
    pub settings: WebhookSettings,
    /// It gets the events from this time on.
    pub created_at: Time,
}

/// Replaces the secret of a webhook. A repeat changes nothing.
#[data]
pub struct StoreWebhookSecret {
    /// Its name, at most 63 characters.
    pub name: String,
    pub secret: WebhookSecret,
    /// For how long the previous secret signs too.
    pub overlap_seconds: u32,
}

/// Webhooks.
#[data(json)]
pub struct WebhookList {
    /// At most 50, by name.
    pub items: Vec<Webhook>,
}

/// The writes that a check sees.
#[data(json)]
#[derive(Copy)]
pub enum CheckSubject {
    /// Posts and comments, and their edits.
    Posts,
    /// Messages of conversations, and their edits.
    Messages,
}

/// The fate of a write whose check throws, is late, or gives no verdict.
#[data(json)]
#[derive(Copy)]
pub enum CheckFallback {
    /// It is written.
    Allow,
    /// It is refused with `check_failed`.
    Refuse,
}

/// Has a function check posts or messages before they are written.
#[data(json)]
pub struct SetWriteCheck {
    /// The writes that it sees.
    pub subject: CheckSubject,
    /// The name of the function, at most 63 characters.
    pub function: String,
    /// The fate of a write when the function fails.
    pub on_failure: CheckFallback,
    /// The time limit of the function: 10 to 5,000.
    #[serde(default = "number::<1_500>")]
    pub timeout_ms: u32,
}

/// A function that checks writes.
#[data(json)]
pub struct WriteCheck {
    /// The writes that it sees.
    pub subject: CheckSubject,
    /// The name of the function, at most 63 characters.
    pub function: String,
    /// The fate of a write when the function fails.
    pub on_failure: CheckFallback,
    /// The time limit of the function.
    pub timeout_ms: u32,
    /// When it was set.
    pub created_at: Time,
}

/// Checks.
#[data(json)]
pub struct WriteCheckList {
    /// At most one for each subject.
    pub items: Vec<WriteCheck>,
}

/// The whole catalog.
#[data]
pub struct LoadedWebhooks {
    /// Grows with each change.
    pub version: Offset,
    /// At most [`WEBHOOKS_MAX`].
    pub webhooks: Vec<StoredWebhook>,
    /// At most one for each subject.
    pub checks: Vec<WriteCheck>,
}

/// A webhook with its secrets.
#[data]
pub struct StoredWebhook {
    pub webhook: Webhook,
    pub secret: WebhookSecret,
    /// The previous secret, and until when it signs.
    pub previous: Option<(WebhookSecret, Time)>,
}

/// An event as it is sent.
#[data]
pub struct WebhookPayload {
    /// Names the delivery, and has the time of the event.
    pub id: Id,
    /// The name of the event, at most as long as its service has declared it.
    pub event: String,
    /// The body of the request.
    pub body: AnyJson,
}

/// The job that makes one attempt.
#[data(json)]
#[derive(Copy)]
pub struct WebhookJob {
    pub webhook: Id,
    pub delivery: Id,
    /// The job is void unless the delivery is pending at this version.
    pub version: u32,
}

/// The result of a [`WebhookJob`].
#[data(json)]
pub struct AttemptReport {
    pub job: WebhookJob,
    pub attempt: WebhookAttempt,
    /// The pause before a retry. Without one, a failure is final.
    pub retry_seconds: Option<u32>,
}

/// One request to a receiver.
#[data(json)]
pub struct WebhookAttempt {
    /// When it began.
    pub created_at: Time,
    /// Its duration.
    pub duration_ms: u32,
    /// The status of the response, if there was one.
    pub status: Option<u16>,
    /// The first 256 bytes of the response, or the reason why there was none.
    pub detail: String,
}

/// The state of a delivery.
#[data(json)]
#[derive(Copy)]
pub enum WebhookDeliveryState {
    /// An attempt is due or running.
    Pending,
    /// The receiver has answered with a status from 200 to 299.
    Delivered,
    /// No retry is left. It can be replayed.
    Failed,
}

/// An event on its way to a receiver.
#[data(json)]
pub struct WebhookDelivery {
    /// The header `webhook-id` of all its attempts.
    pub id: Id,
    /// The name of the event, at most as long as its service has declared it.
    pub event: String,
    /// The time of the event.
    pub created_at: Time,
    /// Its state.
    pub state: WebhookDeliveryState,
    /// Grows with each attempt that is scheduled.
    pub version: u32,
    /// Failed attempts since it was created or replayed.
    pub failure_count: u32,
    /// When the next attempt is due.
    pub next_attempt_at: Option<Time>,
    /// The latest attempts, oldest first: at most 12.
    pub attempts: Vec<WebhookAttempt>,
    /// The body of the request. Lists leave it out.
    pub payload: Option<AnyJson>,
}

/// Replays the deliveries in a state, page by page.
#[data]
#[derive(Copy)]
pub struct ReplayPayloads {
    pub state: WebhookDeliveryState,
    /// The lowest id.
    pub from: Id,
    /// The end of the time range; now when not given.
    pub until: Option<Time>,
}

/// Removes old deliveries, page by page.
#[data]
#[derive(Copy)]
pub struct ExpirePayloads {
    /// The lowest id.
    pub from: Id,
    /// Whether it removes all of them, because their webhook is deleted.
    pub is_deleted: bool,
}

/// Reads deliveries, newest first.
#[data]
pub struct ListPayloads {
    /// Their state; any when not given.
    pub state: Option<WebhookDeliveryState>,
    /// Begins before this one.
    pub cursor: Option<Id>,
    #[serde(default)]
    pub limit: PageLimit,
}

/// A page of the log of a webhook.
#[data(json)]
pub struct WebhookDeliveryList {
    /// At most as many as were wanted.
    pub items: Vec<WebhookDelivery>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
    /// The totals of the whole log.
    pub counts: WebhookCounts,
}

/// The numbers of deliveries in a log, by state.
#[data(json)]
#[derive(Copy, Default)]
pub struct WebhookCounts {
    /// Those with an attempt to come.
    pub pending: u64,
    /// Those that the receiver has accepted.
    pub delivered: u64,
    /// Those without a retry left.
    pub failed: u64,
}

/// Reads a delivery with its payload.
#[data]
pub struct ReadPayload {
    pub delivery: Id,
}

impl WebhookPayload {
    /// Wraps the JSON of an event in the envelope that Standard Webhooks recommends.
    pub fn new(id: Id, event: &str, data: &str) -> Self {
        let data = if data.len() > DATA_BYTES_MAX { r#"null,"is_truncated":true"# } else { data };
        let (name, time) = (AnyJson::of(&event).0, id.time());
        let body = AnyJson(format!(r#"{{"type":{name},"timestamp":"{time}","data":{data}}}"#));
        Self { id, event: event.to_owned(), body }
    }
}

impl WebhookAttempt {
    /// Whether the receiver has accepted the event.
    pub fn is_success(&self) -> bool {
        matches!(self.status, Some(200..=299))
    }
}

fn three_days() -> Vec<u32> {
    vec![5, 60, 300, 1_800, 7_200, 18_000, 36_000, 50_400, 72_000, 86_400]
}

refusals! {
    /// Why a request about webhooks is refused.
    pub WebhookError {
        Unknown => 404 "webhook_unknown" "There is no such webhook.",
        DeliveryUnknown => 404 "webhook_delivery_unknown" "The log of this webhook has no such delivery.",
        Invalid { field: String, expected: String } => 422 "webhook_invalid" "The field {field} needs {expected}.",
        Full => 409 "webhooks_full" "There are at most {WEBHOOKS_MAX} webhooks; delete one.",
        Disabled => 409 "webhook_disabled" "The webhook is disabled; enable it first.",
        Locked => 503 "credential_locked" "The secret of the webhook is locked; rotate it.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

from_invalid!(WebhookError);

// Signing secrets, in the form of Standard Webhooks 1.0.

const PREFIX: &str = "whsec_";

/// Shortest and longest key, in bytes. Source: Standard Webhooks 1.0.
const KEY_BYTES: RangeInclusive<usize> = 24..=64;

/// The secret that signs the requests of a webhook.
#[data(json, secret)]
pub struct WebhookSecret {
    /// `whsec_` and 24 to 64 bytes as base64.
    pub secret: String,
}

impl WebhookSecret {
    /// Makes the secret of a random key.
    pub fn of(key: &[u8]) -> Self {
        Self { secret: format!("{PREFIX}{}", BASE64.encode(key)) }
    }

    /// The key of the HMAC. A secret that is malformed or locked has none.
    pub fn key(&self) -> Option<Vec<u8>> {
        let key = BASE64.decode(self.secret.strip_prefix(PREFIX)?.as_bytes()).ok()?;
        KEY_BYTES.contains(&key.len()).then_some(key)
    }

    pub(super) fn check(&self) -> FieldCheckResult {
        need(self.key().is_some(), "secret", "whsec_ and 24 to 64 random bytes as base64")
    }
}
