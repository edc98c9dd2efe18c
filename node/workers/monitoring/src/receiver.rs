//! Receivers of notifications: webhooks in the format of Alertmanager, and the addresses of [`senders`].

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use entity::sealing::{Sealer, is_sealed};
use entity::{Refusal, Time};
use futures::future::join_all;
use gateway::part::Mount;
use http::header::CONTENT_TYPE;
use http::{Request, Uri};
use outbound::{Egress, WebClient};
use schemars::JsonSchema;
use senders::message::short_name;
use senders::{Address, Message, NotSent, Senders, Urgency};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::alert::{Alert, AlertState};
use crate::rule::{AlertSeverity, Labels};
use crate::state::State;

/// Longest URL of a webhook, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// How long a webhook may take to answer.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a push service or mail relay may take. The next evaluation waits for it.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a push service keeps a notification for a device that is off.
const PUSH_TTL: Duration = Duration::from_hours(24);

/// The page of the console that notifications lead to.
const PAGE: &str = "/console/alerts";

/// What receivers are sealed for.
const PURPOSE: &[u8] = b"alert receiver";

/// A receiver of notifications. It has either `webhook` or `address`.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertReceiver {
    /// An `http` or `https` URL of at most 2,048 bytes, which gets a `POST` as from Alertmanager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    webhook: Option<String>,
    /// A mailbox, browser, app or phone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    address: Option<Address>,
    /// The lowest severity that it gets; `warning` when not given.
    #[serde(default)]
    severity_min: AlertSeverity,
}

/// Sends notifications.
pub(crate) struct Notifier {
    web: WebClient,
    senders: Senders,
    cluster: String,
}

/// Alerts of one rule in one state, for a receiver.
pub(crate) struct Notification<'a> {
    pub(crate) name: &'a str,
    pub(crate) receiver: &'a AlertReceiver,
    /// At least one.
    pub(crate) alerts: Vec<Alert>,
}

impl AlertReceiver {
    /// Whether it is sealed. In memory that means that no key of this node opens it.
    pub(crate) fn is_locked(&self) -> bool {
        self.webhook.as_ref().is_some_and(is_sealed)
    }

    /// Seals all of it into `webhook`: a URL may have a token, and a push address has keys.
    pub(crate) fn seal(&mut self, sealer: &Sealer) {
        let mut text = json!(self).to_string();
        sealer.seal_field(PURPOSE, &mut text);
        if is_sealed(&text) && !self.is_locked() {
            (self.webhook, self.address) = (Some(text), None);
        }
    }

    /// Opens it, if it is sealed and there is a key for it.
    pub(crate) fn open(&mut self, sealer: &Sealer) {
        let Some(mut text) = self.webhook.clone() else { return };
        sealer.open_field(PURPOSE, &mut text);
        if let Ok(opened) = serde_json::from_str(&text) {
            *self = opened;
        }
    }
}

impl Notifier {
    pub(crate) fn open(node: &Mount<'_>) -> Self {
        // Without a guard: operators choose the URLs, and their tools are in private networks.
        let web = node.need::<Egress>().client(None);
        Self { web, senders: node.need(), cluster: node.config.cluster.clone() }
    }

    /// Normalizes a receiver, or says in a sentence what is wrong with it.
    pub(crate) fn check(&self, mut it: AlertReceiver) -> Result<AlertReceiver, String> {
        let is_web = |url: Uri| {
            let has_host = url.authority().is_some_and(|it| !it.as_str().contains('@'));
            let is_bare = url.authority().map(http::uri::Authority::as_str) == url.host();
            has_host
                && (is_bare || url.port_u16().is_some())
                && matches!(url.scheme_str(), Some("http" | "https"))
        };
        match (&it.webhook, it.address.take()) {
            (Some(url), None) if url.len() <= URL_BYTES_MAX && url.parse().is_ok_and(is_web) => {}
            (Some(_), None) => {
                return Err(
                    "`webhook` takes an http or https URL with a valid port, and without a user."
                        .into(),
                );
            }
            (None, Some(address)) if self.senders.is_on(address.channel()) => {
                it.address = Some(address.normalized().map_err(|it| it.problem().detail)?);
            }
            (None, Some(_)) => {
                return Err("This channel has no settings in [notifications].".into());
            }
            _ => return Err("Give either `webhook` or `address`.".into()),
        }
        Ok(it)
    }

    /// Sends all notifications that are due, and marks their alerts. Those that fail stay due.
    pub(crate) async fn notify(&self, state: &mut State, now: Time) {
        let (receivers, silences) = (state.receivers.clone(), state.silencer(now));
        let mut due = Vec::new();
        for (name, receiver) in receivers.iter() {
            let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for (_, alert) in state.alerts.iter() {
                let is_wanted =
                    || alert.severity >= receiver.severity_min && silences(alert).is_empty();
                if alert.is_due(name, is_wanted) {
                    groups.entry((&alert.rule, alert.state)).or_default().push(alert.clone());
                }
            }
            due.extend(groups.into_values().map(|alerts| Notification { name, receiver, alerts }));
        }
        let results = join_all(due.iter().map(|it| self.send(it, now))).await;
        for (Notification { name, alerts, .. }, result) in due.into_iter().zip(results) {
            if let Err(why) = &result {
                tracing::warn!(receiver = name, rule = alerts[0].rule, %why, "alert not sent");
            }
            if matches!(
                result,
                Err(NotSent::Later { .. } | NotSent::Held(_) | NotSent::Misconfigured(_))
            ) {
                continue;
            }
            for key in alerts.iter().map(Alert::key) {
                let mut alert = state.alerts.get(&key).expect("it was just read").clone();
                alert.mark_notified(name);
                state.alerts.set(&key, Some(alert), now);
            }
        }
    }

    /// Sends one notification. Each attempt has the same id, on whichever node.
    pub(crate) async fn send(&self, it: &Notification<'_>, now: Time) -> Result<(), NotSent> {
        if it.receiver.is_locked() {
            return Err(later("the receiver is sealed under another key; set it again"));
        }
        let alerts: Vec<_> =
            it.alerts.iter().map(|it| (it.key(), it.active_at, it.state)).collect();
        let id = short_name(&json!([self.cluster, it.name, alerts]).to_string());
        if let Some(address) = &it.receiver.address {
            let message = self.message(it, address, now);
            let sent = timeout(SEND_TIMEOUT, self.senders.send(address, &message, &id)).await;
            return sent.unwrap_or_else(|late| Err(later(late))).map(drop);
        }
        let request = Request::post(it.receiver.webhook.as_ref().expect("it has one of both"))
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", id)
            .body(Bytes::from(self.payload(it).to_string()));
        let answer = self.web.fetch_start(request.map_err(later)?, 0, WEBHOOK_TIMEOUT).await;
        let status = answer.map_err(later)?.0.status();
        status.is_success().then_some(()).ok_or_else(|| later(format!("status {status}")))
    }

    /// The body for a webhook: version 4 of that of Alertmanager.
    fn payload(&self, it: &Notification<'_>) -> Value {
        let (first, site) = (&it.alerts[0], self.senders.public_url());
        let labels = |alert: &Alert| -> Labels {
            alert
                .all_labels()
                .into_iter()
                .chain([("cluster".into(), self.cluster.clone())])
                .collect()
        };
        let alerts = it.alerts.iter().map(|alert| {
            let ends_at = alert.cleared_at.filter(|_| alert.state == AlertState::Resolved);
            json!({
                "status": alert.state,
                "labels": labels(alert),
                "annotations": { "summary": alert.summary, "value": alert.value.to_string() },
                "startsAt": alert.active_at,
                "endsAt": ends_at.map_or("0001-01-01T00:00:00Z".to_owned(), |it| it.to_string()),
                "generatorURL": format!("{site}{PAGE}"),
                "fingerprint": short_name(&alert.key()),
            })
        });
        let mut common = labels(first);
        for other in it.alerts.iter().map(labels) {
            common.retain(|name, value| other.get(name) == Some(value));
        }
        json!({
            "version": "4",
            "groupKey": format!("{}:{}", self.cluster, first.rule),
            "truncatedAlerts": 0,
            "status": first.state,
            "receiver": it.name,
            "groupLabels": { "alertname": first.rule },
            "commonLabels": common,
            "commonAnnotations": { "summary": first.summary },
            "externalURL": site,
            "alerts": alerts.collect::<Vec<_>>(),
        })
    }

    /// The message for a person or a device.
    fn message(&self, it: &Notification<'_>, address: &Address, now: Time) -> Message {
        let Alert { rule, summary, state, .. } = &it.alerts[0];
        let lines = it.alerts.iter().map(|alert| {
            let labels = alert.labels.iter().map(|(name, it)| format!("{name}={it}, "));
            format!(
                "{}value {}, since {}",
                labels.collect::<Vec<_>>().concat(),
                alert.value,
                alert.active_at
            )
        });
        let body = [summary.clone()].into_iter().chain(lines).collect::<Vec<_>>().join("\n");
        // Apps open paths; people need a URL.
        let site = address.of_person().map_or("", |_| self.senders.public_url());
        let link = format!("{site}{PAGE}");
        let [text, target] = [&body, &link].map(html_escape::encode_double_quoted_attribute);
        Message {
            title: format!("[{}] {rule} ({})", format!("{state:?}").to_uppercase(), self.cluster),
            html: format!(
                "<p>{}</p><p><a href=\"{target}\">{target}</a></p>",
                text.replace('\n', "<br>")
            ),
            collapse: short_name(&it.alerts.iter().map(Alert::key).collect::<String>()),
            urgency: Urgency::Urgent,
            expires_at: now + PUSH_TTL,
            notification: None,
            unsubscribe: None,
            body,
            link,
        }
    }
}

fn later(why: impl std::fmt::Display) -> NotSent {
    NotSent::Later { why: why.to_string(), after: None }
}
