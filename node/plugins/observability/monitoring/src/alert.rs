//! State machine of an alert. It has no clock and no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use entity::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rule::{AlertRule, AlertSeverity, Labels};

/// How long a resolved alert is listed, and its notification is tried.
const RESOLVED_KEPT: Duration = Duration::from_hours(24);

/// A group of series, or a count of log lines, that is or was beyond the threshold of a rule.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
pub(crate) struct Alert {
    /// The name of its rule.
    pub(crate) rule: String,
    /// The labels of its group of series, and those of its rule.
    pub(crate) labels: Labels,
    /// That of its rule.
    pub(crate) severity: AlertSeverity,
    /// That of its rule.
    pub(crate) summary: String,
    /// Its phase.
    pub(crate) state: AlertState,
    /// The last value beyond the threshold.
    pub(crate) value: f64,
    /// When it became pending.
    pub(crate) active_at: Time,
    /// Since when its cause is gone.
    pub(crate) cleared_at: Option<Time>,
    /// The receivers whose last notification says that it fires.
    pub(crate) notified: BTreeSet<String>,
    /// When receivers were last told of it, at its present severity.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) notified_at: BTreeMap<String, Time>,
    /// For receivers that group by severity: the earlier severities whose groups are not yet told that it has left.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) former_severities: BTreeMap<String, BTreeSet<AlertSeverity>>,
    /// The receivers that could not be told that it fires. They are told when they are back, also after its end.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) undelivered: BTreeSet<String>,
    /// When its rule was set, if a series was beyond the threshold at last sight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set_at: Option<Time>,
    /// When it has entered its phase, or its severity has risen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changed_at: Option<Time>,
}

/// The phase of an alert.
#[derive(
    Clone, Copy, Debug, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertState {
    Firing,
    Pending,
    Resolved,
}

/// The result of an evaluation for one group. A group whose node does not answer has none, and its alert stays.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Observation<'a> {
    /// The value is beyond the threshold of the rule.
    Breached(&'a AlertRule, f64),
    /// It is not, or the series or the rule has gone. With the `keep_firing_seconds` of the rule.
    Clear(u32),
}

impl Alert {
    /// An alert before its first observation.
    pub(crate) fn new(rule: &str, labels: Labels) -> Self {
        let (severity, summary, value, active_at, cleared_at, notified) = Default::default();
        let (rule, state) = (rule.to_owned(), AlertState::Resolved);
        let (notified_at, former_severities, undelivered, rule_set_at, changed_at) =
            Default::default();
        Self {
            rule,
            labels,
            severity,
            summary,
            state,
            value,
            active_at,
            cleared_at,
            notified,
            notified_at,
            former_severities,
            undelivered,
            rule_set_at,
            changed_at,
        }
    }

    /// An alert that fires without a rule.
    pub(crate) fn firing(name: &str, summary: &str, active_at: Time) -> Self {
        let (summary, state) = (summary.to_owned(), AlertState::Firing);
        Self { summary, state, active_at, ..Self::new(name, Labels::new()) }
    }

    /// Names it among all alerts.
    pub(crate) fn key(&self) -> String {
        serde_json::to_string(&(&self.rule, &self.labels)).expect("it is plain data")
    }

    /// Its labels as silences and receivers see them.
    pub(crate) fn all_labels(&self) -> Labels {
        let own = [("alertname", self.rule.clone()), ("severity", self.severity.label())];
        self.labels.clone().into_iter().chain(own.map(|(name, it)| (name.to_owned(), it))).collect()
    }

    /// The alert after an observation; none if it is forgotten.
    pub(crate) fn step(mut self, seen: Observation<'_>, now: Time) -> Option<Self> {
        let has_lasted = |since, seconds: u32| now.since(since).as_secs() >= seconds.into();
        let before = self.state;
        let is_unsent = self.notified.is_empty() && self.former_severities.is_empty();
        match (seen, before) {
            (Observation::Breached(rule, value), state) => {
                if state == AlertState::Resolved {
                    (self.state, self.active_at) = (AlertState::Pending, now);
                }
                if has_lasted(self.active_at, rule.for_seconds) {
                    self.state = AlertState::Firing;
                }
                // Receivers hear of a rise. They get the end with the severity that they know.
                if rule.severity > self.severity || is_unsent {
                    for name in &self.notified {
                        self.former_severities
                            .entry(name.clone())
                            .or_default()
                            .insert(self.severity);
                        self.changed_at = Some(now);
                    }
                    (self.severity, self.notified_at) = (rule.severity, BTreeMap::new());
                }
                self.summary.clone_from(&rule.summary);
                (self.value, self.cleared_at) = (value, None);
            }
            (Observation::Clear(_), AlertState::Pending)
                if is_unsent && self.undelivered.is_empty() =>
            {
                return None;
            }
            (Observation::Clear(keep_firing_seconds), AlertState::Pending | AlertState::Firing) => {
                let cleared_at = *self.cleared_at.get_or_insert(now);
                if self.state == AlertState::Pending || has_lasted(cleared_at, keep_firing_seconds)
                {
                    self.state = AlertState::Resolved;
                }
            }
            (Observation::Clear(_), AlertState::Resolved) => {
                self.cleared_at.filter(|it| now.since(*it) < RESOLVED_KEPT)?;
            }
        }
        if self.state != before {
            self.changed_at = Some(now);
        }
        Some(self)
    }

    /// Its end in each group of a receiver that it has left by a rise of its severity.
    pub(crate) fn former(&self, receiver: &str) -> Vec<Self> {
        let ended = |severity: &AlertSeverity| Self {
            severity: *severity,
            state: AlertState::Resolved,
            cleared_at: self.changed_at,
            notified: [receiver.to_owned()].into(),
            notified_at: BTreeMap::new(),
            ..self.clone()
        };
        self.former_severities.get(receiver).into_iter().flatten().map(ended).collect()
    }

    /// Its phase in a notification. A pending one is listed only for a receiver that has missed its last end.
    pub(crate) fn status(&self) -> AlertState {
        if self.state == AlertState::Pending { AlertState::Firing } else { self.state }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::due;
    use crate::receiver::AlertReceiver;
    use crate::state::State;

    /// Evaluates once a minute. The cause is there (`#`) or not (`.`); `s` and `_` are the same under a silence, `x`
    /// and `,` while the receiver is away. Yields the states, and in capitals the notifications that are sent.
    fn run(for_seconds: u32, keep_firing_seconds: u32, script: &str) -> String {
        let rule = format!("summary = 'a'\nabove = 0\nfor_seconds = {for_seconds}");
        let (rule, mut all): (AlertRule, _) = (toml::from_str(&rule).unwrap(), State::default());
        all.receivers.set("ann", Some(AlertReceiver::default()), Time(0));
        let silence = "matchers.alertname = 'A'\nends_at = '3000-01-01T00:00:00Z'\ncomment = 'a'";
        let states = script.chars().zip(1..).map(|(event, minute)| {
            let seen = if "#sx".contains(event) {
                Observation::Breached(&rule, 1.0)
            } else {
                Observation::Clear(keep_firing_seconds)
            };
            let (new, now) =
                (Alert::new("A", Labels::new()), Time(0) + Duration::from_mins(minute));
            let before = all.alerts.get(&new.key()).unwrap_or(&new).clone();
            all.alerts.set(&new.key(), before.step(seen, now), now);
            all.silences.set(
                "s",
                "s_".contains(event).then(|| toml::from_str(silence).unwrap()),
                now,
            );
            let Some(alert) = all.alerts.get(&new.key()) else { return '-' };
            let state = format!("{:?}", alert.state).remove(0);
            match due(&mut all, now).pop() {
                Some(failed) if "x,".contains(event) => failed.mark_failed(&mut all, now),
                Some(sent) => {
                    sent.mark_sent(&mut all, now);
                    return if sent.status() == AlertState::Firing { 'F' } else { 'R' };
                }
                None => {}
            }
            state.to_ascii_lowercase()
        });
        states.collect()
    }

    #[test]
    fn alerts_pend_fire_and_resolve_with_one_notification_each() {
        let cases = [
            ("at once", 0, 0, ".##..", "-FfRr"),
            ("after a while", 120, 0, "####.", "ppFfR"),
            ("too short", 120, 0, "##.##.", "pp-pp-"),
            ("again", 60, 0, "##.##.", "pFRpFR"),
            ("flapping", 0, 120, "#.#..#....", "FfffffffRr"),
            ("no keeping of pending ones", 120, 120, "#.", "p-"),
            ("silenced throughout", 0, 0, "ss_.", "ffrr"),
            ("silence ends", 0, 0, "ss#.", "ffFR"),
            ("silenced later", 0, 0, "#s_", "FfR"),
            ("receiver is late", 0, 0, "xx#,,.", "ffFrrR"),
            ("receiver misses all", 0, 0, "xx,...", "ffrFRr"),
            ("receiver misses all, and it pends again", 60, 0, "xx,x,..", "pfrprFR"),
            ("receiver misses a pause", 60, 0, "##,##.", "pFrpfR"),
            ("receiver misses an end", 120, 0, "###,#.", "ppFrpR"),
        ];
        for (name, for_seconds, keep_firing_seconds, script, expected) in cases {
            assert_eq!(run(for_seconds, keep_firing_seconds, script), expected, "{name}");
        }
    }

    #[test]
    fn resolved_alerts_are_forgotten_after_a_day() {
        let states = run(0, 0, &format!("#{}", ".".repeat(24 * 60 + 1)));
        assert_eq!(states, format!("FR{}-", "r".repeat(24 * 60 - 1)));
    }
}
