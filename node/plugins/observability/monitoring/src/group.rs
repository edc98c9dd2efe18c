//! Routing of alerts to receivers, their groups, and when a group is due. It has no clock and no I/O.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use entity::Time;

use crate::alert::{Alert, AlertState};
use crate::receiver::AlertReceiver;
use crate::rule::{Labels, Matchers};
use crate::state::State;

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

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::alert::Observation;
    use crate::rule::AlertRule;

    /// Evaluates once a minute. Each word has the alerts that fire, `s` if `a` is silenced, and `!` if the rule is
    /// critical. Yields what is sent in each minute, with firing alerts in capitals.
    fn run(receiver: &str, script: &str) -> String {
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
            assert_eq!(run(receiver, script), expected, "{receiver}: {script}");
        }
        assert_eq!(run("", &["a"; 241].join(" ")), format!("A {}A", "- ".repeat(239)));
    }
}
