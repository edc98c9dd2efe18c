//! Bodies of notifications: for a webhook, for Slack, and for a person or a device.

use std::time::Duration;

use entity::Time;
use html_escape::{encode_double_quoted_attribute, encode_text};
use senders::message::short_name;
use senders::{Address, Message, Urgency};
use serde_json::{Value, json};

use crate::alert::{Alert, AlertState};
use crate::group::AlertNotification;
use crate::rule::Labels;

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
    pub(crate) fn webhook(&self) -> Value {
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
    pub(crate) fn slack(&self) -> Value {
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
    pub(crate) fn message(&self, address: &Address, now: Time) -> Message {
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
