//! State machine of an alert. It has no clock and no I/O.

use std::collections::BTreeSet;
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
    /// The labels of its group.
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
        Self { rule, labels, severity, summary, state, value, active_at, cleared_at, notified }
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
        match (seen, self.state) {
            (Observation::Breached(rule, value), state) => {
                if state == AlertState::Resolved {
                    (self.state, self.active_at) = (AlertState::Pending, now);
                }
                if has_lasted(self.active_at, rule.for_seconds) {
                    self.state = AlertState::Firing;
                }
                // Receivers hear of a rise. They get the end with the severity that they know.
                if rule.severity > self.severity || self.notified.is_empty() {
                    (self.severity, self.notified) = (rule.severity, BTreeSet::new());
                }
                self.summary.clone_from(&rule.summary);
                (self.value, self.cleared_at) = (value, None);
            }
            (Observation::Clear(_), AlertState::Pending) if self.notified.is_empty() => {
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
        Some(self)
    }

    /// Whether a receiver is owed a notification. One that was told that the alert fires is always told its end.
    pub(crate) fn is_due(&self, receiver: &str, is_wanted: impl FnOnce() -> bool) -> bool {
        match self.state {
            AlertState::Firing => !self.notified.contains(receiver) && is_wanted(),
            AlertState::Pending => false,
            AlertState::Resolved => self.notified.contains(receiver),
        }
    }

    /// Notes that a receiver has got the notification that it was owed.
    pub(crate) fn mark_notified(&mut self, receiver: &str) {
        if !self.notified.remove(receiver) {
            self.notified.insert(receiver.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Evaluates once a minute. The cause is there (`#`) or not (`.`); `s` and `_` are the same under a silence, `x`
    /// and `,` while the receiver is away. Yields the states, in capitals where a notification is sent.
    fn run(for_seconds: u32, keep_firing_seconds: u32, script: &str) -> String {
        let rule = format!("summary = 'a'\nabove = 0\nfor_seconds = {for_seconds}");
        let (rule, mut alert): (AlertRule, Option<Alert>) = (toml::from_str(&rule).unwrap(), None);
        let states = script.chars().zip(1..).map(|(event, minute)| {
            let seen = if "#sx".contains(event) {
                Observation::Breached(&rule, 1.0)
            } else {
                Observation::Clear(keep_firing_seconds)
            };
            let before = alert.take().unwrap_or_else(|| Alert::new("A", Labels::new()));
            alert = before.step(seen, Time(0) + Duration::from_mins(minute));
            let Some(alert) = &mut alert else { return '-' };
            let state = format!("{:?}", alert.state).remove(0);
            if alert.is_due("ann", || !"s_".contains(event)) && !"x,".contains(event) {
                alert.mark_notified("ann");
                return state;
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
            ("receiver misses all", 0, 0, "xx,.", "ffrr"),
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
