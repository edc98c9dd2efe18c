//! Worker of attempts: sends a payload, signed as Standard Webhooks 1.0 prescribes, and reports the result to the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::Backoff;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use edge::json::AnyJson;
use edge::upstreams::api::CatalogId;
use edge::webhooks::api::{
    AttemptReport, DETAIL_BYTES_MAX, DisableWebhook, RETRY_SECONDS_MAX, RUNNING_MAX, ReadPayload,
    StoredWebhook, WEBHOOKS_MAX, Webhook, WebhookAttempt, WebhookDelivery, WebhookJob,
    attempts_queue,
};
use entity::{Id, Problem, Time};
use gateway::job_runner::{Failure, Job, Worker};
use gateway::metrics::Metrics;
use http::header::{CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{Request, Response, StatusCode};
use outbound::{FetchError, WebClient, retry_after};
use prometheus::{IntCounterVec, Opts};
use ring::hmac;
use runtime::calls::{ask, call, reply};
use tasks::Shared;

use crate::webhooks::catalog::WebhookCatalogCache;
use crate::webhooks::lane::WebhookLane;

/// The hosts that webhooks may have, for error messages.
pub(crate) const PERMITTED: &str = "a public address, or one in allowed_networks of [webhooks]";

/// Most bytes of a response that are read. The connection of a longer one is not kept.
const RESPONSE_BYTES_MAX: usize = 16 * 1024;

/// Longest job: it may wait for all others of its webhook to time out, one after the other.
const JOB_MAX: Duration = Duration::from_hours(2);

struct WebhookSender {
    catalog: WebhookCatalogCache,
    web: WebClient,
    /// By webhook and concurrency.
    lanes: Shared<BTreeMap<(Id, u32), Arc<WebhookLane>>>,
    attempts: IntCounterVec,
}

/// Makes the worker. It has room for the running jobs of all webhooks, so those that hang take none from the others.
pub(crate) fn worker(catalog: WebhookCatalogCache, web: WebClient, metrics: &Metrics) -> Worker {
    let opts = Opts::new("roost_webhook_attempts_total", "Attempts of webhooks by outcome.");
    let attempts = IntCounterVec::new(opts, &["webhook", "outcome"]).expect("sound names");
    metrics.add(attempts.clone());
    let sender = Arc::new(WebhookSender { catalog, web, lanes: Shared::default(), attempts });
    let mut worker = Worker::new(attempts_queue(), move |job, _| Arc::clone(&sender).run(job));
    worker.at_once = WEBHOOKS_MAX * RUNNING_MAX;
    worker.timeout = JOB_MAX;
    worker.settings.running_per_group_max = RUNNING_MAX;
    // A job fails only when the cluster does, which must not end its delivery.
    worker.settings.attempts_max = None;
    worker.settings.backoff = Backoff { first_seconds: 1, max_seconds: 10 };
    worker
}

impl WebhookSender {
    async fn run(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        Box::pin(self.attempt(job.read()?)).await.map_err(|it| Failure::retry(it.detail))
    }

    async fn attempt(&self, job: WebhookJob) -> Result<(), Problem> {
        let (client, read) = (&self.catalog.client, ReadPayload { delivery: job.delivery });
        let found = ask(client, &job.webhook, &read).await.map_err(|it| it.problem())?;
        let Some(delivery) = found.ok().filter(|it| it.awaits(job)) else { return Ok(()) };
        let Some(stored) = self.catalog.find(job.webhook).await? else { return Ok(()) };
        let lane = self.lane(&stored.webhook);
        let permit = lane.requests.acquire().await.expect("it is never closed");
        // The webhook may have changed during the wait.
        let Some(stored) = self.catalog.find(job.webhook).await? else { return Ok(()) };
        let created_at = client.now();
        let response = self.send(&stored, &delivery, created_at).await;
        drop(permit);

        let (webhook, now) = (stored.webhook, client.now());
        let status = response.as_ref().ok().map(Response::status);
        let is_gone = status == Some(StatusCode::GONE);
        let wanted = response.as_ref().ok().and_then(|it| wanted_seconds(it, now)).unwrap_or(0);
        let planned = webhook.settings.retry_seconds.get(delivery.failure_count as usize);
        let retry_seconds =
            planned.filter(|_| !is_gone && !webhook.settings.is_disabled).map(|it| wanted.max(*it));
        let attempt = WebhookAttempt {
            created_at,
            duration_ms: now.since(created_at).as_millis().try_into().unwrap_or(u32::MAX),
            status: status.map(u16::from),
            detail: detail(response),
        };
        let outcome = match retry_seconds {
            _ if attempt.is_success() => "delivered",
            Some(_) => "retried",
            None => "failed",
        };
        self.attempts.with_label_values(&[webhook.name.as_str(), outcome]).inc();
        if is_gone {
            tracing::warn!(
                webhook = webhook.name.as_str(),
                "receiver answered 410; disabling its webhook"
            );
            reply(call(client, &CatalogId::ONLY, &DisableWebhook { webhook }).await)?;
        }
        lane.record(client, AttemptReport { job, attempt, retry_seconds }).await
    }

    fn lane(&self, webhook: &Webhook) -> Arc<WebhookLane> {
        let concurrency = webhook.settings.concurrency;
        self.lanes.with(|all| {
            all.retain(|_, it| Arc::strong_count(it) > 1);
            let entry = all.entry((webhook.id, concurrency));
            Arc::clone(entry.or_insert_with(|| Arc::new(WebhookLane::new(concurrency))))
        })
    }

    async fn send(
        &self,
        stored: &StoredWebhook,
        delivery: &WebhookDelivery,
        now: Time,
    ) -> Result<Response<Bytes>, String> {
        let settings = &stored.webhook.settings;
        if settings.is_disabled {
            return Err("the webhook is disabled".to_owned());
        }
        let request = signed_request(stored, delivery, now)?;
        let time_max = Duration::from_secs(settings.timeout_seconds.into());
        match self.web.fetch_start(request, RESPONSE_BYTES_MAX, time_max).await {
            Ok((response, _is_truncated)) => Ok(response),
            Err(FetchError::Forbidden) => Err(format!("the host needs {PERMITTED}")),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn signed_request(
    stored: &StoredWebhook,
    delivery: &WebhookDelivery,
    now: Time,
) -> Result<Request<Bytes>, String> {
    let (id, seconds) = (delivery.id.to_string(), now.micros() / 1_000_000);
    let body = delivery.payload.as_ref().map(AnyJson::text).expect("it was read with its payload");
    let content = format!("{id}.{seconds}.{body}");
    let sign = |key: Vec<u8>| {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), content.as_bytes());
        format!("v1,{}", BASE64_STANDARD.encode(tag))
    };
    let current = stored.secret.key().ok_or("the secret is locked; rotate it")?;
    let previous = stored.previous.as_ref().filter(|it| now < it.1).and_then(|it| it.0.key());
    let signatures: Vec<_> = [current].into_iter().chain(previous).map(sign).collect();
    Request::post(&stored.webhook.settings.url)
        .header(CONTENT_TYPE, "application/json")
        .header("webhook-id", id)
        .header("webhook-timestamp", seconds)
        .header("webhook-signature", signatures.join(" "))
        .body(Bytes::from(body.to_owned()))
        .map_err(|it| it.to_string())
}

/// The pause that a receiver asks for.
fn wanted_seconds(response: &Response<Bytes>, now: Time) -> Option<u32> {
    let pause = retry_after(response.headers().get(RETRY_AFTER)?.to_str().ok(), now)?;
    pause.as_secs().min(RETRY_SECONDS_MAX.into()).try_into().ok()
}

fn detail(response: Result<Response<Bytes>, String>) -> String {
    let mut text = match response {
        Ok(response) if response.status().is_redirection() => {
            let to = response.headers().get(LOCATION).and_then(|it| it.to_str().ok());
            format!("redirects are not followed: {}", to.unwrap_or("no location"))
        }
        Ok(response) => String::from_utf8_lossy(response.body()).into_owned(),
        Err(why) => why,
    };
    text.truncate(text.floor_char_boundary(DETAIL_BYTES_MAX));
    text
}
