//! Alert notifications: receivers, grouping, payloads and delivery.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use entity::sealing::{Sealer, is_sealed};
use entity::{Refusal, Time};
use futures::future::join_all;
use gateway::part::Mount;
use html_escape::{encode_double_quoted_attribute, encode_text};
use http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION};
use http::{Request, Uri};
use outbound::{Egress, WebClient};
use percent_encoding::percent_decode_str;
use schemars::JsonSchema;
use senders::message::short_name;
use senders::{Address, Message, NotSent, Senders, Urgency};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tasks::Shared;
use tokio::time::timeout;
use url::{Position, Url};

use crate::alert::{
    Alert, AlertSeverity, AlertState, LABELS_MAX, Matchers, State, Table, has_matcher, is_name,
};
use crate::samples::Labels;

/// How long a webhook may take to answer, with all redirects.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// Most redirects of a webhook. Ends a loop.
const REDIRECTS_MAX: usize = 10;

/// How long a push service or mail relay may take. The next evaluation waits for it.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends notifications.
pub(crate) struct Notifier {
    web: WebClient,
    pub(crate) senders: Senders,
    cluster: String,
    /// When each receiver has last got a heartbeat from this node.
    heartbeats: Shared<BTreeMap<String, Time>>,
}

impl Notifier {
    pub(crate) fn open(node: &Mount<'_>) -> Self {
        // Without a guard: operators choose the URLs, and their tools are in private networks.
        let (web, cluster) = (node.need::<Egress>().client(None), node.config.cluster.clone());
        Self { web, senders: node.need(), cluster, heartbeats: Shared::default() }
    }

    /// Sends all notifications that are due, and marks their alerts. Those that fail stay due.
    pub(crate) async fn notify(&self, state: &mut State, now: Time) {
        for (notification, is_done) in self.send_all(due(state, now), now).await {
            if is_done {
                notification.mark_sent(state, now);
            } else {
                notification.mark_failed(state, now);
            }
        }
    }

    /// Sends the heartbeats that are due.
    pub(crate) async fn send_heartbeats(&self, receivers: &Table<AlertReceiver>, now: Time) {
        let (mut last, mut due) = (self.heartbeats.with(std::mem::take), Vec::new());
        last.retain(|name, at| {
            let seconds = receivers.get(name).and_then(|it| it.heartbeat_seconds);
            *at <= now && seconds.is_some_and(|it| now.since(*at).as_secs() < u64::from(it))
        });
        for (name, receiver) in receivers.iter() {
            if receiver.heartbeat_seconds.is_some() && !last.contains_key(name) {
                let alert = Alert::firing("Watchdog", "The cluster evaluates its rules.", now);
                due.push(AlertNotification::single(name, receiver, alert));
            }
        }
        for (sent, _) in self.send_all(due, now).await.into_iter().filter(|it| it.1) {
            last.insert(sent.name, now);
        }
        self.heartbeats.with(|it| *it = last);
    }

    /// Yields each with whether it needs no further attempt.
    async fn send_all(
        &self,
        due: Vec<AlertNotification>,
        now: Time,
    ) -> Vec<(AlertNotification, bool)> {
        let results = join_all(due.iter().map(|it| self.send(it, now))).await;
        let done = due.into_iter().zip(results).map(|(it, result)| {
            let Err(why) = result else { return (it, true) };
            tracing::warn!(receiver = it.name, rule = it.alerts[0].rule, %why, "alert not sent");
            (
                it,
                !matches!(
                    why,
                    NotSent::Later { .. } | NotSent::Held(_) | NotSent::Misconfigured(_)
                ),
            )
        });
        done.collect()
    }

    /// Sends one notification. Each attempt has the same id, on whichever node.
    pub(crate) async fn send(&self, group: &AlertNotification, now: Time) -> Result<(), NotSent> {
        let AlertNotification { name, receiver, alerts, previous_at, .. } = group;
        if receiver.is_locked() {
            return Err(later("the receiver is sealed under another key; set it again"));
        }
        let alerts: Vec<_> =
            alerts.iter().map(|it| (it.key(), it.active_at, it.status(), it.severity)).collect();
        let id = short_name(&json!([self.cluster, name, alerts, previous_at]).to_string());
        let payload =
            AlertPayload { group, cluster: &self.cluster, site: self.senders.public_url() };
        if let Some(address) = &receiver.address {
            let message = payload.message(address, now);
            let sent = timeout(SEND_TIMEOUT, self.senders.send(address, &message, &id)).await;
            return sent.map_err(later)?.map(drop);
        }
        let body = match receiver.format {
            None | Some(AlertFormat::Alertmanager) => payload.webhook(),
            Some(AlertFormat::Slack) => payload.slack(),
        };
        let url = receiver.url().ok_or_else(|| later("its URL is invalid; set it again"))?;
        timeout(WEBHOOK_TIMEOUT, self.post(&url, &id, body.to_string().into()))
            .await
            .map_err(later)?
    }

    /// Posts JSON, and follows the redirects that keep a body. Only the first origin gets user and password.
    async fn post(&self, first: &Url, id: &str, body: Bytes) -> Result<(), NotSent> {
        let user = format!("{}:{}", first.username(), first.password().unwrap_or_default());
        let basic =
            format!("Basic {}", BASE64.encode(&percent_decode_str(&user).collect::<Vec<u8>>()));
        let mut url = first.clone();
        for _ in 0..=REDIRECTS_MAX {
            let target =
                format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]);
            let mut request = Request::post(target)
                .header(CONTENT_TYPE, "application/json")
                .header("webhook-id", id);
            if user != ":" && url.origin() == first.origin() {
                request = request.header(AUTHORIZATION, basic.as_str());
            }
            let request = request.body(body.clone()).map_err(later)?;
            let answer = self.web.fetch_start(request, 0, WEBHOOK_TIMEOUT).await.map_err(later)?.0;
            let status = answer.status();
            if status.is_success() {
                return Ok(());
            }
            let location =
                answer.headers().get(LOCATION).filter(|_| matches!(status.as_u16(), 307 | 308));
            let next = location.and_then(|it| url.join(it.to_str().ok()?).ok());
            let next = next.filter(|it| [url.scheme(), "https"].contains(&it.scheme()));
            url = next.ok_or_else(|| later(format!("status {status}")))?;
        }
        Err(later("too many redirects"))
    }
}

fn later(why: impl std::fmt::Display) -> NotSent {
    NotSent::Later { why: why.to_string(), after: None }
}

// Routing of alerts to receivers, their groups, and when a group is due. It has no clock and no I/O.

/// Time between reminders unless a receiver has its own, in seconds. Source: Alertmanager's `repeat_interval`.
const REPEAT_SECONDS: u32 = 4 * 3_600;

/// A group of alerts, for a receiver.
pub(crate) struct AlertNotification {
    pub(crate) name: String,
    pub(crate) receiver: AlertReceiver,
    /// The labels that make the group.
    pub(crate) labels: Labels,
    /// At least one.
    pub(crate) alerts: Vec<Alert>,
    /// The keys of the alerts that the receiver knows to fire, and that are left out under a silence.
    silenced: Vec<String>,
    /// When the group was last sent. It tells a reminder from a retry.
    pub(crate) previous_at: Option<Time>,
}

/// An alert in a group.
struct GroupedAlert<'a> {
    alert: Cow<'a, Alert>,
    /// Whether it is routed to the receiver.
    is_routed: bool,
    is_silenced: bool,
}

impl AlertNotification {
    /// A notification of an alert that no rule has made.
    pub(crate) fn single(name: &str, receiver: &AlertReceiver, alert: Alert) -> Self {
        let (name, labels) = (name.to_owned(), receiver.group_of(&alert));
        Self {
            name,
            receiver: receiver.clone(),
            labels,
            alerts: vec![alert],
            silenced: Vec::new(),
            previous_at: None,
        }
    }

    /// A group fires while any of its alerts does.
    pub(crate) fn status(&self) -> AlertState {
        self.alerts.iter().map(Alert::status).min().expect("it has an alert")
    }

    /// Notes in its alerts that the receiver was away, where it does not know that they fire.
    pub(crate) fn mark_failed(&self, state: &mut State, now: Time) {
        let is_news =
            |it: &&Alert| it.state == AlertState::Firing && !it.notified.contains(&self.name);
        for sent in self.alerts.iter().filter(is_news) {
            let mut alert = state.alerts.get(&sent.key()).expect("it was just read").clone();
            alert.undelivered.insert(self.name.clone());
            state.alerts.set(&sent.key(), Some(alert), now);
        }
    }

    /// Notes in its alerts that the receiver has got it.
    pub(crate) fn mark_sent(&self, state: &mut State, now: Time) {
        for sent in &self.alerts {
            let mut alert = state.alerts.get(&sent.key()).expect("it was just read").clone();
            if sent.severity == alert.severity {
                alert.undelivered.remove(&self.name);
                if sent.state == AlertState::Resolved {
                    alert.notified.remove(&self.name);
                } else {
                    alert.notified.insert(self.name.clone());
                }
                alert.notified_at.insert(self.name.clone(), now);
            } else if let Some(former) = alert.former_severities.get_mut(&self.name) {
                former.remove(&sent.severity);
            }
            alert.former_severities.retain(|_, it| !it.is_empty());
            state.alerts.set(&sent.key(), Some(alert), now);
        }
        // They are sent again as soon as their silence ends.
        for key in &self.silenced {
            let mut alert = state.alerts.get(key).expect("it was just read").clone();
            alert.notified_at.remove(&self.name);
            state.alerts.set(key, Some(alert), now);
        }
    }
}

/// The notifications that are due. Receivers that want no resolved alerts are taken off them.
pub(crate) fn due(state: &mut State, now: Time) -> Vec<AlertNotification> {
    let (receivers, silences) = (state.receivers.clone(), state.silencer(now));
    for (name, _) in receivers.iter().filter(|it| it.1.send_resolved == Some(false)) {
        state.forget_notified(name, |it| it.state == AlertState::Resolved, now);
    }
    regroup(state, now);
    let compile = |it| Matchers::new(it).expect("they were checked when they were set");
    let routes = receivers.iter().filter(|it| it.1.heartbeat_seconds.is_none());
    let routes: Vec<_> = routes.map(|(name, it)| (name, it, compile(&it.matchers))).collect();
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, alert) in state.alerts.iter() {
        let (labels, is_silenced) = (alert.all_labels(), !silences(alert).is_empty());
        let takes = |it: &AlertReceiver, matchers: &Matchers| {
            alert.severity >= it.severity_min && matchers.matches(&labels)
        };
        let is_taken = routes.iter().any(|(_, it, matchers)| {
            let is_route = it.is_fallback != Some(true) && !it.matchers.is_empty();
            is_route && !it.is_locked() && takes(it, matchers)
        });
        for (name, receiver, matchers) in &routes {
            let is_held = is_taken && receiver.is_fallback == Some(true);
            let is_routed = !is_held && takes(receiver, matchers);
            // A receiver that was away hears first that the alert has fired, and then of its end.
            let own = if alert.undelivered.contains(*name) {
                Cow::Owned(Alert { state: AlertState::Firing, ..alert.clone() })
            } else {
                Cow::Borrowed(alert)
            };
            for alert in alert.former(name).into_iter().map(Cow::Owned).chain([own]) {
                let group = groups.entry((*name, receiver.group_of(&alert))).or_default();
                group.push(GroupedAlert { alert, is_routed, is_silenced });
            }
        }
    }
    let due = groups.into_iter().filter_map(|((name, labels), members)| {
        let (at, notification) = next(name, receivers.get(name)?, labels, &members)?;
        (at <= now).then_some(notification)
    });
    due.collect()
}

/// Makes an alert whose severity has risen a new one for the receivers that group by severity.
fn regroup(state: &mut State, now: Time) {
    let risen = state.alerts.iter().map(|it| it.1).filter(|it| !it.former_severities.is_empty());
    for mut alert in risen.cloned().collect::<Vec<_>>() {
        for (name, former) in std::mem::take(&mut alert.former_severities) {
            let receiver = state.receivers.get(&name);
            let Some(receiver) = receiver.filter(|it| it.group_of(&alert).contains_key("severity"))
            else {
                continue;
            };
            if !alert.notified_at.contains_key(&name) {
                alert.notified.remove(&name);
            }
            if receiver.send_resolved != Some(false) {
                alert.former_severities.insert(name, former);
            }
        }
        state.alerts.set(&alert.key(), Some(alert), now);
    }
}

/// The next notification of a group, and its time.
///
/// A receiver that knows an alert to fire is told its end, also under a silence.
fn next(
    name: &str,
    receiver: &AlertReceiver,
    labels: Labels,
    members: &[GroupedAlert<'_>],
) -> Option<(Time, AlertNotification)> {
    let seconds = |it: Option<u32>| Duration::from_secs(it.unwrap_or(0).into());
    let repeat = seconds(receiver.repeat_seconds.or(Some(REPEAT_SECONDS)));
    let is_open = members.iter().any(|it| it.alert.notified.contains(name));
    let sent = members.iter().filter_map(|it| it.alert.notified_at.get(name).copied());
    let previous_at = sent.max().filter(|_| is_open);
    let (mut alerts, mut silenced, mut causes) = (Vec::new(), Vec::new(), Vec::new());
    for GroupedAlert { alert, is_routed, is_silenced } in members {
        let (is_known, is_wanted) = (alert.notified.contains(name), *is_routed && !*is_silenced);
        let changed_at = alert.changed_at.unwrap_or(alert.active_at);
        let cause = match (alert.state, alert.notified_at.get(name).filter(|_| is_known)) {
            (AlertState::Firing, None) => is_wanted.then_some(changed_at),
            (AlertState::Firing, Some(at)) => {
                (is_wanted && !repeat.is_zero()).then(|| *at + repeat)
            }
            (AlertState::Pending, _) => None,
            (AlertState::Resolved, _) => {
                // It may have come and gone between two notifications of its group.
                let is_missed = is_wanted && previous_at.is_some_and(|it| it < changed_at);
                let is_news = is_known || is_missed;
                (is_news && receiver.send_resolved != Some(false)).then_some(changed_at)
            }
        };
        if is_known && *is_silenced && cause.is_none() {
            silenced.push(alert.key());
        } else if is_known || cause.is_some() {
            alerts.push(Alert::clone(alert));
        }
        causes.extend(cause);
    }
    let (cause, interval) = (causes.into_iter().min()?, seconds(receiver.group_interval_seconds));
    let at = match previous_at {
        None => cause + seconds(receiver.group_wait_seconds),
        Some(_) if interval.is_zero() => cause,
        Some(previous) => {
            let ticks = cause.since(previous).as_secs().div_ceil(interval.as_secs()).max(1);
            previous + Duration::from_secs(ticks * interval.as_secs())
        }
    };
    let (name, receiver) = (name.to_owned(), receiver.clone());
    Some((at, AlertNotification { name, receiver, labels, alerts, silenced, previous_at }))
}

// Receivers of notifications: their targets, the alerts that they get, and how those are grouped.

/// Longest URL of a webhook, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// Longest wait and interval of a group, and longest time between heartbeats, in seconds. Resolved alerts outlast it.
const INTERVAL_SECONDS_MAX: u32 = 12 * 3_600;

/// Stands for all labels in `group_by`.
const ALL_LABELS: &str = "...";

/// The purpose under which receivers are sealed.
const PURPOSE: &[u8] = b"alert receiver";

/// A receiver of notifications. It has either `webhook` or `address`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertReceiver {
    /// An `http` or `https` URL of at most 2,048 bytes, which gets a `POST`. It may have `user:password@`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    webhook: Option<String>,
    /// A mailbox, browser, app or phone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) address: Option<Address>,
    /// The lowest severity that it gets; `warning` when not given.
    #[serde(default)]
    pub(crate) severity_min: AlertSeverity,
    /// The body that `webhook` gets; `alertmanager` when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) format: Option<AlertFormat>,
    /// At most 8 labels of the alerts that it gets, each with a regular expression that its whole value has to match,
    /// or with `!` after the name must not.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) matchers: Labels,
    /// Whether it gets only alerts that no other receiver takes by its `matchers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) is_fallback: Option<bool>,
    /// At most 8 labels whose values the alerts of a notification share, or `...` for all; `alertname` when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group_by: Option<Vec<String>>,
    /// How long a new group waits for further alerts: at most 43,200, and 0 when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group_wait_seconds: Option<u32>,
    /// The interval at which changes of a group are sent: at most 43,200, and 0 when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group_interval_seconds: Option<u32>,
    /// After how long a group that still fires is sent again: four hours when not given, and never with 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) repeat_seconds: Option<u32>,
    /// Whether it is told of resolved alerts; true when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) send_resolved: Option<bool>,
    /// Makes it get only the alert `Watchdog`, every 1 to 43,200 seconds while the cluster evaluates its rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) heartbeat_seconds: Option<u32>,
}

/// The body that a webhook gets: that of Alertmanager's webhook, or a message for Slack.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertFormat {
    Alertmanager,
    Slack,
}

impl AlertReceiver {
    /// Normalizes it, or says in a sentence what is wrong with it.
    pub(crate) fn normalized(mut self, senders: &Senders) -> Result<Self, String> {
        match (self.address.take(), &self.webhook) {
            (None, Some(url)) if url.len() <= URL_BYTES_MAX && self.url().is_some() => {}
            (None, Some(_)) => {
                return Err("`webhook` takes an http or https URL with a valid port.".into());
            }
            (Some(_), None) if self.format.is_some() => {
                return Err("Only a `webhook` has a `format`.".into());
            }
            (Some(address), None) if senders.is_on(address.channel()) => {
                self.address = Some(address.normalized().map_err(|it| it.problem().detail)?);
            }
            (Some(_), None) => {
                return Err("This channel has no settings in [notifications].".into());
            }
            _ => return Err("Give either `webhook` or `address`.".into()),
        }
        Matchers::new(&self.matchers)?;
        let by = self.group_by.as_deref().unwrap_or_default();
        if by.len() > LABELS_MAX || !by.iter().all(|it| is_name(it) || it == ALL_LABELS) {
            return Err(format!("`group_by` takes at most {LABELS_MAX} names of labels."));
        }
        if by.iter().any(|it| it == "cluster") || has_matcher(&self.matchers, "cluster") {
            return Err("Leave out `cluster`: only notifications have that label.".into());
        }
        let (format, heartbeat_seconds) = (self.format, self.heartbeat_seconds);
        for (field, seconds, min) in [
            ("group_interval_seconds", self.group_interval_seconds, 0),
            ("group_wait_seconds", self.group_wait_seconds, 0),
            ("heartbeat_seconds", heartbeat_seconds, 1),
        ] {
            if seconds.is_some_and(|it| !(min..=INTERVAL_SECONDS_MAX).contains(&it)) {
                return Err(format!("`{field}` takes {min} to {INTERVAL_SECONDS_MAX}."));
            }
        }
        let heartbeat = Self { format, heartbeat_seconds, ..self.target() };
        if heartbeat_seconds.is_some() && self != heartbeat {
            return Err("With `heartbeat_seconds` it gets no alerts to route or group.".into());
        }
        Ok(self)
    }

    /// A receiver with the same target, and defaults otherwise.
    fn target(&self) -> Self {
        Self { webhook: self.webhook.clone(), address: self.address.clone(), ..Self::default() }
    }

    /// The URL of its webhook, if that is valid.
    fn url(&self) -> Option<Url> {
        // By itself, `Url` would repair a missing slash or a space.
        let is_web = |url: Uri| matches!(url.scheme_str(), Some("http" | "https"));
        Url::parse(self.webhook.as_ref().filter(|it| it.parse().is_ok_and(is_web))?).ok()
    }

    /// The labels of the group in which it gets an alert.
    fn group_of(&self, alert: &Alert) -> Labels {
        let mut labels = alert.all_labels();
        labels.retain(|name, _| match &self.group_by {
            Some(by) => by.iter().any(|it| it == name || it == ALL_LABELS),
            None => name == "alertname",
        });
        labels
    }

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

// Bodies of notifications: for a webhook, for Slack, and for a person or a device.

/// How long a push service keeps a notification for a device that is off.
const PUSH_TTL: Duration = Duration::from_hours(24);

/// The page of the console that notifications lead to.
const PAGE: &str = "/console/alerts";

/// A notification, with the name and the public URL of its cluster.
pub(crate) struct AlertPayload<'a> {
    pub(crate) group: &'a AlertNotification,
    pub(crate) cluster: &'a str,
    pub(crate) site: &'a str,
}

impl AlertPayload<'_> {
    /// Version 4 of the body of Alertmanager's webhook.
    fn webhook(&self) -> Value {
        let annotations = |it: &Alert| {
            Labels::from([
                ("summary".into(), it.summary.clone()),
                ("value".into(), it.value.to_string()),
            ])
        };
        let alerts = self.group.alerts.iter().map(|alert| {
            let ends_at = alert.cleared_at.filter(|_| alert.state == AlertState::Resolved);
            json!({
                "status": alert.status(),
                "labels": self.labels(alert),
                "annotations": annotations(alert),
                "startsAt": alert.active_at,
                "endsAt": ends_at.map_or("0001-01-01T00:00:00Z".to_owned(), |it| it.to_string()),
                "generatorURL": format!("{}{PAGE}", self.site),
                "fingerprint": short_name(&alert.key()),
            })
        });
        json!({
            "version": "4",
            "groupKey": self.key(),
            "truncatedAlerts": 0,
            "status": self.group.status(),
            "receiver": self.group.name,
            "groupLabels": self.group.labels,
            "commonLabels": self.common(|it| self.labels(it)),
            "commonAnnotations": self.common(annotations),
            "externalURL": self.site,
            "alerts": alerts.collect::<Vec<_>>(),
        })
    }

    /// The body for an incoming webhook of Slack, with the title and the colour that Alertmanager gives it.
    fn slack(&self) -> Value {
        let firing = self.group.alerts.iter().filter(|it| it.status() == AlertState::Firing);
        let (status, color) = match firing.count() {
            0 => ("RESOLVED".to_owned(), "good"),
            count => (format!("FIRING:{count}"), "danger"),
        };
        let mut others = self.common(|it| self.labels(it));
        others.retain(|name, _| !self.group.labels.contains_key(name));
        let title = format!("[{status}] {} ({})", values(&self.group.labels), values(&others));
        // Unescaped, a label with `<!channel>` would call everybody.
        let [title, text] = [title, self.text()].map(|it| encode_text(&it).into_owned());
        let link = format!("{}{PAGE}", self.site);
        let attachment = json!({ "title": title, "title_link": link, "fallback": title, "text": text, "color": color });
        json!({ "username": "roost", "attachments": [attachment] })
    }

    /// The message for a person or a device.
    fn message(&self, address: &Address, now: Time) -> Message {
        // Apps open paths; people need a URL.
        let site = address.of_person().map_or("", |_| self.site);
        let (body, link) = (self.text(), format!("{site}{PAGE}"));
        let [text, target] = [&body, &link].map(encode_double_quoted_attribute);
        let status = format!("{:?}", self.group.status()).to_uppercase();
        Message {
            title: format!("[{status}] {} ({})", values(&self.group.labels), self.cluster),
            html: format!(
                "<p>{}</p><p><a href=\"{target}\">{target}</a></p>",
                text.replace('\n', "<br>")
            ),
            collapse: short_name(&self.key()),
            urgency: Urgency::Urgent,
            expires_at: now + PUSH_TTL,
            notification: None,
            unsubscribe: None,
            body,
            link,
        }
    }

    /// Names the group in all its notifications.
    fn key(&self) -> String {
        let labels = &self.group.labels;
        let rule = labels.get("alertname").filter(|_| labels.len() == 1).cloned();
        format!("{}:{}", self.cluster, rule.unwrap_or_else(|| json!(labels).to_string()))
    }

    /// The summary of each rule, and a line for each of its alerts.
    fn text(&self) -> String {
        let mut lines = Vec::new();
        for alerts in self.group.alerts.chunk_by(|one, other| one.rule == other.rule) {
            lines.push(alerts[0].summary.clone());
            lines.extend(alerts.iter().map(|alert| {
                let labels = alert.labels.iter().map(|(name, it)| format!("{name}={it}, "));
                let (labels, status) = (labels.collect::<Vec<_>>().concat(), alert.status());
                format!("{status:?}: {labels}value {}, since {}", alert.value, alert.active_at)
            }));
        }
        lines.join("\n")
    }

    fn labels(&self, alert: &Alert) -> Labels {
        let mut labels = alert.all_labels();
        labels.insert("cluster".to_owned(), self.cluster.to_owned());
        labels
    }

    /// The pairs that all alerts have.
    fn common(&self, pairs: impl Fn(&Alert) -> Labels) -> Labels {
        let mut common = pairs(&self.group.alerts[0]);
        for other in self.group.alerts.iter().map(pairs) {
            common.retain(|name, value| other.get(name) == Some(value));
        }
        common
    }
}

/// The values of labels on one line, the name of the rule first.
fn values(labels: &Labels) -> String {
    let mut pairs: Vec<_> = labels.iter().collect();
    pairs.sort_by_key(|it| it.0 != "alertname");
    pairs.iter().map(|it| it.1.replace(char::is_control, " ")).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::*;
    use crate::alert::{AlertRule, Observation};

    /// Evaluates once a minute. Each word has the alerts that fire, `s` if `a` is silenced, and `!` if the rule is
    /// critical. Yields what is sent in each minute, with firing alerts in capitals.
    fn run_receiver(receiver: &str, script: &str) -> String {
        let mut state = State::default();
        state.receivers.set("ann", Some(toml::from_str(receiver).unwrap()), Time(0));
        let minutes = script.split(' ').zip(1..).map(|(word, minute)| {
            let now = Time(0) + Duration::from_mins(minute);
            let severity = if word.contains('!') { "critical" } else { "warning" };
            let rule: AlertRule =
                from_value(json!({ "summary": "A.", "severity": severity })).unwrap();
            let silence =
                json!({ "matchers": { "disk": "a" }, "ends_at": Time::MAX, "comment": "A." });
            state.silences.set("s", word.contains('s').then(|| from_value(silence).unwrap()), now);
            for disk in ["a", "b"] {
                let new = Alert::new("Full", [("disk".to_owned(), disk.to_owned())].into());
                let alert = state.alerts.get(&new.key()).unwrap_or(&new).clone();
                let seen = if word.contains(disk) {
                    Observation::Breached(&rule, 1.0)
                } else {
                    Observation::Clear(0)
                };
                state.alerts.set(&new.key(), alert.step(seen, now), now);
            }
            let mut sent = Vec::new();
            for notification in due(&mut state, now) {
                notification.mark_sent(&mut state, now);
                let letters = notification.alerts.iter().map(|it| {
                    let disk = &it.labels["disk"];
                    if it.status() == AlertState::Firing {
                        disk.to_uppercase()
                    } else {
                        disk.clone()
                    }
                });
                let letters: String = letters.collect();
                assert_eq!(
                    notification.status() == AlertState::Firing,
                    letters.contains(['A', 'B'])
                );
                sent.push(letters);
            }
            if sent.is_empty() { "-".to_owned() } else { sent.join("+") }
        });
        minutes.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn groups_wait_fire_remind_and_resolve() {
        let cases = [
            ("", "a ab ab b b - -", "A AB - aB - b -"),
            ("", "ab sab sa s", "AB - b a"),
            ("", "a sab ab", "A B AB"),
            ("", "a sa a", "A - -"),
            ("group_by = ['severity']", "a a! a! -", "A A+a - a"),
            ("group_by = ['severity']\nsend_resolved = false", "a a! -", "A A -"),
            ("group_by = ['...']\nmatchers.severity = 'warning'", "a a! -", "A a -"),
            ("matchers.'disk!' = 'a'", "a ab a", "- B b"),
            ("", "a a! a! -", "A A - a"),
            ("group_by = ['disk']", "ab b -", "A+B a b"),
            ("group_by = ['...']", "ab", "A+B"),
            ("group_wait_seconds = 120", "a ab ab - a -", "- - AB ab - -"),
            ("group_interval_seconds = 180", "a a a a ab ab ab", "A - - - - - AB"),
            ("group_interval_seconds = 120", "a ab a a a", "A - Ab - -"),
            ("repeat_seconds = 120", "a a a ab ab ab -", "A - A AB - AB ab"),
            ("repeat_seconds = 60", "a sa sa a", "A - - A"),
            ("repeat_seconds = 0", "a a", "A -"),
            ("send_resolved = false", "ab b ab -", "AB - AB -"),
            ("matchers.disk = 'b'", "a ab a", "- B b"),
            ("matchers.severity = 'warning'", "a a! -", "A - a"),
            ("heartbeat_seconds = 60", "a", "-"),
        ];
        for (receiver, script, expected) in cases {
            assert_eq!(run_receiver(receiver, script), expected, "{receiver}: {script}");
        }
        assert_eq!(run_receiver("", &["a"; 241].join(" ")), format!("A {}A", "- ".repeat(239)));
    }
}
