//! Sends notifications and heartbeats to webhooks, and to the addresses of [`senders`].

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use entity::Time;
use futures::future::join_all;
use gateway::part::Mount;
use http::Request;
use http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION};
use outbound::{Egress, WebClient};
use percent_encoding::percent_decode_str;
use senders::message::short_name;
use senders::{NotSent, Senders};
use serde_json::json;
use tasks::Shared;
use tokio::time::timeout;
use url::{Position, Url};

use crate::alert::Alert;
use crate::group::{self, AlertNotification};
use crate::payload::AlertPayload;
use crate::receiver::{AlertFormat, AlertReceiver};
use crate::state::{State, Table};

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
        for (notification, is_done) in self.send_all(group::due(state, now), now).await {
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
