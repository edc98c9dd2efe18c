//! Simulation workload: nodes that share counters and get more requests than the rule allows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::{
    Call, CallOutcome, PendingOperations, Rng, SettledWorld, Violation, Workload, holds,
};

use crate::limits::counter::{CounterId, CounterSettlement, LocalAllowance};
use crate::limits::meter::{Algorithm, Quota};

/// The first counter of this workload.
const IDS_FROM: u128 = 7_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let nodes = chance.within(1..=8).try_into().expect("a few");
    let counters = chance.within(1..=3);
    let limit = u32::try_from(chance.magnitude(1..=1_000)).expect("small");
    let algorithms = [Algorithm::TokenBucket, Algorithm::LeakyBucket];
    let algorithm = *chance.pick(&algorithms);
    let burst = u32::try_from(chance.magnitude(1..=limit.into())).expect("small");
    let quota = Quota { algorithm, limit, window_seconds: 1, burst };
    let (pending, allowances, passed) = Default::default();
    Box::new(LimitsWorkload { nodes, counters, quota, pending, allowances, passed })
}

#[derive(Debug)]
struct LimitsWorkload {
    nodes: usize,
    counters: u64,
    quota: Quota,
    pending: PendingOperations<CounterId>,
    /// Each node's copy of a counter, with the time of its last update.
    allowances: BTreeMap<(usize, CounterId), (LocalAllowance, Time)>,
    passed: BTreeMap<CounterId, CounterModel>,
}

/// Requests that a counter has admitted.
#[derive(Debug, Default)]
struct CounterModel {
    units: u64,
    /// The earliest and latest time in its replies.
    times: Option<(Time, Time)>,
    /// The start of each incarnation of its state.
    lives: BTreeSet<Time>,
    /// Units that nodes may have let through alone, since a report was not answered.
    alone: u64,
}

impl LimitsWorkload {
    /// Most units that may have passed.
    fn allowed(&self, passed: &CounterModel) -> u64 {
        let duration = passed.times.map_or(Duration::ZERO, |(first, last)| last.since(first));
        let micros = u64::try_from(duration.as_micros()).expect("a simulation is short");
        let flowed = micros * u64::from(self.quota.limit) / 1_000_000;
        // Each node may spend the remaining units before it learns that others do, which causes debts.
        let at_once = self.quota.capacity() * self.nodes as u64;
        flowed + at_once * (1 + passed.lives.len() as u64) + passed.alone
    }
}

impl Workload for LimitsWorkload {
    fn clients(&self) -> usize {
        self.nodes
    }

    fn next(&mut self, node: usize, chance: &mut Rng) -> Option<Call> {
        let id = CounterId(Id(IDS_FROM + u128::from(chance.below(self.counters))));
        let quota = self.quota;
        let new = || (LocalAllowance::new(id, quota, Time(0)), Time(0));
        let (allowance, now) = self.allowances.entry((node, id)).or_insert_with(new);
        let passed = self.passed.entry(id).or_default();
        // A node knows the counter's time from its first reply on.
        if *now > Time(0) {
            let wanted = chance.magnitude(1..=2 * self.quota.capacity());
            let allowed = (0..wanted).filter(|_| allowance.take(*now, 1).is_allowed);
            passed.units += allowed.count() as u64;
        }
        self.pending.begin(node, id);
        let report = allowance.report(u32::try_from(node).expect("a few"), *now);
        Some(Call::command(&id, &report))
    }

    fn learn(&mut self, node: usize, done: &CallOutcome) -> Result<(), String> {
        let id = self.pending.end(node);
        let (allowance, now) = self.allowances.get_mut(&(node, id)).expect("it has reported");
        let passed = self.passed.entry(id).or_default();
        let Some(settled) = done.reply::<CounterSettlement>() else {
            allowance.failed(*now, false);
            // A unit that was sent may not have been counted, and the rest may be used before the other nodes' reports
            // arrive.
            passed.alone += 2 * self.quota.capacity();
            return Ok(());
        };
        let (time, since) = (settled.time, settled.since);
        let is_free = settled.meter.ask(&self.quota, time, settled.others + 1).is_allowed;
        *now = time;
        allowance.settled(time, time, settled);
        holds(!is_free || allowance.ask(time, 1).is_allowed, || {
            format!("{id} has something left, and node {node} gets nothing: {allowance:?}")
        })?;
        let (first, last) = passed.times.unwrap_or((time, time));
        passed.times = Some((first.min(time), last.max(time)));
        passed.lives.insert(since);
        let passed = &self.passed[&id];
        let allowed = self.allowed(passed);
        holds(passed.units <= allowed, || format!("{id} lets {passed:?} through, not {allowed}"))
    }

    fn check(&mut self, _: &mut SettledWorld<'_>) -> Result<(), Violation> {
        // `learn` has checked each reply against all others.
        Ok(())
    }
}
