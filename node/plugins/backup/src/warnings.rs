//! Warnings about backups, for `roost status`, the console and the alert on damage.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::{Time, data};
use tasks::Shared;

use crate::problems::DAMAGED;
use crate::verification::Damage;

/// A scheduled backup that is so late is overdue, as for the alert `BackupOverdue`.
const LATE_MAX: Duration = Duration::from_mins(10);

/// Without a schedule, a backup is recent for so long: a daily one may take an hour more than the one before.
const RECENT_MAX: Duration = Duration::from_hours(25);

/// For how long a finding is shown, unless it is made again.
const SHOWN_FOR: Duration = Duration::from_hours(24);

/// Most damaged objects that the log names at a time.
const LOGGED_MAX: usize = 100;

/// Something about backups that an operator should look at.
#[data]
pub(crate) struct BackupWarning {
    /// A stable code.
    pub(crate) code: String,
    /// The cause and the remedy, in sentences.
    pub(crate) detail: String,
}

/// The latest start or failure of a manual backup on one node.
#[data]
pub(crate) struct ManualBackup {
    /// When that was.
    pub(crate) at: Time,
    /// The failure in sentences; none for a start.
    pub(crate) failure: Option<String>,
}

/// What this node has found in targets, by target and code.
#[derive(Default)]
pub(crate) struct BackupFindings(Shared<BTreeMap<(String, &'static str), BackupFinding>>);

struct BackupFinding {
    at: Time,
    detail: String,
    damaged: usize,
}

impl BackupFindings {
    /// Notes a finding, or ends it if there is no detail.
    pub(crate) fn set(&self, target: &str, code: &'static str, at: Time, detail: Option<String>) {
        let key = (target.to_owned(), code);
        if let Some(detail) = detail {
            tracing::warn!(code, detail, "a backup target needs attention");
            self.0.with(|it| it.insert(key, BackupFinding { at, detail, damaged: 0 }));
        } else {
            self.0.with(|it| it.remove(&key));
        }
    }

    pub(crate) fn has(&self, target: &str, code: &'static str) -> bool {
        self.0.with(|it| it.contains_key(&(target.to_owned(), code)))
    }

    /// Notes damage, if there is any. A new chain does not end this finding: the cause may still be at work.
    pub(crate) fn note_damage(&self, target: &str, at: Time, damage: &Damage) {
        let (Some(first), damaged) = (damage.keys().next(), damage.len()) else { return };
        for path in damage.keys().take(LOGGED_MAX) {
            tracing::error!(place = target, path, "an object of a backup is damaged or missing");
        }
        let detail = format!(
            "Objects of {target} were found damaged or missing at {at}: {damaged}, such as {first}. Later backups do not build on them; `roost backups verify` shows which earlier ones are lost. Check the disk, and look for a clean-up job or a lifecycle rule."
        );
        let key = (target.to_owned(), DAMAGED.code);
        self.0.with(|it| it.insert(key, BackupFinding { at, detail, damaged }));
    }

    /// The warnings, and how many damaged objects they are about.
    pub(crate) fn current(&self, now: Time) -> (Vec<BackupWarning>, usize) {
        self.0.with(|all| {
            all.retain(|_, it| now.since(it.at) < SHOWN_FOR);
            let warnings = all.iter().map(|((_, code), it)| warning(code, it.detail.clone()));
            (warnings.collect(), all.values().map(|it| it.damaged).sum())
        })
    }
}

/// The warning of a cluster without a recent backup. `every` is the interval of its schedule.
pub(crate) fn unless_recent(
    newest: Option<Time>,
    every: Option<Duration>,
    now: Time,
) -> Option<BackupWarning> {
    let advice = match every {
        Some(_) => "`roost backups status` shows how the schedule is doing.",
        None => {
            "Set a `target` in the section [backup], or run `roost backups create TARGET`; see docs/backup.md."
        }
    };
    let Some(newest) = newest else {
        return Some(warning("backup_missing", format!("This cluster has no backup. {advice}")));
    };
    let detail = format!("This cluster has no recent backup: the newest is of {newest}. {advice}");
    (now.since(newest) > every.map_or(RECENT_MAX, |it| it + LATE_MAX))
        .then(|| warning("backup_overdue", detail))
}

/// The warning of a failed manual backup. It ends when any node starts another one.
pub(crate) fn manual_failure(
    nodes: impl IntoIterator<Item = ManualBackup>,
    now: Time,
) -> Option<BackupWarning> {
    let last =
        nodes.into_iter().max_by_key(|it| it.at).filter(|it| now.since(it.at) < SHOWN_FOR)?;
    last.failure.map(|it| warning("backup_manual_failed", it))
}

pub(crate) fn warning(code: &str, detail: String) -> BackupWarning {
    BackupWarning { code: code.to_owned(), detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manual_failure_is_shown_for_a_day_or_until_any_node_starts_again() {
        let ago = |hours| Time::MAX - Duration::from_hours(hours);
        // Hours since the failure on one node, and since the start on another.
        for (failed, started, is_shown) in [(1, 2, true), (2, 1, false), (24, 25, false)] {
            let nodes = [
                ManualBackup { at: ago(failed), failure: Some("No folder.".to_owned()) },
                ManualBackup { at: ago(started), failure: None },
            ];
            assert_eq!(manual_failure(nodes, Time::MAX).is_some(), is_shown, "{failed} {started}");
        }
    }

    #[test]
    fn the_schedule_decides_what_is_recent() {
        // Age and interval, in minutes.
        let cases = [
            (None, None, Some("backup_missing")),
            (None, Some(1), Some("backup_missing")),
            (Some(11), Some(1), None),
            (Some(12), Some(1), Some("backup_overdue")),
            (Some(1_500), None, None),
            (Some(1_501), None, Some("backup_overdue")),
            (Some(9_000), Some(10_000), None),
        ];
        for (age, every, expected) in cases {
            let newest = age.map(|it| Time::MAX - Duration::from_mins(it));
            let found = unless_recent(newest, every.map(Duration::from_mins), Time::MAX);
            assert_eq!(found.map(|it| it.code).as_deref(), expected, "{age:?} {every:?}");
        }
    }
}
