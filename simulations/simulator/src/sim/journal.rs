//! Journal of a test: the handlers that ran, those that took effect, and the faults between them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use cluster::envelope::DeadLetter;
use cluster::record::Record;
use cluster::request::Failure;
use cluster::slots::ShardId;
use cluster::storage::{self, Class};
use entity::registry::Outcome;
use entity::{Caller, Data, Time};
use workload::{Call, Done};

use super::history::History;
use super::recorder::RecordedHandlerRun;
use super::services::RecordedRegistry;
use super::steps::{self, handler};
use crate::describe;
use crate::finding::{Finding, Oracle};

/// Most steps in the message of a failure.
pub(super) const STEPS_SHOWN: usize = 40;

const ADD_SERVICE: &str = "whose service is missing; add it with `.service(..)`";

pub(crate) struct HandlerJournal {
    program: RecordedRegistry,
    /// All runs, also those of leaders that were deposed before they could commit.
    pub(crate) runs: Vec<RecordedHandlerRun>,
    /// Indexes of the commands that wait for a commit, by shard and activation.
    uncommitted: BTreeMap<(ShardId, u64), Vec<usize>>,
    /// Indexes of the commands that have committed, and of the queries whose answer a client got.
    steps: BTreeSet<usize>,
    /// Each fault, with the number of runs before it.
    faults: Vec<(usize, String)>,
    pub(crate) timers_fired: usize,
    pub(super) history: Rc<RefCell<History>>,
    pub(super) dead_letters: Vec<String>,
    /// The kinds that may refuse messages; all if none.
    may_refuse: Option<Vec<u16>>,
    pub(crate) violation: Option<Finding>,
}

impl HandlerJournal {
    pub(super) fn new(program: &RecordedRegistry, may_refuse: Option<Vec<u16>>) -> Self {
        // A seed that ended in a panic may have left some.
        program.runs.try_iter().for_each(drop);
        Self {
            program: program.clone(),
            runs: Vec::new(),
            uncommitted: BTreeMap::new(),
            steps: BTreeSet::new(),
            faults: Vec::new(),
            timers_fired: 0,
            history: Rc::default(),
            dead_letters: Vec::new(),
            may_refuse,
            violation: None,
        }
    }

    /// Takes in the runs since the last call, all of one executor.
    pub(crate) fn collect(&mut self, shard: ShardId, activation: impl Fn() -> u64) {
        while let Ok(run) = self.program.runs.try_recv() {
            if let Some(other) = &run.other {
                self.report(
                    Oracle::Determinism,
                    steps::impurity(&self.program.registry, &run, other),
                );
            }
            if run.call.is_command {
                self.uncommitted.entry((shard, activation())).or_default().push(self.runs.len());
            }
            self.runs.push(run);
        }
    }

    /// A record has committed, and with it the commands of its activation up to its time.
    pub(crate) fn commit(&mut self, shard: ShardId, record: &Record) {
        let waiting = self.uncommitted.entry((shard, record.fence.activation)).or_default();
        let count = waiting.partition_point(|it| self.runs[*it].now <= record.time);
        let committed: Vec<_> = waiting.drain(..count).collect();
        for index in committed {
            self.steps.insert(index);
            self.timers_fired += usize::from(self.runs[index].call.caller == Caller::Itself);
            // Not earlier: a deposed leader may read rows of two moments, and panic without harm.
            if let Some(defect) = self.defect(&self.runs[index]) {
                self.report(Oracle::Panic, defect);
            }
        }
        let writes = record.writes.iter();
        let letters =
            writes.filter(|it| storage::class_of(&it.key) == Some(Class::DeadLetter as u8));
        for row in letters.filter_map(|it| it.value.as_ref()) {
            let letter = DeadLetter::decode(row).expect("written by the executor");
            let text = steps::printable(&describe::dead_letter(&self.program.registry, &letter));
            if self.may_refuse.as_ref().is_some_and(|it| !it.contains(&letter.to.kind)) {
                let advice = "Accept it, send it with `cx.send_or`, or call `.allow_dead_letters::<Receiver>()`.";
                self.report(
                    Oracle::Letters,
                    format!("a message became a dead letter: {text}\n{advice}"),
                );
            }
            self.dead_letters.push(text);
        }
    }

    /// A client has got its answer.
    pub(crate) fn answered(&mut self, call: &Call, done: &Done) {
        let outcome = match done {
            Done::Reply(bytes) => Outcome::Reply(bytes.clone()),
            Done::Refusal(bytes) => Outcome::Refusal(bytes.clone()),
            Done::Unknown => {
                let name = handler(&self.program.registry, call);
                return self
                    .report(Oracle::Settling, format!("a call of {name} was never answered"));
            }
        };
        if !call.is_command {
            let is_it = |it: &RecordedHandlerRun| {
                it.call == *call && it.output.result.as_ref() == Ok(&outcome)
            };
            self.steps.extend(self.runs.iter().rposition(is_it));
        }
        self.history.borrow_mut().calls.push((call.clone(), outcome));
    }

    pub(crate) fn fault(&mut self, now: Time, what: fmt::Arguments<'_>) {
        self.faults.push((self.runs.len(), format!("{now} fault: {what}")));
    }

    /// The runs that took effect, in order.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &RecordedHandlerRun> {
        self.steps.iter().map(|it| &self.runs[*it])
    }

    /// Explains why a call got neither a reply nor a refusal.
    pub(crate) fn explain(&self, call: &Call, failure: &Failure) -> String {
        let registry = &self.program.registry;
        if registry.kind(call.to.kind).is_none() {
            return format!("a call goes to the kind with id {}, {ADD_SERVICE}", call.to.kind);
        }
        let defect =
            self.runs.iter().rev().filter(|it| it.call == *call).find_map(|it| self.defect(it));
        defect.unwrap_or_else(|| format!("a call of {} failed: {failure}", handler(registry, call)))
    }

    /// Describes the first difference to another journal of the same seed.
    pub(super) fn divergence(&self, other: &Self) -> Option<String> {
        let at = self.runs.iter().zip(&other.runs).position(|it| it.0 != it.1)?;
        let (first, second) = (&self.runs[at], &other.runs[at]);
        if first.call == second.call && first.now == second.now {
            let output = second.other.as_deref().unwrap_or(&second.output);
            return Some(steps::impurity(&self.program.registry, first, output));
        }
        let what = "a workload is not deterministic: the same seed led to other calls\n\
            Draw from its `Rng` only, keep no state outside the history, and use `BTreeMap` for `HashMap`.";
        // Invariants may send their queries in any order.
        self.runs[at..].iter().any(|it| it.call.is_command).then(|| what.to_owned())
    }

    /// The last steps and faults, under a heading.
    pub(super) fn show(&self, steps_max: usize) -> String {
        let registry = &self.program.registry;
        let runs = self.steps.iter().filter(|it| !steps::is_internal(&self.runs[**it]));
        let faults = self.faults.iter().map(|(index, text)| (*index, Some(text)));
        let mut all: Vec<_> = faults.chain(runs.map(|it| (*it, None))).collect();
        all.sort_by_key(|it| it.0);
        let shown = &all[all.len().saturating_sub(steps_max)..];
        let mut lines = vec![format!("Steps (the last {} of {}):", shown.len(), all.len())];
        lines.extend(shown.iter().map(|&(index, fault)| {
            fault.cloned().unwrap_or_else(|| steps::step(registry, &self.runs[index]))
        }));
        lines.join("\n  ")
    }

    fn defect(&self, run: &RecordedHandlerRun) -> Option<String> {
        let registry = &self.program.registry;
        let what = run.output.result.as_ref().err().cloned().or_else(|| {
            let lost = run.output.messages.iter().find(|it| registry.kind(it.kind).is_none())?;
            Some(format!("sends to the kind with id {}, {ADD_SERVICE}", lost.kind))
        })?;
        let (name, input) = (handler(registry, &run.call), steps::input(registry, &run.call));
        Some(format!("the handler {name} {what}\n  input: {input}"))
    }

    fn report(&mut self, oracle: Oracle, what: String) {
        self.violation.get_or_insert(oracle.finds(what));
    }
}
