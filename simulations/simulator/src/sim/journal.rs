//! Journal of a test: the handlers that ran, those that took effect, and the faults between them.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::rc::Rc;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Once};

use base::jobs::api::QueuePartitionId;
use bytes::Bytes;
use cluster::envelope::DeadLetter;
use cluster::record::Record;
use cluster::request::ShardFailure;
use cluster::slots::ShardId;
use cluster::storage::{self, RowClass};
use entity::registry::{
    ChangedState, EncodedOutcome, EntityActivation, HandlerResult, Interceptor, Registry,
};
use entity::system::SystemCommand;
use entity::transaction::{EntityMessage, HandlerEffects, ScheduledWakeUp, TransactionScope};
use entity::{Caller, Data, EntityAddress, Release, Time};
use workflows::journal::{RunState, RunStatus};
use workload::{Call, CallOutcome};

use super::history::{History, value};
use super::services::RecordedRegistry;
use super::steps::{
    activity_partition, handler, impurity, input, is_internal, is_workflow, printable, step,
    system_command,
};
use crate::describe;
use crate::finding::{Finding, Oracle};

/// Most steps in the message of a failure.
pub(super) const STEPS_SHOWN: usize = 40;

const ADD_SERVICE: &str = "whose service is missing; add it with `.service(..)`";

/// The beginning of the reason of a run that is parked until the next attempt at a compensation.
const COMPENSATION_FAILED: &str = "the compensation ";

/// Most failed compensations of one run. Faults alone never cause as many.
const COMPENSATION_FAILURES_MAX: u32 = 40;

pub(crate) struct HandlerJournal {
    program: RecordedRegistry,
    /// All runs, also those of leaders that were deposed before they could commit.
    pub(crate) runs: Vec<RecordedHandlerRun>,
    /// Indexes of the commands that wait for a commit, by shard and activation.
    uncommitted: BTreeMap<(ShardId, u64), Vec<usize>>,
    /// Indexes of the commands that have committed, and of the queries whose answer a client got.
    steps: BTreeSet<usize>,
    /// Each fault, attempt and operation, with the number of runs before it.
    notes: Vec<(usize, String)>,
    /// Without those of the queues of activities, which end by themselves.
    pub(crate) timers_fired: usize,
    /// The partitions that have had a job of an activity.
    pub(crate) activity_partitions: BTreeSet<QueuePartitionId>,
    /// Those that have told workers of a change, until a worker asks them.
    pub(crate) announced: Vec<QueuePartitionId>,
    /// The runs that are parked, each with its description.
    pub(crate) parked: BTreeMap<EntityAddress, String>,
    /// How often each run has been parked.
    parkings: BTreeMap<EntityAddress, u32>,
    /// Whether a run that cannot go on fails the test. A unit test may want to look at one.
    pub(super) forbids_parking: bool,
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
            notes: Vec::new(),
            timers_fired: 0,
            activity_partitions: BTreeSet::new(),
            announced: Vec::new(),
            parked: BTreeMap::new(),
            parkings: BTreeMap::new(),
            forbids_parking: false,
            history: Rc::default(),
            dead_letters: Vec::new(),
            may_refuse,
            violation: None,
        }
    }

    /// Collects the runs since the last call, all of one executor.
    pub(crate) fn collect(&mut self, shard: ShardId, activation: impl Fn() -> u64) {
        while let Ok(run) = self.program.runs.try_recv() {
            if let Some(other) = &run.other {
                self.report(Oracle::Determinism, impurity(self.registry(&run), &run, other));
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
            self.follow_queue(index);
            self.follow_workflow(index);
            // Not earlier: a deposed leader may read rows of two moments, and panic without harm.
            if let Some(defect) = self.defect(&self.runs[index]) {
                self.report(Oracle::Panic, defect);
            }
        }
        let writes = record.writes.iter();
        let letters =
            writes.filter(|it| storage::class_of(&it.key) == Some(RowClass::DeadLetter as u8));
        for row in letters.filter_map(|it| it.value.as_ref()) {
            let letter = DeadLetter::decode(row).expect("written by the executor");
            let text = printable(&describe::dead_letter(&self.program.registry, &letter));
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

    fn follow_queue(&mut self, index: usize) {
        let RecordedHandlerRun { call, output, .. } = &self.runs[index];
        let Some(partition) = activity_partition(&call.to) else {
            self.timers_fired += usize::from(call.caller == Caller::Itself);
            return;
        };
        if !output.items.is_empty() {
            self.announced.push(partition.clone());
            self.activity_partitions.insert(partition);
        }
    }

    fn follow_workflow(&mut self, index: usize) {
        let run = &self.runs[index];
        let (registry, address) = (self.registry(run), &run.call.to);
        let is_run = registry.kind(address.kind).is_some_and(is_workflow);
        let Some(head) = run.output.head.as_ref().filter(|_| is_run) else { return };
        let RunState { status, parked, .. } = value(head);
        if status != RunStatus::Unstarted {
            self.history.borrow_mut().started_runs.insert(address.clone());
        }
        let Some(reason) = parked.map(|it| it.reason) else {
            self.parked.remove(address);
            return;
        };
        let what = format!("{} is parked: {reason}", describe::address(registry, address));
        let count = self.parkings.entry(address.clone()).or_default();
        *count += u32::from(self.parked.insert(address.clone(), what.clone()).is_none());
        let may_recover =
            reason.starts_with(COMPENSATION_FAILED) && *count <= COMPENSATION_FAILURES_MAX;
        if self.forbids_parking && !may_recover {
            self.report(Oracle::Panic, what);
        }
    }

    /// The registry of the program that has run a handler.
    fn registry(&self, run: &RecordedHandlerRun) -> &Registry {
        let previous = self.program.previous.as_ref().filter(|_| run.is_previous);
        previous.unwrap_or(&self.program.registry)
    }

    pub(crate) fn end_setup(&mut self) {
        let mut history = self.history.borrow_mut();
        history.setup_calls = history.calls.len();
    }

    /// A client has got its answer.
    pub(crate) fn answered(&mut self, call: &Call, done: &CallOutcome) {
        let outcome = match done {
            CallOutcome::Reply(bytes) => EncodedOutcome::Reply(bytes.clone()),
            CallOutcome::Refusal(bytes) => EncodedOutcome::Refusal(bytes.clone()),
            CallOutcome::Unknown => {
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

    pub(crate) fn note(&mut self, now: Time, what: fmt::Arguments<'_>) {
        self.notes.push((self.runs.len(), format!("{now} {what}")));
    }

    /// The runs that took effect, in order.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &RecordedHandlerRun> {
        self.steps.iter().map(|it| &self.runs[*it])
    }

    /// Explains why a call got neither a reply nor a refusal.
    pub(crate) fn explain(&self, call: &Call, failure: &ShardFailure) -> String {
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
            return Some(impurity(self.registry(first), first, output));
        }
        let what = "a workload is not deterministic: the same seed led to other calls\n\
            Draw from its `Rng` only, keep no state outside the history, and use `BTreeMap` for `HashMap`.";
        // Invariants may send their queries in any order.
        self.runs[at..].iter().any(|it| it.call.is_command).then(|| what.to_owned())
    }

    /// The last steps and faults, under a heading.
    pub(super) fn show(&self, steps_max: usize) -> String {
        let runs = self.steps.iter().filter(|it| !is_internal(&self.runs[**it]));
        let notes = self.notes.iter().map(|(index, text)| (*index, Some(text)));
        let mut all: Vec<_> = notes.chain(runs.map(|it| (*it, None))).collect();
        all.sort_by_key(|it| it.0);
        let shown = &all[all.len().saturating_sub(steps_max)..];
        let mut lines = vec![format!("Steps (the last {} of {}):", shown.len(), all.len())];
        lines.extend(shown.iter().map(|&(index, note)| {
            let run = || &self.runs[index];
            note.cloned().unwrap_or_else(|| step(self.registry(run()), run()))
        }));
        lines.join("\n  ")
    }

    fn defect(&self, run: &RecordedHandlerRun) -> Option<String> {
        let registry = self.registry(run);
        let what = run.output.result.as_ref().err().cloned().or_else(|| {
            let lost = run.output.messages.iter().find(|it| registry.kind(it.kind).is_none())?;
            Some(format!("sends to the kind with id {}, {ADD_SERVICE}", lost.kind))
        })?;
        let (name, input) = (handler(registry, &run.call), input(registry, &run.call));
        Some(format!("the handler {name} {what}\n  input: {input}"))
    }

    fn report(&mut self, oracle: Oracle, what: String) {
        self.violation.get_or_insert(oracle.finds(what));
    }
}

#[derive(Debug, Eq, PartialEq)]
pub(crate) struct RecordedHandlerRun {
    pub(super) call: Call,
    pub(super) now: Time,
    /// Whether the program of the previous release has run it.
    is_previous: bool,
    pub(crate) output: HandlerOutput,
    /// The output of the second run, if it differs.
    pub(super) other: Option<Box<HandlerOutput>>,
}

/// Everything that a handler did.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct HandlerOutput {
    /// Its reply or refusal, or how it failed.
    pub(super) result: Result<EncodedOutcome, String>,
    pub(super) head: Option<Bytes>,
    pub(super) is_deleted: bool,
    pub(super) rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    /// The items that it has appended, each with the tag of its stream.
    pub(super) items: Vec<(u8, Bytes)>,
    pub(super) messages: Vec<EntityMessage>,
    pub(crate) wake_ups: Vec<ScheduledWakeUp>,
    pub(super) events: Vec<(u16, Bytes)>,
}

/// Sends the input and output of every handler to a journal. Each is run a second time, to check that it is
/// deterministic.
#[derive(Clone, Debug)]
pub(super) struct HandlerRecorder {
    pub(super) runs: Sender<RecordedHandlerRun>,
    /// The kinds of workflows.
    pub(super) workflows: Arc<[u16]>,
    pub(super) is_previous: bool,
    /// Whether `keep` and `expire_after` delete entities.
    pub(super) has_expiry: bool,
}

struct RecordedEntity {
    kind: u16,
    entity: Box<dyn EntityActivation>,
    recorder: HandlerRecorder,
}

impl Interceptor for HandlerRecorder {
    fn wrap(&self, kind: u16, entity: Box<dyn EntityActivation>) -> Box<dyn EntityActivation> {
        Box::new(RecordedEntity { kind, entity, recorder: self.clone() })
    }
}

impl EntityActivation for RecordedEntity {
    fn run(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        command: u16,
        body: &[u8],
    ) -> HandlerResult {
        if !self.recorder.has_expiry
            && let Some(skipped) = self.skip_expiry(scope, command, body)
        {
            return skipped;
        }
        let call = Call { is_command: true, ..self.query(scope, command, body) };
        let mut ran =
            self.record(call, scope, effects, &|it| self.entity.run(scope, it, command, body));
        if let HandlerResult::Done { changed, .. } = &mut ran {
            let wrap = |live| self.recorder.wrap(self.kind, live);
            *changed = changed.take().map(|it| ChangedState { live: wrap(it.live), ..it });
        }
        ran
    }

    fn ask(&self, scope: &TransactionScope<'_>, query: u16, body: &[u8]) -> HandlerResult {
        let call = self.query(scope, query, body);
        self.record(call, scope, &mut HandlerEffects::default(), &|_| {
            self.entity.ask(scope, query, body)
        })
    }

    fn head(&self, release: Release) -> Bytes {
        self.entity.head(release)
    }
}

impl RecordedEntity {
    /// The result that takes the place of the handler's, if the command is the timer of `keep` or `expire_after`.
    fn skip_expiry(
        &self,
        scope: &TransactionScope<'_>,
        command: u16,
        body: &[u8],
    ) -> Option<HandlerResult> {
        let outcome = EncodedOutcome::Reply(().encoded(Release::NEWEST));
        let skipped = HandlerResult::Done { outcome, changed: None };
        let system = system_command(command, body)?;
        if let SystemCommand::Expire { .. } = system {
            return Some(skipped);
        }
        if *scope.caller != Caller::Itself || !self.recorder.workflows.contains(&self.kind) {
            return None;
        }
        // A run has one timer for all purposes. Without a function that runs, it can only be its expiry.
        let RunState { status, .. } = value(&self.entity.head(scope.release));
        (status.has_ended() || status == RunStatus::Unstarted).then_some(skipped)
    }

    fn query(&self, scope: &TransactionScope<'_>, tag: u16, body: &[u8]) -> Call {
        let (to, caller) =
            (EntityAddress { kind: self.kind, key: scope.key.to_vec() }, scope.caller.clone());
        Call { to, caller, tag, body: Bytes::copy_from_slice(body), is_command: false }
    }

    fn record(
        &self,
        call: Call,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        handler: &dyn Fn(&mut HandlerEffects) -> HandlerResult,
    ) -> HandlerResult {
        let mut again = effects.clone();
        let first = handler(effects);
        if let Some(output) = HandlerOutput::of(&first, effects.clone()) {
            let second = output.result.is_ok().then(|| handler(&mut again));
            let other =
                second.and_then(|it| HandlerOutput::of(&it, again)).filter(|it| *it != output);
            let (now, is_previous) = (scope.now, self.recorder.is_previous);
            let run =
                RecordedHandlerRun { call, now, is_previous, output, other: other.map(Box::new) };
            self.recorder.runs.send(run).expect("the journal lives as long as its cluster");
        }
        first
    }
}

impl HandlerOutput {
    /// None if the handler missed a row, and will run again.
    fn of(ran: &HandlerResult, effects: HandlerEffects) -> Option<Self> {
        let (result, changed) = match ran {
            HandlerResult::Done { outcome, changed } => (Ok(outcome.clone()), changed.as_ref()),
            HandlerResult::Miss(_) => return None,
            HandlerResult::Limit(limit) => {
                let (code, advice) = (limit.class().code, ShardFailure::Limit(*limit));
                (Err(format!("exceeded a limit: {code}: {advice}")), None)
            }
            HandlerResult::Panicked(text) => (Err(format!("panicked: {}", located(text))), None),
            HandlerResult::Malformed => {
                let what = "had an invalid input, row key or value, or one that the finalized release cannot hold";
                (Err(what.to_owned()), None)
            }
        };
        let is_accepted = matches!(result, Ok(EncodedOutcome::Reply(_)));
        let HandlerEffects { rows, messages, wake_ups, events, appended, .. } =
            if is_accepted { effects } else { HandlerEffects::default() };
        Some(Self {
            result,
            head: changed.and_then(|it| it.head.clone()),
            is_deleted: changed.is_some_and(|it| it.head.is_none()),
            rows,
            items: appended.into_iter().map(|it| (it.0, it.2)).collect(),
            messages,
            wake_ups,
            events,
        })
    }
}

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs `work`, and returns the message of its panic without printing it: shrinking repeats a failed assertion many
/// times. Other threads print their panics as before.
pub(super) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = take_hook();
        set_hook(Box::new(move |panic| {
            if IS_QUIET.get() {
                LOCATION.set(panic.location().map(ToString::to_string));
            } else {
                print(panic);
            }
        }));
    });
    let was_quiet = IS_QUIET.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_QUIET.set(was_quiet);
    result.map_err(|panic| located(describe::panic(&*panic)))
}

/// Adds the source location of the last unprinted panic to its message.
fn located(message: &str) -> String {
    LOCATION.take().map_or_else(|| message.to_owned(), |at| format!("{message} (at {at})"))
}
