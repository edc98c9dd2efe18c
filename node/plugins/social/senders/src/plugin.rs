//! The notifications plugin: opens the channels, and runs the workers of their queues.

use std::time::Duration;

use axum::response::Response;
use base::jobs::api::{JobBackoff, QueueSettings};
use boot::secret::ClusterSecret;
use boot::world;
use cluster::request::Trace;
use config::{Config, Section, SettingError};
use entity::sealing::is_sealed;
use entity::{Caller, Service, setting};
use futures::future::ok;
use gateway::Plugin;
use gateway::driver::{OperationDriver, RequestScope};
use gateway::job_runner::{Failure, Job, JobHandle, Worker};
use gateway::page::PageSpec;
use gateway::part::{Mount, OpenError, Part};
use runtime::client::Client;
use serde::{Deserialize, Serialize};
use serde_json::json;
use social::notifications::api::{
    Address, Channel, Delivery, DeliveryOutcome, DispatcherId, MessageContext, NoteDelivery,
    ResetByMail, SendDecision, TemplateBookId, VisibleUsers, compose, sendable,
};
use tokio::time::Instant;

use crate::message::{SendFailure, SendReceipt, UserMessage};
use crate::senders::CHANNELS;
use crate::settings::{SECTION, refuse};
use crate::{SenderDependencies, SenderSettings, Senders};

/// Adds notifications by push, mail and SMS.
pub fn plugin() -> Plugin {
    Plugin::new("senders").services(social::services()).configure(configure).part::<Notifications>()
}

/// The notification channels of a node. It provides the [`Senders`].
#[derive(Debug)]
pub struct Notifications {
    settings: SenderSettings,
    web_push_secret: Option<ClusterSecret>,
}

/// Turns the reset by mail off if no mail can be sent.
fn configure(
    config: &Config,
    _: &mut [Service],
    settings: &mut setting::SettingValues,
) -> Result<(), SettingError> {
    if SECTION.read::<SenderSettings>(config)?.mail_relay.is_empty() {
        settings.set::<ResetByMail>(0).expect("0 is allowed");
    }
    Ok(())
}

impl Part for Notifications {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let settings = SECTION.read(config)?;
        Ok(Self { web_push_secret: web_push_secret(&settings, config)?, settings })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let context = node.gateway.client.router().peers().context().clone();
        let secret = self.web_push_secret.as_ref().unwrap_or(node.secret).derive("web push");
        let senders = Senders::open(
            &self.settings,
            &secret,
            &SenderDependencies::machine(context, world::now),
        )?;
        node.gateway.metrics.add(senders.attempts());
        node.workers.extend(workers(&senders, &node.gateway.driver));

        let summary = "Yields the public key of this site for Web Push: the `applicationServerKey` of a subscription.";
        let properties = json!({ "key": { "type": "string" } });
        let schema = json!({ "type": "object", "required": ["key"], "properties": properties });
        let page = PageSpec::json("WebPushKey", "/v2/notifications/web-push-key", summary);
        let body = json!({ "key": senders.web_push_key() }).to_string();
        node.page(&PageSpec { schema, ..page }, move |_| ok(Response::new(body.clone().into())));
        add_mail_page(&self.settings, node);
        node.provide(senders);
        Ok(())
    }
}

/// Adds the page from which apps learn whether to offer their forms for mail.
fn add_mail_page(settings: &SenderSettings, node: &mut Mount<'_>) {
    let summary = "Reads whether this site sends notifications and reset links by mail.";
    let schema = json!({
        "type": "object",
        "required": ["sends_notifications", "sends_reset_links"],
        "properties": {
            "sends_notifications": { "type": "boolean" },
            "sends_reset_links": { "type": "boolean" },
        },
    });
    let page = PageSpec::json("ReadMailSupport", "/v2/notifications/mail", summary);
    let has_relay = !settings.mail_relay.is_empty();
    let has_reset = node.gateway.client.node().registry().settings.get::<ResetByMail>() == 1;
    let body =
        json!({ "sends_notifications": has_relay, "sends_reset_links": has_reset }).to_string();
    node.page(&PageSpec { schema, ..page }, move |_| ok(Response::new(body.clone().into())));
}

/// The secret that the key of Web Push is derived from instead of the cluster secret. Subscriptions end with their key,
/// so it does not change with the cluster secret unless the operator configures that.
fn web_push_secret(
    settings: &SenderSettings,
    config: &Config,
) -> Result<Option<ClusterSecret>, SettingError> {
    const FILE: &str = "web_push_secret_file";
    let file = &settings.web_push_secret_file;
    if !file.is_empty() {
        return ClusterSecret::read(file.as_ref()).map(Some).map_err(|error| refuse(FILE, error));
    }
    if !config.second_secret_file.as_os_str().is_empty() && settings.web_push_key_file.is_empty() {
        let why = "needed with second_secret_file: name the old secret to keep the subscriptions \
                   of browsers, or the new one to end them";
        return Err(refuse(FILE, why));
    }
    Ok(None)
}

/// Messages of a queue that are sent at once by a node: each mostly waits for a service.
const AT_ONCE: u32 = 256;

/// Timeout of an attempt: longer than all steps of a mail.
const TIMEOUT: Duration = Duration::from_mins(5);

/// Timeout for reading the current texts of a delivery.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Attempts of a job whose payload is locked. Another node may have its key.
const LOCKED_ATTEMPTS_MAX: u32 = 10;

/// The state that an attempt passes to the next one.
#[derive(Debug, Deserialize, Serialize)]
enum DeliveryProgress {
    /// The message was being sent.
    Sending,
    /// The delivery is to be retried.
    Waiting,
    /// The delivery has ended, and its outcome is to be reported.
    Ended(DeliveryOutcome),
}

/// The workers of all channels. A channel that is off has one as well, which reports that.
pub fn workers(senders: &Senders, driver: &OperationDriver) -> Vec<Worker> {
    let worker = |channel: Channel| {
        let at_once = if channel == Channel::Mail { senders.mail_connections() } else { AT_ONCE };
        let (senders, driver) = (senders.clone(), driver.clone());
        let run = move |job, handle| {
            let (senders, driver) = (senders.clone(), driver.clone());
            async move { run(&senders, &driver, &job, &handle).await }
        };
        // A notification ends by its own time, not after some attempts.
        let backoff = JobBackoff { first_seconds: 5, max_seconds: 600 };
        let settings = QueueSettings { attempts_max: None, backoff, ..QueueSettings::default() };
        let mut worker = Worker::new(channel.queue(), run);
        (worker.settings, worker.at_once, worker.timeout) = (settings, at_once, TIMEOUT);
        worker
    };
    CHANNELS.map(worker).into()
}

async fn run(
    senders: &Senders,
    driver: &OperationDriver,
    job: &Job,
    handle: &JobHandle,
) -> Result<(), Failure> {
    let delivery = open(job, handle.client())?;
    if !senders.is_on(delivery.address.channel()) {
        let why =
            "the channel has no settings on this node: see [notifications] in the configuration";
        report(&delivery, failed(why), handle.client()).await?;
        return Err(Failure::Permanent(why.to_owned()));
    }
    let before = job.checkpoint.as_deref().map(serde_json::from_str).transpose()?;
    // Devices show a message that comes again in the place of the first one. A mail would be there twice.
    let is_mail = matches!(delivery.address, Address::Mail { .. });
    let outcome = match before {
        Some(DeliveryProgress::Ended(outcome)) => outcome,
        Some(DeliveryProgress::Sending) if is_mail => failed("it may have been sent"),
        Some(DeliveryProgress::Sending | DeliveryProgress::Waiting) | None => {
            if is_mail {
                note(handle, &DeliveryProgress::Sending).await?;
            }
            let sent = send(senders, &delivery, &job.key(), driver).await;
            let outcome = match consequence(sent, &delivery, handle.client()) {
                Ok(outcome) => outcome,
                Err(failure) => {
                    if is_mail {
                        note(handle, &DeliveryProgress::Waiting).await?;
                    }
                    return Err(failure);
                }
            };
            note(handle, &DeliveryProgress::Ended(outcome.clone())).await?;
            outcome
        }
    };
    report(&delivery, outcome, handle.client()).await
}

fn open(job: &Job, client: &Client) -> Result<Delivery, Failure> {
    let mut job = job.clone();
    client
        .node()
        .registry()
        .settings
        .sealer
        .open_field(Delivery::PURPOSE.as_bytes(), &mut job.payload);
    if is_sealed(&job.payload) {
        let why = "credential_locked: no key of this node opens the payload; see docs/secrets.md";
        let is_last = job.attempt >= LOCKED_ATTEMPTS_MAX;
        return Err(if is_last { Failure::Permanent(why.to_owned()) } else { Failure::retry(why) });
    }
    job.read()
}

/// Reports what became of a delivery: a target that is gone is removed, and after a failure another channel follows.
async fn report(
    delivery: &Delivery,
    outcome: DeliveryOutcome,
    client: &Client,
) -> Result<(), Failure> {
    let note = NoteDelivery { delivery: delivery.delivery, outcome };
    Ok(client.context().call(&DispatcherId(delivery.user), &note).await?)
}

async fn note(handle: &JobHandle, step: &DeliveryProgress) -> Result<(), Failure> {
    handle.checkpoint(serde_json::to_string(step)?).await
}

fn failed(reason: impl Into<String>) -> DeliveryOutcome {
    DeliveryOutcome::Failed { reason: reason.into() }
}

/// The result to report for an attempt, or the reason to retry.
fn consequence(
    sent: Result<SendReceipt, SendFailure>,
    delivery: &Delivery,
    client: &Client,
) -> Result<DeliveryOutcome, Failure> {
    let error = match sent {
        Ok(SendReceipt) => return Ok(DeliveryOutcome::Sent),
        Err(error) => error,
    };
    let after = match &error {
        SendFailure::Gone(_) => return Ok(DeliveryOutcome::TargetGone),
        SendFailure::Refused(_) | SendFailure::Unknown(_) => {
            return Ok(failed(error.to_string()));
        }
        SendFailure::Later { after, .. } => *after,
        SendFailure::Held(left) => Some(*left),
        SendFailure::Misconfigured(_) => Some(crate::backoff::PAUSE),
    };
    // Another channel may be quicker than the next attempt.
    if delivery.is_expired(client.now() + after.unwrap_or_default()) {
        return Ok(failed(error.to_string()));
    }
    Err(Failure::Retry { error: error.to_string(), after })
}

async fn send(
    senders: &Senders,
    delivery: &Delivery,
    key: &str,
    driver: &OperationDriver,
) -> Result<SendReceipt, SendFailure> {
    let client = &driver.client;
    if delivery.is_expired(client.now()) {
        return Err(SendFailure::Refused("it is too late".to_owned()));
    }
    let is_person = delivery.address.of_person().is_some();
    // Apps open paths; people need a URL.
    let origin = if is_person { senders.public_url() } else { "" };
    let (delivery, people) = current(delivery, driver).await?;
    let templates =
        client.context().ask_recent_as_caller(TemplateBookId::ONLY, delivery.templates()).await;
    let templates =
        templates.map_err(SendFailure::later)?.into_iter().flat_map(|it| it.items).collect();
    let known = MessageContext { people, templates, origin: origin.to_owned() };
    let message = UserMessage::of(&delivery, compose(&delivery, &known));
    let sent = senders.send(&delivery.address, &message, key).await;
    if delivery.address.channel() == Channel::Mail { sent.map_err(for_users) } else { sent }
}

/// Leaves out the words of a relay, which name hosts and accounts of the operator: users see why a delivery has failed.
fn for_users(mut error: SendFailure) -> SendFailure {
    match &mut error {
        SendFailure::Gone(why)
        | SendFailure::Later { why, .. }
        | SendFailure::Refused(why)
        | SendFailure::Misconfigured(why)
        | SendFailure::Unknown(why) => "the mail relay has not confirmed it".clone_into(why),
        SendFailure::Held(_) => {}
    }
    error
}

/// Reads the notifications of a delivery as its user may read them now: the job may have waited for hours.
async fn current(
    delivery: &Delivery,
    driver: &OperationDriver,
) -> Result<(Delivery, VisibleUsers), SendFailure> {
    let scope = RequestScope {
        caller: Caller::Account(delivery.user.0),
        key: None,
        deadline: Instant::now() + READ_TIMEOUT,
        trace: Trace::default(),
        is_counted: false,
    };
    let read = driver.run(&scope, async |cx| sendable(delivery, &cx).await).await;
    match read.map_err(|problem| SendFailure::later(problem.detail))? {
        SendDecision::Current(delivery, people) => Ok((*delivery, people)),
        SendDecision::Obsolete => Err(SendFailure::Refused("it was read or withdrawn".to_owned())),
    }
}
