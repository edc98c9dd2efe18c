//! Bounded cache of local copies of counters.
//!
//! It holds at most [`KEYS_MAX`]. When half of them are new, all that were not used meanwhile are evicted: a flood of
//! addresses evicts idle clients, whose counters still remember them, and not active ones.

use std::collections::{BTreeMap, BTreeSet};

use base::limits::LocalAllowance;
use base::limits::api::{CounterId, CounterSettlement, Settle};
use base::limits::meter::{Quota, RateLimitVerdict};
use entity::Time;

/// Most counters that a node knows: about 20 MB.
pub(super) const KEYS_MAX: usize = 65_536;

/// Copies of counters.
#[derive(Debug, Default)]
pub(super) struct CounterCache {
    young: BTreeMap<CounterId, CachedCounter>,
    old: BTreeMap<CounterId, CachedCounter>,
    /// When the report to each counter is due.
    agenda: BTreeSet<(Time, CounterId)>,
}

#[derive(Debug)]
struct CachedCounter {
    allowance: LocalAllowance,
    /// Its key in [`CounterCache::agenda`].
    due: Option<Time>,
}

impl CounterCache {
    /// Checks a request, and takes its units if they are available.
    pub(super) fn take(
        &mut self,
        id: CounterId,
        quota: &Quota,
        now: Time,
        units: u64,
    ) -> RateLimitVerdict {
        if !self.young.contains_key(&id) {
            self.make_resident(id, quota, now);
        }
        let entry = self.young.get_mut(&id).expect("it was brought in");
        if entry.allowance.quota() != quota {
            entry.allowance = LocalAllowance::new(id, *quota, now);
        }
        let verdict = entry.allowance.take(now, units);
        plan(&mut self.agenda, id, entry, now, verdict.remaining);
        verdict
    }

    /// Ends a request under a concurrency limit.
    pub(super) fn end(&mut self, id: CounterId, now: Time) {
        self.change(id, now, LocalAllowance::end);
    }

    /// The reports to counters that are due now, at most `max`.
    pub(super) fn reports(&mut self, node: u32, now: Time, max: usize) -> Vec<(CounterId, Settle)> {
        let mut reports = Vec::new();
        while reports.len() < max
            && let Some((due, id)) = self.agenda.first().copied().filter(|(due, _)| *due <= now)
        {
            self.agenda.remove(&(due, id));
            if let Some(entry) = self.young.get_mut(&id).or_else(|| self.old.get_mut(&id)) {
                entry.due = None;
                reports.push((id, entry.allowance.report(node, now)));
            }
        }
        reports
    }

    /// Applies a counter's answer to a report.
    pub(super) fn settled(
        &mut self,
        id: CounterId,
        asked: Time,
        now: Time,
        settled: CounterSettlement,
    ) {
        self.change(id, now, |it| it.settled(asked, now, settled));
    }

    /// Records that a counter did not answer.
    pub(super) fn failed(&mut self, id: CounterId, now: Time, is_without_effect: bool) {
        self.change(id, now, |it| it.failed(now, is_without_effect));
    }

    /// Whether no report is pending.
    pub(super) fn is_settled(&self) -> bool {
        self.agenda.is_empty()
    }

    fn change(&mut self, id: CounterId, now: Time, change: impl FnOnce(&mut LocalAllowance)) {
        let entry = self.young.get_mut(&id).or_else(|| self.old.get_mut(&id));
        if let Some(entry) = entry {
            change(&mut entry.allowance);
            let remaining = entry.allowance.ask(now, 0).remaining;
            plan(&mut self.agenda, id, entry, now, remaining);
        }
    }

    fn make_resident(&mut self, id: CounterId, quota: &Quota, now: Time) {
        if self.young.len() >= KEYS_MAX / 2 {
            let forgotten = std::mem::replace(&mut self.old, std::mem::take(&mut self.young));
            for (id, entry) in forgotten {
                entry.due.map(|due| self.agenda.remove(&(due, id)));
            }
        }
        let new = || CachedCounter { allowance: LocalAllowance::new(id, *quota, now), due: None };
        let entry = self.old.remove(&id).unwrap_or_else(new);
        self.young.insert(id, entry);
    }
}

/// Schedules the next report to a counter.
fn plan(
    agenda: &mut BTreeSet<(Time, CounterId)>,
    id: CounterId,
    entry: &mut CachedCounter,
    now: Time,
    remaining: u64,
) {
    let Some(due) = entry.allowance.due_at(now, remaining) else { return };
    if entry.due.is_none_or(|it| due < it) {
        if let Some(before) = entry.due.replace(due) {
            agenda.remove(&(before, id));
        }
        agenda.insert((due, id));
    }
}

#[cfg(test)]
mod tests {
    use base::limits::api::Algorithm;
    use entity::Id;

    use super::*;

    const QUOTA: Quota =
        Quota { algorithm: Algorithm::TokenBucket, limit: 2, window_seconds: 60, burst: 2 };

    #[test]
    fn a_flood_of_subjects_pushes_out_idle_ones() {
        let (mut table, now) = (CounterCache::default(), Time(1_000_000));
        let take = |table: &mut CounterCache, id: u128| {
            table.take(CounterId(Id(id)), &QUOTA, now, 1).is_allowed
        };
        assert!(take(&mut table, 0) && take(&mut table, 0));
        assert!(take(&mut table, 1) && take(&mut table, 1));
        for id in 2..2 * KEYS_MAX as u128 {
            take(&mut table, id);
            assert!(!take(&mut table, 0), "it keeps asking");
            assert!(table.young.len() + table.old.len() <= KEYS_MAX);
            assert!(table.agenda.len() <= KEYS_MAX);
        }
        assert!(take(&mut table, 1), "it was forgotten");
    }

    #[test]
    fn reports_are_sent_once_and_in_time() {
        let (mut table, now) = (CounterCache::default(), Time(1_000_000));
        let id = CounterId(Id(7));
        assert!(table.take(id, &QUOTA, now, 1).is_allowed);
        assert_eq!(table.reports(1, now, 9), []);
        let later = now + base::limits::counter::PERIOD;
        let reports = table.reports(1, later, 9);
        assert_eq!(reports.iter().map(|(id, it)| (*id, it.spent)).collect::<Vec<_>>(), [(id, 1)]);
        assert!(table.is_settled());
        // Nothing is lost when the counter does not answer.
        table.failed(id, later, true);
        let spent: Vec<_> = table.reports(1, Time::MAX, 9).iter().map(|(_, it)| it.spent).collect();
        assert_eq!(spent, [1]);
    }
}
