//! Rules, silences, receivers and alerts. Each node has all of them; in a merge the last write to a name wins.

use std::collections::BTreeMap;

use entity::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::alert::Alert;
use crate::receiver::AlertReceiver;
use crate::rule::{AlertRule, BUILT_IN, Labels, Matchers, check_text, has_matcher};

/// Most deletions that a table remembers. A node that has missed more brings the earlier ones back.
const TOMBSTONES_MAX: usize = 256;

/// All that nodes share.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct State {
    pub(crate) rules: Table<AlertRule>,
    pub(crate) silences: Table<AlertSilence>,
    pub(crate) receivers: Table<AlertReceiver>,
    pub(crate) alerts: Table<Alert>,
}

/// Values by name, each with the time of its last write. A deleted one is none.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Table<T>(BTreeMap<String, (Time, Option<T>)>);

/// A time in which matching alerts send no notification that they fire.
#[derive(Clone, Debug, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertSilence {
    /// 1 to 8 labels, each with a regular expression that its whole value has to match, or with `!` after the name
    /// must not. `alertname` is the name of the rule.
    pub(crate) matchers: Labels,
    /// When it begins; at once when not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    starts_at: Option<Time>,
    /// When it ends, and is deleted.
    pub(crate) ends_at: Time,
    /// Its reason, 1 to 200 characters.
    comment: String,
}

impl State {
    /// Takes in what another node has.
    pub(crate) fn merge(&mut self, other: Self) {
        self.rules.merge(other.rules);
        self.silences.merge(other.silences);
        self.receivers.merge(other.receivers);
        self.alerts.merge(other.alerts);
    }

    /// Forgets what a receiver has been told of some alerts.
    pub(crate) fn forget_notified(&mut self, receiver: &str, of: fn(&Alert) -> bool, now: Time) {
        for (key, alert) in self.alerts.clone().iter().filter(|it| of(it.1)) {
            let mut alert = alert.clone();
            alert.notified.remove(receiver);
            alert.notified_at.remove(receiver);
            alert.former_severities.remove(receiver);
            self.alerts.set(key, Some(alert), now);
        }
    }

    /// The rules of operators, and the built-in ones that they do not replace.
    pub(crate) fn all_rules(&self) -> BTreeMap<&String, &AlertRule> {
        let mut rules: BTreeMap<_, _> = BUILT_IN.iter().collect();
        rules.extend(self.rules.iter());
        rules
    }

    /// Finds the names of the silences that an alert is under at a moment.
    pub(crate) fn silencer(&self, now: Time) -> impl Fn(&Alert) -> Vec<String> + use<> {
        let active = self.silences.iter();
        let active = active.filter(|(_, it)| it.starts_at <= Some(now) && now < it.ends_at);
        let compile = |it| Matchers::new(it).expect("they were checked when they were set");
        let active: Vec<_> =
            active.map(|(name, it)| (name.clone(), compile(&it.matchers))).collect();
        move |alert| {
            let labels = alert.all_labels();
            active.iter().filter(|it| it.1.matches(&labels)).map(|it| it.0.clone()).collect()
        }
    }
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: PartialEq> Table<T> {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &T)> {
        self.0.iter().filter_map(|(name, it)| Some((name, it.1.as_ref()?)))
    }

    /// The values, for a change of their form that is no write.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.values_mut().filter_map(|it| it.1.as_mut())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&T> {
        self.0.get(name)?.1.as_ref()
    }

    /// When a name was last written.
    pub(crate) fn written_at(&self, name: &str) -> Option<Time> {
        Some(self.0.get(name)?.0)
    }

    /// Sets or deletes a value. The write wins over the known one, whatever the clocks say.
    pub(crate) fn set(&mut self, name: &str, value: Option<T>, now: Time) {
        if self.get(name) != value.as_ref() {
            let at = self.0.get(name).map_or(now, |it| now.max(Time(it.0.0 + 1)));
            self.merge(Self([(name.to_owned(), (at, value))].into()));
        }
    }

    fn merge(&mut self, other: Self) {
        for (name, write) in other.0 {
            if self.0.get(&name).is_none_or(|it| it.0 < write.0) {
                self.0.insert(name, write);
            }
        }
        let deleted = self.0.iter().filter(|(_, it)| it.1.is_none());
        let mut deleted: Vec<_> = deleted.map(|(name, it)| (it.0, name.clone())).collect();
        deleted.sort_unstable();
        for (_, name) in deleted.iter().rev().skip(TOMBSTONES_MAX) {
            self.0.remove(name);
        }
    }
}

impl AlertSilence {
    /// Says in a sentence what is wrong with it.
    pub(crate) fn check(&self, now: Time) -> Result<(), String> {
        check_text("comment", &self.comment)?;
        if self.ends_at <= now || Some(self.ends_at) <= self.starts_at {
            return Err("`ends_at` has to be in the future, and after `starts_at`.".to_owned());
        }
        // A missing label is an empty one: with a mistyped name, `.*` would silence everything.
        if Matchers::new(&self.matchers)?.matches(&Labels::new()) {
            return Err(
                "Give at least one of `matchers` that does not match the empty text.".into()
            );
        }
        if has_matcher(&self.matchers, "cluster") {
            return Err("Leave out `cluster`: only notifications have that label.".to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_write_wins_in_either_order() {
        let mut one = Table::default();
        for name in ["changed", "deleted", "kept"] {
            one.set(name, Some(1), Time(100));
        }
        // Its clock is behind.
        let mut other = one.clone();
        other.set("changed", Some(2), Time(5));
        other.set("deleted", None, Time(5));
        one.set("new", Some(3), Time(101));
        let before = one.clone();
        one.merge(other.clone());
        other.merge(before);
        assert_eq!(one, other);
        let found: Vec<_> = one.iter().map(|(name, it)| (&**name, *it)).collect();
        assert_eq!(found, [("changed", 2), ("kept", 1), ("new", 3)]);
    }

    #[test]
    fn only_the_latest_deletions_are_remembered() {
        let mut table = Table::default();
        for number in 0..=TOMBSTONES_MAX as u64 {
            table.set(&number.to_string(), Some(()), Time(number));
            table.set(&number.to_string(), None, Time(number));
        }
        assert_eq!((table.0.len(), table.0.get("0")), (TOMBSTONES_MAX, None));
    }
}
