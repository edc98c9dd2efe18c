//! Journal of a test: the handlers that ran, those that took effect, and the faults between them.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::rc::Rc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Once};

use base::sagas::api::{SagaCoordinator, SagaReceipt};
use bytes::Bytes;
use cluster::envelope::DeadLetter;
use cluster::record::Record;
use cluster::request::ShardFailure;
use cluster::slots::ShardId;
use cluster::storage::{self, RowClass};
use entity::registry::{
    ChangedState, EncodedOutcome, EntityActivation, HandlerResult, Interceptor, KindDescriptor,
    Registry, RequestDescriptor, ToJsonFn,
};
use entity::sealing::Sealer;
use entity::setting::SettingValues;
use entity::transaction::{EntityMessage, HandlerEffects, ScheduledWakeUp, TransactionScope};
use entity::{Caller, Data, EntityAddress, Kind, Release, Service, Setting, Time};
use workload::{Call, CallOutcome};

use super::history::History;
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

    /// Collects the runs since the last call, all of one executor.
    pub(crate) fn collect(&mut self, shard: ShardId, activation: impl Fn() -> u64) {
        while let Ok(run) = self.program.runs.try_recv() {
            if let Some(other) = &run.other {
                self.report(Oracle::Determinism, impurity(&self.program.registry, &run, other));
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

    pub(crate) fn fault(&mut self, now: Time, what: fmt::Arguments<'_>) {
        self.faults.push((self.runs.len(), format!("{now} fault: {what}")));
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
            return Some(impurity(&self.program.registry, first, output));
        }
        let what = "a workload is not deterministic: the same seed led to other calls\n\
            Draw from its `Rng` only, keep no state outside the history, and use `BTreeMap` for `HashMap`.";
        // Invariants may send their queries in any order.
        self.runs[at..].iter().any(|it| it.call.is_command).then(|| what.to_owned())
    }

    /// The last steps and faults, under a heading.
    pub(super) fn show(&self, steps_max: usize) -> String {
        let registry = &self.program.registry;
        let runs = self.steps.iter().filter(|it| !is_internal(&self.runs[**it]));
        let faults = self.faults.iter().map(|(index, text)| (*index, Some(text)));
        let mut all: Vec<_> = faults.chain(runs.map(|it| (*it, None))).collect();
        all.sort_by_key(|it| it.0);
        let shown = &all[all.len().saturating_sub(steps_max)..];
        let mut lines = vec![format!("Steps (the last {} of {}):", shown.len(), all.len())];
        lines.extend(shown.iter().map(|&(index, fault)| {
            fault.cloned().unwrap_or_else(|| step(registry, &self.runs[index]))
        }));
        lines.join("\n  ")
    }

    fn defect(&self, run: &RecordedHandlerRun) -> Option<String> {
        let registry = &self.program.registry;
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
    pub(super) rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    pub(super) messages: Vec<EntityMessage>,
    pub(crate) wake_ups: Vec<ScheduledWakeUp>,
    pub(super) events: Vec<(u16, Bytes)>,
}

/// Sends the input and output of every handler to a journal. Each is run a second time, to check that it is
/// deterministic.
#[derive(Debug)]
pub(super) struct HandlerRecorder(pub(super) Sender<RecordedHandlerRun>);

struct RecordedEntity {
    kind: u16,
    entity: Box<dyn EntityActivation>,
    runs: Sender<RecordedHandlerRun>,
}

impl Interceptor for HandlerRecorder {
    fn wrap(&self, kind: u16, entity: Box<dyn EntityActivation>) -> Box<dyn EntityActivation> {
        Box::new(RecordedEntity { kind, entity, runs: self.0.clone() })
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
        let call = Call { is_command: true, ..self.query(scope, command, body) };
        let mut ran =
            self.record(call, scope, effects, &|it| self.entity.run(scope, it, command, body));
        if let HandlerResult::Done { changed, .. } = &mut ran {
            let wrap = |live| HandlerRecorder(self.runs.clone()).wrap(self.kind, live);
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
            let run =
                RecordedHandlerRun { call, now: scope.now, output, other: other.map(Box::new) };
            self.runs.send(run).expect("the journal lives as long as its cluster");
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
                (Err("had an invalid input, row key or value".to_owned()), None)
            }
        };
        let is_accepted = matches!(result, Ok(EncodedOutcome::Reply(_)));
        let HandlerEffects { rows, messages, wake_ups, events, .. } =
            if is_accepted { effects } else { HandlerEffects::default() };
        Some(Self {
            result,
            head: changed.and_then(|it| it.head.clone()),
            rows,
            messages,
            wake_ups,
            events,
        })
    }
}

/// Most characters that are shown of one value.
const VALUE_CHARS_MAX: usize = 300;

/// Most effects that are shown of one run.
const EFFECTS_MAX: usize = 12;

/// The name of a handler: `kind.Command`.
pub(super) fn handler(registry: &Registry, call: &Call) -> String {
    registry.operation(call.to.kind, call.tag, !call.is_command)
}

/// Whether it is the bookkeeping of a saga, whose steps show in the entities that take part.
fn is_internal(run: &RecordedHandlerRun) -> bool {
    [SagaCoordinator::TAG, SagaReceipt::TAG].contains(&run.call.to.kind)
}

pub(super) fn step(registry: &Registry, run: &RecordedHandlerRun) -> String {
    format!(
        "{} {} => {}",
        run.now,
        input(registry, &run.call),
        output(registry, &run.call, &run.output)
    )
}

fn impurity(registry: &Registry, run: &RecordedHandlerRun, other: &HandlerOutput) -> String {
    let (name, input) = (handler(registry, &run.call), input(registry, &run.call));
    let [first, second] = [&run.output, other].map(|it| output(registry, &run.call, it));
    format!(
        "the handler {name} is not deterministic: two runs on the same state differ\n  \
         input:  {input}\n  first:  {first}\n  second: {second}\n\
         Use `cx.now()`, `cx.entropy()` and `cx.id()`, and no clock, `HashMap` order, global state or I/O."
    )
}

pub(super) fn input(registry: &Registry, call: &Call) -> String {
    let from = match &call.caller {
        Caller::Anyone => "anonymous client".to_owned(),
        Caller::Account(id) => format!("account {id}"),
        Caller::Operator => "client".to_owned(),
        Caller::Entity(sender) => describe::address(registry, sender),
        Caller::Itself => "timer".to_owned(),
    };
    let (to, (_, entry, body)) = (describe::address(registry, &call.to), contract(registry, call));
    printable(&format!("{from} -> {to}: {} {}", entry.name, entry.show(&body)))
}

/// Shortens a text, and escapes what would act on a terminal.
fn printable(text: &str) -> String {
    let escape = |it: char| if it.is_control() { it.escape_debug().to_string() } else { it.into() };
    let rest = text.chars().nth(VALUE_CHARS_MAX).map(|_| "…".to_owned());
    text.chars().take(VALUE_CHARS_MAX).map(escape).chain(rest).collect()
}

/// The outcome, and a line for each effect.
fn output(registry: &Registry, call: &Call, output: &HandlerOutput) -> String {
    let (descriptor, entry, _) = contract(registry, call);
    let mut lines = vec![match &output.result {
        Ok(EncodedOutcome::Reply(it)) => {
            format!("ok {}", json(entry.callable.map(|it| it.reply), it))
        }
        Ok(EncodedOutcome::Refusal(it)) => {
            format!("refused {}", (entry.problem)(it).expect("encoded by the entity").class.code)
        }
        Err(failure) => failure.clone(),
    }];
    let head = descriptor.format.as_ref().map(|it| it.head);
    lines.extend(output.head.iter().map(|it| format!("state {}", json(head, it))));
    lines.extend(output.messages.iter().map(|it| {
        if it.kind == SagaCoordinator::TAG {
            return "begins a saga".to_owned();
        }
        format!("sends {}", describe::command(registry, it.kind, it.command, &it.body))
    }));
    lines.extend(output.wake_ups.iter().map(|it| {
        format!(
            "timer at {}: {}",
            it.at,
            describe::command(registry, descriptor.tag, it.command, &it.body)
        )
    }));
    lines.extend(output.events.iter().filter_map(|(tag, body)| {
        let event = registry.events.get(*tag)?;
        Some(format!("event {} {}", event.name, json(Some(event.show), body)))
    }));
    lines.extend(
        output.rows.iter().filter_map(|(key, value)| row(descriptor, key, value.as_deref())),
    );
    let rest = lines.get(EFFECTS_MAX).map(|_| "…".to_owned());
    let lines = lines.iter().take(EFFECTS_MAX).map(|it| printable(it)).chain(rest);
    lines.collect::<Vec<_>>().join("\n      ")
}

/// A write to a table or a stream; none if its kind hides its values.
fn row(descriptor: &KindDescriptor, key: &[u8], value: Option<&[u8]>) -> Option<String> {
    descriptor.format.as_ref()?.tables.iter().find_map(|table| {
        let key = (table.key)(key.strip_prefix(table.range(&[], 0).from.as_slice())?);
        let value = value.map_or_else(|| "removed".to_owned(), |it| json(Some(table.row), it));
        Some(format!("{}[{key}] {value}", table.name))
    })
}

fn contract<'a>(
    registry: &'a Registry,
    call: &Call,
) -> (&'a KindDescriptor, &'a RequestDescriptor, Vec<u8>) {
    let descriptor = registry.kind(call.to.kind).expect("its handler has run");
    let wrapped = call.is_command.then(|| descriptor.wrapped(call.tag, &call.body)).flatten();
    let (entry, body) = wrapped.unwrap_or_else(|| {
        let entry =
            if call.is_command { descriptor.command(call.tag) } else { descriptor.query(call.tag) };
        (entry.expect("its handler has run"), call.body.to_vec())
    });
    (descriptor, entry, body)
}

fn json(show: Option<ToJsonFn>, bytes: &[u8]) -> String {
    let shown = show.map(|show| show(bytes).unwrap_or_else(|error| error.to_string()));
    shown.unwrap_or_else(|| format!("({} bytes)", bytes.len()))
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

/// Services and their settings. Jobs and sagas are part of every application.
pub(super) struct SimulatedServices {
    all: Vec<Service>,
    settings: SettingValues,
}

/// A registry whose handlers are recorded.
#[derive(Clone)]
pub(super) struct RecordedRegistry {
    pub(super) registry: Arc<Registry>,
    pub(super) runs: Rc<Receiver<RecordedHandlerRun>>,
}

impl SimulatedServices {
    pub(super) fn new(service: Service) -> Self {
        let all = vec![base::jobs::service(), base::sagas::service()];
        let mut services = Self { all, settings: SettingValues::default() };
        services.settings.sealer = Sealer::new(&[[1; 32]]);
        services.settings.are_indexes_filled = true;
        services.add(service);
        services
    }

    /// A service that is added twice counts once.
    pub(super) fn add(&mut self, service: Service) {
        if !self.all.iter().any(|it| it.name == service.name && it.origin == service.origin) {
            self.all.push(service);
        }
    }

    #[track_caller]
    pub(super) fn set<S: Setting>(&mut self, value: u64) {
        if let Err(allowed) = self.settings.set::<S>(value) {
            panic!("the setting {} must be in {allowed:?}, but is {value}", S::NAME);
        }
    }

    pub(super) fn program(&self) -> RecordedRegistry {
        let (sender, runs) = channel();
        let mut registry = entity::service::registry(&self.all);
        registry.settings = self.settings.clone();
        registry.interceptor = Some(Box::new(HandlerRecorder(sender)));
        RecordedRegistry { registry: Arc::new(registry), runs: Rc::new(runs) }
    }
}
