//! Webhooks and write checks: the section `[webhooks]`, the cached catalog, the event consumer and the delivery worker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::JobBackoff;
use base::write_check::{FAILED, REJECTED, WriteDraft, WriteKind};
use bytes::Bytes;
use client::operate::webhooks::WebhooksArgs;
use cluster::events::EventView;
use cluster::slots::ShardId;
use cluster::stream::StreamId;
use config::{Config, Section, SettingError};
use edge::functions::api::CHECK_URL;
use edge::json::AnyJson;
use edge::upstreams::api::UpstreamCatalogId;
use edge::webhooks::api::{
    AddPayloads, AttemptReport, BATCH_MAX, CheckFallback, CheckSubject, DATA_BYTES_MAX,
    DETAIL_BYTES_MAX, DisableWebhook, LoadWebhooks, LoadedWebhooks, RETRY_SECONDS_MAX, RUNNING_MAX,
    ReadPayload, RecordAttempts, StoreWebhook, StoredWebhook, WEBHOOKS_MAX, Webhook,
    WebhookAttempt, WebhookCatalog, WebhookChanges, WebhookDelivery, WebhookError, WebhookJob,
    WebhookPayload, WebhookSecret, WebhookSettings, attempts_queue,
};
use entity::digest::sha256;
use entity::{Id, Method, Permission, Problem, Refusal, RequestContext, Stream, Time};
use futures::FutureExt;
use futures::future::join_all;
use gateway::action::ActionSpec;
use gateway::changes::{StateLoadOutcome, on_change};
use gateway::job_runner::{Failure, Job, Worker};
use gateway::metrics::Metrics;
use gateway::part::{Mount, OpenError, Part};
use gateway::plugin::DevClusterSetup;
use gateway::write_check::WriteChecker;
use gateway::{Gateway, Plugin};
use http::header::{CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{Request, Response, StatusCode, Uri};
use http_body_util::BodyExt;
use outbound::{Egress, FetchError, FunctionInvoker, Guard, WebClient, WebhookKey, retry_after};
use prometheus::{IntCounterVec, Opts};
use runtime::client::{Client, address};
use runtime::led::{self, EventLogConsumer};
use serde::Deserialize;
use tasks::Shared;
use tokio::sync::{Mutex, Semaphore, oneshot, watch};
use tokio::time::{Instant, timeout};

const SECTION: Section = Section::table("webhooks");

/// Adds webhooks and checks of writes, and the command `webhooks`.
pub fn plugin() -> Plugin {
    let about =
        "Sends events to your servers, shows and replays deliveries, and has writes checked.";
    Plugin::new("webhooks")
        .after("proxy")
        .services(edge::services())
        .part::<WebhooksPart>()
        .dev(allow_loopback)
        .command("webhooks", about, WebhooksArgs::run)
}

struct WebhooksPart(Guard);

/// The section; `config/roost.toml` explains it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct WebhooksSection {
    allowed_networks: String,
}

impl Part for WebhooksPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        match Guard::new(&SECTION.read::<WebhooksSection>(config)?.allowed_networks) {
            Ok(guard) => Ok(Self(guard)),
            Err(why) => Err(SECTION.refuse(format_args!("allowed_networks: {why}"))),
        }
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let gateway = Arc::clone(&node.gateway);
        let catalog = WebhookCatalogCache::new(gateway.client.clone());
        let web = node.need::<Egress>().client(Some(self.0.clone()));
        node.workers.push(worker(catalog.clone(), web, &gateway.metrics));
        let checker = checker(catalog.clone(), node.find().unwrap_or_default());
        gateway.driver.write_checker.set(checker).expect("only this part checks writes");

        let (supervisor, followed) = (gateway.client.supervisor(), catalog.clone());
        supervisor.keep("webhooks.catalog", move || followed.clone().follow());
        supervisor.keep("webhooks.events", move || consume(catalog.clone()));

        let action = ActionSpec {
            name: "SetWebhook",
            method: Method::Put,
            path: "/v2/operator/webhooks/{name}",
            summary: "Creates a webhook with a new secret, or replaces its settings.",
            problems: WebhookError::PROBLEMS,
        };
        // A webhook copies events to a place that the caller names.
        node.permit(Permission::ALL.naming(&["events", "is_disabled"]), &[action.name]);
        node.action(&action, &Arc::new((gateway, self.0)), set_webhook);
        Ok(())
    }
}

/// Lets a development cluster reach receivers on its machine, unless other networks are set.
fn allow_loopback(cluster: &mut DevClusterSetup<'_>) -> Result<(), SettingError> {
    if SECTION.read::<WebhooksSection>(cluster.config)?.allowed_networks.is_empty() {
        for variables in &mut cluster.variables {
            variables.push(
                ["ROOST_WEBHOOKS", "{allowed_networks = '127.0.0.0/8,::1/128'}"].map(str::to_owned),
            );
        }
    }
    Ok(())
}

async fn set_webhook(
    state: Arc<(Arc<Gateway>, Guard)>,
    name: String,
    settings: WebhookSettings,
) -> Result<Webhook, Problem> {
    let (gateway, guard) = &*state;
    let invalid = |field: &str, expected| {
        WebhookError::Invalid { field: field.to_owned(), expected }.problem()
    };
    let known = &gateway.client.node().registry().events;
    for pattern in &settings.events {
        if !known.types().any(|it| matches(pattern, it.name)) {
            let expected =
                format!("events such as posts.published or chat.*; none matches {pattern:?}");
            return Err(invalid("events", expected));
        }
    }
    if settings
        .url
        .parse::<Uri>()
        .is_ok_and(|it| !guard.permits_host(it.host().unwrap_or_default()))
    {
        return Err(invalid("url", PERMITTED.to_owned()));
    }

    let secret = WebhookSecret::of(&gateway.driver.ports.secret());
    gateway
        .client
        .context()
        .call(&UpstreamCatalogId::ONLY, &StoreWebhook { name, settings, secret })
        .await
}

// Copy of the catalog in the memory of a node, so that writes and deliveries do not depend on the shard that has it.

/// Poll interval for the first copy.
const RETRY: Duration = Duration::from_millis(250);

/// The webhooks and checks as this node knows them. Clones share state.
#[derive(Clone)]
pub(crate) struct WebhookCatalogCache {
    pub(crate) client: Client,
    /// None until it has been read once.
    pub(crate) copy: watch::Sender<Option<Arc<LoadedWebhooks>>>,
}

impl WebhookCatalogCache {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, copy: watch::Sender::new(None) }
    }

    /// Keeps the copy current until the node ends.
    async fn follow(self) {
        while self.load().await.is_err() {
            self.client.router().peers().context().sleep(RETRY).await;
        }
        let entity = address::<WebhookCatalog>(&UpstreamCatalogId::ONLY);
        let stream = StreamId { entity, stream: WebhookChanges::TAG };
        on_change(&self.client, stream, || self.refresh()).await;
    }

    /// The copy, which is read first if there is none.
    async fn current(&self) -> Result<Arc<LoadedWebhooks>, Problem> {
        let copy = self.copy.borrow().clone();
        match copy {
            Some(copy) => Ok(copy),
            None => self.load().await,
        }
    }

    /// Finds a webhook. If the copy lacks it or has it disabled, the entity is read, because either ends a delivery.
    pub(crate) async fn find(&self, id: Id) -> Result<Option<StoredWebhook>, Problem> {
        let pick =
            |all: Arc<LoadedWebhooks>| all.webhooks.iter().find(|it| it.webhook.id == id).cloned();
        let copied = pick(self.current().await?).filter(|it| !it.webhook.settings.is_disabled);
        if copied.is_some() { Ok(copied) } else { self.load().await.map(pick) }
    }

    /// Reads the entity, and updates the copy.
    pub(crate) async fn load(&self) -> Result<Arc<LoadedWebhooks>, Problem> {
        let loaded =
            Arc::new(self.client.context().ask(&UpstreamCatalogId::ONLY, &LoadWebhooks {}).await?);
        self.copy.send_if_modified(|copy| {
            let is_new =
                copy.as_ref().is_none_or(|it| it.version <= loaded.version && *it != loaded);
            if is_new {
                *copy = Some(Arc::clone(&loaded));
            }
            is_new
        });
        Ok(loaded)
    }

    async fn refresh(&self) -> StateLoadOutcome {
        match self.load().await {
            Ok(all) if all.webhooks.iter().all(|it| it.secret.key().is_some()) => {
                StateLoadOutcome::Whole
            }
            Ok(_) => StateLoadOutcome::Locked,
            Err(_) => StateLoadOutcome::Failed,
        }
    }
}

// Write check: posts a draft to the `fetch` handler of a function, whose response is the verdict.

/// Most bytes of the reason for a rejection that its author sees.
const REASON_BYTES_MAX: usize = 500;

fn checker(catalog: WebhookCatalogCache, functions: FunctionInvoker) -> WriteChecker {
    let known = catalog.clone();
    WriteChecker {
        is_needed: Box::new(move || {
            known.copy.borrow().as_ref().is_none_or(|it| !it.checks.is_empty())
        }),
        run: Box::new(move |draft, deadline| {
            run(catalog.clone(), functions.clone(), draft, deadline).boxed()
        }),
    }
}

async fn run(
    catalog: WebhookCatalogCache,
    functions: FunctionInvoker,
    draft: WriteDraft,
    deadline: Instant,
) -> Result<(), Problem> {
    let subject = match draft.kind {
        WriteKind::NewPost | WriteKind::PostEdit => CheckSubject::Posts,
        WriteKind::NewMessage | WriteKind::MessageEdit => CheckSubject::Messages,
    };
    let all = catalog.current().await?;
    let Some(check) = all.checks.iter().find(|it| it.subject == subject) else { return Ok(()) };
    // The write keeps half of the time of its request.
    let share = deadline.saturating_duration_since(Instant::now()) / 2;
    let limit = Duration::from_millis(check.timeout_ms.into()).min(share);
    let error = match timeout(limit, rejection(&functions, &check.function, draft.json)).await {
        Ok(Ok(None)) => return Ok(()),
        Ok(Ok(Some(reason))) => return Err(REJECTED.because(reason)),
        Ok(Err(error)) => error,
        Err(_late) => format!("no verdict within {limit:?}"),
    };
    tracing::warn!(function = check.function.as_str(), on_failure = ?check.on_failure, %error, "write check failed");
    match check.on_failure {
        CheckFallback::Allow => Ok(()),
        CheckFallback::Refuse => {
            Err(FAILED.because("The text cannot be checked now. Try again later."))
        }
    }
}

/// The reason for which the function rejects a draft, if it does.
async fn rejection(
    functions: &FunctionInvoker,
    name: &str,
    json: String,
) -> Result<Option<String>, String> {
    let call = functions.0.get().ok_or("this program runs no functions")?;
    let body = proxy::http_cache::body(json);
    let request = Request::post(CHECK_URL).header(CONTENT_TYPE, "application/json").body(body);
    let response =
        call(name, request.expect("its parts are constant")).await.map_err(|it| it.detail)?;
    match response.status().as_u16() {
        200..=299 => return Ok(None),
        400 | 403 | 422 => {}
        status => return Err(format!("the status {status} is no verdict")),
    }
    let (mut body, mut bytes) = (response.into_body(), Vec::new());
    while bytes.len() <= REASON_BYTES_MAX {
        let Some(Ok(frame)) = body.frame().await else { break };
        bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    let text = String::from_utf8_lossy(&bytes);
    let reason = text[..text.floor_char_boundary(REASON_BYTES_MAX)].trim();
    Ok(Some(
        if reason.is_empty() { "This site does not accept the text." } else { reason }.to_owned(),
    ))
}

// Consumer of the event logs that this node leads: each event is added to the log of each webhook that wants it.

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
            let consumer = EventLogConsumer { client, shard, name: CONSUMER };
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
    let cx = catalog.client.context();
    let added: Vec<_> =
        all.webhooks.iter().map(|it| add(&cx, &it.webhook, shard, &events)).collect();
    join_all(added).await.into_iter().collect()
}

async fn add(
    cx: &RequestContext,
    webhook: &Webhook,
    shard: ShardId,
    events: &[EventView],
) -> Result<(), Problem> {
    let (mut payloads, mut bytes) = (Vec::new(), 0);
    for event in events {
        let Some(payload) = payload_of(webhook, shard, event) else { continue };
        let size = payload.body.text().len() + payload.event.len() + OVERHEAD_BYTES;
        if payloads.len() == BATCH_MAX || bytes + size > DATA_BYTES_MAX {
            cx.call(&webhook.id, &AddPayloads { payloads }).await?;
            (payloads, bytes) = (Vec::new(), 0);
        }
        payloads.push(payload);
        bytes += size;
    }
    if payloads.is_empty() {
        return Ok(());
    }
    cx.call(&webhook.id, &AddPayloads { payloads }).await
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

// Worker of attempts: sends a payload, signed as Standard Webhooks 1.0 prescribes, and reports the result to the log.

/// The hosts that webhooks may have, for error messages.
const PERMITTED: &str = "a public address, or one in allowed_networks of [webhooks]";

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
    worker.settings.backoff = JobBackoff { first_seconds: 1, max_seconds: 10 };
    worker
}

impl WebhookSender {
    async fn run(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        Ok(Box::pin(self.attempt(job.read()?)).await?)
    }

    async fn attempt(&self, job: WebhookJob) -> Result<(), Problem> {
        let (client, read) = (&self.catalog.client, ReadPayload { delivery: job.delivery });
        let cx = client.context();
        let found = cx.try_ask(&job.webhook, &read).await?;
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
            cx.call(&UpstreamCatalogId::ONLY, &DisableWebhook { webhook }).await?;
        }
        lane.record(&cx, AttemptReport { job, attempt, retry_seconds }).await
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
    let sign = |key: Vec<u8>| WebhookKey::new(&key).sign(&id, seconds, body);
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

/// The pause that a receiver requests.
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

// State that the running jobs of one webhook share on a node: their concurrency limit, and the group commit of their reports.

type PendingReport = (AttemptReport, oneshot::Sender<Result<(), Problem>>);

/// The running jobs of one webhook.
pub(crate) struct WebhookLane {
    /// One permit for each request.
    pub(crate) requests: Semaphore,
    waiting: Shared<Vec<PendingReport>>,
    /// Held by the job that commits a batch.
    committing: Mutex<()>,
}

impl WebhookLane {
    pub(crate) fn new(concurrency: u32) -> Self {
        let requests = Semaphore::new(concurrency as usize);
        Self { requests, waiting: Shared::default(), committing: Mutex::default() }
    }

    /// Waits until the log has a report. The reports that arrive during one commit share the next one.
    pub(crate) async fn record(
        &self,
        cx: &RequestContext,
        report: AttemptReport,
    ) -> Result<(), Problem> {
        let (log, (sender, mut recorded)) = (report.job.webhook, oneshot::channel());
        self.waiting.with(|it| it.push((report, sender)));
        loop {
            let _turn = tokio::select! {
                biased;
                result = &mut recorded => {
                    return result.unwrap_or_else(|_aborted| Err(cluster::request::ShardFailure::Unknown.problem()));
                }
                turn = self.committing.lock() => turn,
            };
            let (reports, senders): (Vec<_>, Vec<_>) = self.waiting.with(|all| {
                let count = all.len().min(BATCH_MAX);
                all.drain(..count).unzip()
            });
            let result = cx.call(&log, &RecordAttempts { reports }).await;
            for sender in senders {
                // A job that was aborted needs no answer.
                drop(sender.send(result.clone()));
            }
        }
    }
}
