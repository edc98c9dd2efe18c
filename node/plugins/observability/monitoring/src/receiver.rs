//! Receivers of notifications: their targets, the alerts that they get, and how those are grouped.

use std::collections::BTreeMap;

use entity::Refusal;
use entity::sealing::{Sealer, is_sealed};
use http::Uri;
use schemars::JsonSchema;
use senders::{Address, Senders};
use serde::{Deserialize, Serialize};
use serde_json::json;
use url::Url;

use crate::alert::Alert;
use crate::rule::{AlertSeverity, LABELS_MAX, Labels, Matchers, has_matcher, is_name};

/// Longest URL of a webhook, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// Longest wait and interval of a group, and longest time between heartbeats, in seconds. Resolved alerts outlast it.
const INTERVAL_SECONDS_MAX: u32 = 12 * 3_600;

/// Stands for all labels in `group_by`.
const ALL_LABELS: &str = "...";

/// What receivers are sealed for.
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
    pub(crate) fn url(&self) -> Option<Url> {
        // By itself, `Url` would repair a missing slash or a space.
        let is_web = |url: Uri| matches!(url.scheme_str(), Some("http" | "https"));
        Url::parse(self.webhook.as_ref().filter(|it| it.parse().is_ok_and(is_web))?).ok()
    }

    /// The labels of the group in which it gets an alert.
    pub(crate) fn group_of(&self, alert: &Alert) -> Labels {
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
