//! Shrinking: minimizes a failing scenario while the same oracle still fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::finding::Oracle;
use crate::scenario::Scenario;

/// Runs a scenario. Returns the oracle that found a violation, if any, and the number of faults of each class.
pub type ScenarioRunner<'a> =
    &'a dyn Fn(&Scenario) -> (Option<Oracle>, BTreeMap<&'static str, u64>);

/// Minimizes a failing scenario.
pub struct Shrinker<'a> {
    scenario: Scenario,
    trial: ScenarioRunner<'a>,
    oracle: Oracle,
    events: BTreeMap<&'static str, u64>,
    deadline: Instant,
    runs_max: u64,
    /// Number of runs so far.
    pub runs: u64,
}

/// A part of a scenario that is a set of names.
type ScenarioNameSet = fn(&mut Scenario) -> &mut Option<BTreeSet<String>>;

const SETS: [ScenarioNameSet; 4] =
    [|it| &mut it.points, |it| &mut it.knobs, |it| &mut it.faults, |it| &mut it.workloads];

impl<'a> Shrinker<'a> {
    /// Begins with a scenario that spells out what its seed chooses; none if it does not fail.
    #[expect(clippy::disallowed_methods, reason = "a person's time is limited; no seed sees it")]
    pub fn of(
        scenario: Scenario,
        trial: ScenarioRunner<'a>,
        limit: Duration,
        runs_max: u64,
    ) -> Option<Self> {
        let deadline = Instant::now() + limit;
        let (oracle, events) = trial(&scenario);
        Some(Self { scenario, trial, oracle: oracle?, events, deadline, runs_max, runs: 1 })
    }

    /// Shrinks until nothing more can be removed or a limit is reached.
    pub fn shrink(&mut self) -> &Scenario {
        loop {
            let before = self.scenario.clone();
            for names in SETS {
                self.drop_names(names);
            }
            self.drop_events();
            self.lower(1, |it| &mut it.operations, 1_000);
            self.lower(1, |it| &mut it.lasting, 60_000);
            self.lower_clients();
            if self.scenario == before || self.is_at_limit() {
                return &self.scenario;
            }
        }
    }

    /// The oracle that failed.
    pub fn oracle(&self) -> Oracle {
        self.oracle
    }

    #[expect(clippy::disallowed_methods, reason = "a person's time is limited; no seed sees it")]
    fn is_at_limit(&self) -> bool {
        self.runs >= self.runs_max || Instant::now() >= self.deadline
    }

    /// Tries a change, and keeps it if the scenario still fails.
    fn accepts(&mut self, change: impl FnOnce(&mut Scenario)) -> bool {
        if self.is_at_limit() {
            return false;
        }
        let mut scenario = self.scenario.clone();
        change(&mut scenario);
        if scenario == self.scenario {
            return false;
        }
        self.runs += 1;
        let (oracle, events) = (self.trial)(&scenario);
        let is_same = oracle == Some(self.oracle);
        if is_same {
            (self.scenario, self.events) = (scenario, events);
        }
        is_same
    }

    fn drop_names(&mut self, names: ScenarioNameSet) {
        let all: Vec<_> =
            names(&mut self.scenario).clone().unwrap_or_default().into_iter().collect();
        self.drop_parts(&all, &|scenario, gone| {
            if let Some(set) = names(scenario) {
                set.retain(|it| !gone.contains(it));
            }
        });
    }

    /// Tries to remove halves, then quarters, down to single elements.
    fn drop_parts<T: Clone>(&mut self, all: &[T], leave_out: &dyn Fn(&mut Scenario, &[T])) {
        if all.is_empty() || self.accepts(|it| leave_out(it, all)) || all.len() == 1 {
            return;
        }
        let (first, second) = all.split_at(all.len() / 2);
        self.drop_parts(first, leave_out);
        self.drop_parts(second, leave_out);
    }

    fn drop_events(&mut self) {
        let classes = self.scenario.faults.clone().unwrap_or_default();
        for class in classes {
            let Some(count) = self.events.get(class.as_str()).copied() else { continue };
            let known = self.scenario.events.get(&class).cloned();
            let all: Vec<u64> =
                known.unwrap_or_else(|| (1..=count).collect()).into_iter().collect();
            self.drop_parts(&all, &|scenario, gone| {
                let left =
                    scenario.events.entry(class.clone()).or_insert_with(|| (1..=count).collect());
                left.retain(|it| !gone.contains(it));
            });
        }
    }

    /// Halves a number while the scenario still fails, then searches for the smallest failing
    /// value.
    fn lower(&mut self, min: u64, number: fn(&mut Scenario) -> &mut Option<u64>, usual: u64) {
        let (mut low, mut high) = (min, number(&mut self.scenario).unwrap_or(usual));
        while low < high {
            let middle = u64::midpoint(low, high);
            if self.accepts(|it| *number(it) = Some(middle)) {
                high = middle;
            } else {
                low = middle + 1;
            }
            // Close enough.
            if high - low <= high / 16 {
                return;
            }
        }
    }

    fn lower_clients(&mut self) {
        for clients in 1..4 {
            let before = self.scenario.clients.unwrap_or(usize::MAX);
            if clients < before && self.accepts(|it| it.clients = Some(clients)) {
                return;
            }
        }
    }
}
