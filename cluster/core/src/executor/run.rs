//! Runs one handler, either on the shard's thread or detached from it.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::kind::APPLICATION_TAGS;
use entity::registry::{ChangedState, EncodedOutcome, EntityActivation, HandlerResult, Registry};
use entity::transaction::{
    HandlerEffects, Range, RowReadResult, RowRequest, RowSource, TransactionScope,
};
use entity::{Caller, Durability, EntityAddress, Release, Time};

use super::entities::{CachedEntity, EntityHash};
use super::monitor::{FaultCause, HandlerFault, HandlerMonitor, HandlerRun};
use super::operator::ShardRequestError;
use super::row_cache::ReadThroughRows;
use super::shard::Executor;
use super::view::{CommittedSource, DurableRows, FetchedRows, ShardReader, UncommittedOverlay};
use crate::ledger::Ledger;
use crate::limits::{DETACH_OVERHEAD, HANDLER_SLOW};
use crate::request::ShardFailure;
use crate::slots::META;
use crate::storage;

/// A command to run, whether it came from a request, a message or a timer.
pub(super) struct CommandRun<'a> {
    pub(super) to: &'a EntityAddress,
    pub(super) place: EntityHash,
    pub(super) caller: &'a Caller,
    pub(super) command: u16,
    pub(super) body: &'a [u8],
    /// The handler's time must be later than this.
    pub(super) after: Time,
}

/// The result of executing a command.
#[expect(clippy::large_enum_variant, reason = "nearly every command replies")]
pub(super) enum CommandResult {
    /// The handler replied. The caller commits or discards all of its effects together.
    Replied { reply: Bytes, time: Time, effects: HandlerEffects, changed: Option<ChangedState> },
    /// Its handler refused.
    Refused { refusal: Bytes, time: Time },
    /// Its handler panicked with this text.
    Panicked(String),
    /// It failed without a reply or refusal from the handler.
    Failed(ShardFailure),
    /// It needs rows that are not in memory.
    Miss(RowRequest),
    /// It runs detached, or waits for a journal.
    Detached,
}

impl Executor {
    /// Runs a command, without applying its effects.
    pub(super) fn execute(
        &mut self,
        ledger: &dyn Ledger,
        command: &CommandRun<'_>,
        fetched: &FetchedRows,
    ) -> CommandResult {
        if self.quarantines.entities.contains_key(command.to) {
            return CommandResult::Failed(ShardFailure::Quarantined);
        }
        // The sender has seen the cluster finalized, so adopt that release: later commands must not drop what this one
        // stores in a new layout.
        let release = self.setup.release;
        if self.setup.registry.is_unsupported(release, command.to.kind, command.command, false) {
            self.setup.release = release.finalized();
        }
        match self.make_resident(ledger, command, fetched, false) {
            Ok(()) => {}
            Err(ShardRequestError::Row(want)) => return CommandResult::Miss(want),
            Err(ShardRequestError::Detached) => return CommandResult::Detached,
            Err(ShardRequestError::Failure(failure)) => return CommandResult::Failed(failure),
        }
        let time = self.next_time(command.after);
        let result = self.run_handler(ledger, command, fetched, time, false);
        let Some((handled, effects)) = result.and_then(|it| self.stage(command.to, it)) else {
            return CommandResult::Detached;
        };
        match handled {
            HandlerResult::Done { outcome: EncodedOutcome::Reply(reply), changed } => {
                self.quarantines.panics.remove(command.to);
                // A wake-up that sets one successor does not raise the count.
                let own = usize::from(matches!(command.caller, Caller::Itself));
                let added =
                    effects.wake_ups.len().saturating_sub(own + effects.cancelled_wake_ups.len());
                let due = self.due.len() - self.mailboxes.count() + self.quarantines.parked_timers;
                let wake_ups = self.wake_ups.len() + due + added;
                if wake_ups > self.wake_ups_max(command.caller) && added > 0 {
                    return CommandResult::Failed(ShardFailure::Overloaded);
                }
                CommandResult::Replied { reply, time, effects, changed }
            }
            HandlerResult::Done { outcome: EncodedOutcome::Refusal(refusal), .. } => {
                self.quarantines.panics.remove(command.to);
                if probe::mutant!(RefusalKept) {
                    self.accept(command, effects, None, time);
                }
                CommandResult::Refused { refusal, time }
            }
            HandlerResult::Miss(want) => CommandResult::Miss(absolute(command.to, want)),
            HandlerResult::Limit(limit) => CommandResult::Failed(ShardFailure::Limit(limit)),
            HandlerResult::Malformed => CommandResult::Failed(ShardFailure::Malformed),
            HandlerResult::Panicked(text) => CommandResult::Panicked(text),
        }
    }

    /// The limit of pending wake-ups for a caller. It is higher for messages and wake-ups: if all of them waited for
    /// the count to drop, they would deadlock.
    fn wake_ups_max(&self, caller: &Caller) -> usize {
        let max = self.setup.knobs.wake_ups_max;
        match caller {
            Caller::Anyone | Caller::Account(_) | Caller::Operator => max,
            Caller::Entity(_) | Caller::Itself => 4 * max,
        }
    }

    /// Runs a command or query on a loaded entity, with the scope of its transaction.
    pub(super) fn with_entity<T>(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
        now: Time,
        work: impl FnOnce(&dyn EntityActivation, &TransactionScope<'_>) -> T,
    ) -> T {
        let durability = self.durability(run.to);
        self.drop_overwritten_rows();
        let Self { entities, row_cache, overlay, flight, setup, .. } = self;
        let rows = &ShardReader { overlay, fetched, committed: CommittedSource::Ledger(ledger) };
        let durable = DurableRows { rows, entity: run.to };
        let through_cache = ReadThroughRows {
            cache: RefCell::new(row_cache),
            rows: &durable,
            place: run.place,
            entity: run.to,
            sequence: flight.proposed + 1,
        };
        let cached = entities.get(run.place, run.to).expect("it was brought in");
        let state: &dyn RowSource = match durability {
            Durability::Durable if fetched.is_empty() => &through_cache,
            // Fetched rows are as old as their fetch, so they stay out of the cache.
            Durability::Durable => &durable,
            Durability::Ephemeral => &cached.rows,
        };
        let scope = TransactionScope {
            key: &run.to.key,
            durability,
            caller: run.caller,
            now,
            shard: setup.shard.0,
            release: setup.release,
            settings: &setup.registry.settings,
            events: &setup.registry.events,
            state,
        };
        work(&*cached.live, &scope)
    }

    /// Loads an entity into memory, for a handler that may run.
    pub(super) fn make_resident(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
        is_query: bool,
    ) -> Result<(), ShardRequestError> {
        let address = run.to;
        if self.holds_back(address) {
            return Err(ShardRequestError::Detached);
        }
        let (tag, at) = (run.command, self.time());
        let watched = HandlerRun { entity: address, tag, is_query, at, is_detached: false };
        if self.monitor.as_ref().is_some_and(|it| it.is_disabled(&watched)) {
            return Err(ShardRequestError::Failure(ShardFailure::Quarantined));
        }
        if self.entities.contains(run.place, address) {
            return Ok(());
        }
        let mut head = None;
        if self.durability(address) == Durability::Durable {
            let key = storage::head(address);
            match self.reader(ledger, fetched).get(&key) {
                RowReadResult::Ready(bytes) => head = bytes,
                RowReadResult::Miss => {
                    return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec())));
                }
            }
        }
        // The entity's `Default` or an upgrade may run.
        let monitor = self.monitor.take();
        let activated = watched
            .watch(monitor.as_deref(), || self.activate(run.place, address, head.as_deref()));
        self.monitor = monitor;
        activated.map_err(ShardRequestError::Failure)
    }

    /// Decodes a head, and adds the entity to the cache.
    pub(super) fn activate(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
        head: Option<&[u8]>,
    ) -> Result<(), ShardFailure> {
        let mut live =
            (self.descriptor(address.kind).load)(head).or(Err(ShardFailure::Unreadable))?;
        if let Some(interceptor) = &self.setup.registry.interceptor {
            live = interceptor.wrap(address.kind, live);
        }
        self.entities.insert(place, address, live);
        if self.is_volatile(address) {
            self.volatile.live.insert(address.clone());
        } else if head.is_none() && self.durability(address) == Durability::Durable {
            self.entities.put_on_probation(place, self.now);
        }
        Ok(())
    }
}

/// Converts a request for rows from the entity's keys to the shard's.
pub(super) fn absolute(address: &EntityAddress, want: RowRequest) -> RowRequest {
    match want {
        RowRequest::Row(key) => RowRequest::Row(storage::entity_key(address, &key)),
        RowRequest::Rows(range) => {
            RowRequest::Rows(storage::join_range(&storage::entity_prefix(address), &range))
        }
    }
}

// Detached runs: slow handlers run on another thread, so that only their own entity waits for them.
//
// A run that becomes slow is aborted at its next yield point, and restarted detached. Earlier runs predict whether
// later ones are slow. A detached run takes the entity out of the executor, with a copy of its uncommitted rows.
// Nothing else changes that entity meanwhile, so the result is accepted like any other.

/// Interface to a stopwatch and to worker threads. Without it all work is charged the same, and runs within the steps.
pub trait Workers: Send {
    /// The time since some fixed moment.
    fn elapsed(&self) -> Duration;

    /// Starts a [run](DetachedRun::run) on another thread, which [returns it](Executor::finish) at its end.
    fn start(&self, detached: DetachedRun);

    /// Notes that a step begins to run handlers.
    fn begin_step(&mut self) {}

    /// The part of `took` that a handler of this step spent on the CPU, without preemption.
    fn own_time(&self, took: Duration) -> Duration {
        took
    }

    /// Notes the time that a handler has taken within a step. The port measures detached runs itself.
    fn charge(&mut self, to: &EntityAddress, caller: &Caller, took: Duration);

    /// Notes how long a request has waited for its turn.
    fn note_wait(&self, _waited: Duration) {}
}

/// A detached run of a handler, with all of its inputs except the committed rows.
pub struct DetachedRun {
    to: EntityAddress,
    caller: Caller,
    handler: HandlerId,
    body: Bytes,
    now: Time,
    effects: HandlerEffects,
    cached: CachedEntity,
    durability: Durability,
    overlay: UncommittedOverlay,
    fetched: FetchedRows,
    registry: Arc<Registry>,
    monitor: Option<Arc<dyn HandlerMonitor>>,
    shard: u32,
    release: Release,
}

/// A detached run that has ended, with a fault if the monitor has ended it.
pub struct FinishedRun(DetachedRun, HandlerResult, Option<HandlerFault>);

#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
struct HandlerId {
    kind: u16,
    tag: u16,
    is_query: bool,
}

/// The state of an executor's detached runs.
#[derive(Default)]
pub(super) struct DetachedRuns {
    workers: Option<Box<dyn Workers>>,
    /// The handlers whose last run was slow, for whatever entity.
    slow: BTreeSet<HandlerId>,
    /// The results that wait for the next attempt of their work.
    pub(super) results: BTreeMap<EntityAddress, (HandlerResult, HandlerEffects)>,
    /// The time that handlers have taken within this step.
    pub(super) spent: Duration,
}

/// The rows of a run on the shard's thread, which has a time slice.
struct TimeSlicedRows<'a>(&'a dyn RowSource, &'a dyn Fn() -> bool);

impl RowSource for TimeSlicedRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.0.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.0.scan(range)
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.0.prefetch(keys);
    }

    fn should_yield(&self) -> bool {
        self.1()
    }
}

impl HandlerId {
    fn of(self, entity: &EntityAddress, at: Time, is_detached: bool) -> HandlerRun<'_> {
        HandlerRun { entity, tag: self.tag, is_query: self.is_query, at, is_detached }
    }

    fn run(
        self,
        entity: &dyn EntityActivation,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        body: &[u8],
    ) -> HandlerResult {
        if self.is_query {
            entity.ask(scope, self.tag, body)
        } else {
            entity.run(scope, effects, self.tag, body)
        }
    }
}

impl DetachedRun {
    pub fn address(&self) -> &EntityAddress {
        &self.to
    }

    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Runs the handler, over the committed rows of the shard. Those may change meanwhile.
    pub fn run(mut self, committed: &dyn RowSource) -> FinishedRun {
        let committed = CommittedSource::Rows(committed);
        let rows = &ShardReader { overlay: &self.overlay, fetched: &self.fetched, committed };
        let scope = TransactionScope {
            key: &self.to.key,
            durability: self.durability,
            caller: &self.caller,
            now: self.now,
            shard: self.shard,
            release: self.release,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: match self.durability {
                Durability::Durable => &DurableRows { rows, entity: &self.to },
                Durability::Ephemeral => &self.cached.rows,
            },
        };
        let watched = self.handler.of(&self.to, self.now, true);
        let (ran, is_overdue) = watched.watch_handler(self.monitor.as_deref(), &scope, |scope| {
            self.handler.run(&*self.cached.live, scope, &mut self.effects, &self.body)
        });
        let fault = is_overdue.then(|| watched.fault(FaultCause::Timeout));
        if !matches!(ran, HandlerResult::Done { outcome: EncodedOutcome::Reply(_), .. }) {
            // Freed on this thread: there may be millions of rows, which would stall the shard's thread.
            self.effects.rows.clear();
        }
        FinishedRun(self, ran, fault)
    }
}

impl DetachedRuns {
    pub(super) fn begin_step(&mut self) {
        self.spent = Duration::ZERO;
        if let Some(workers) = &mut self.workers {
            workers.begin_step();
        }
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.workers.as_ref().map_or(Duration::ZERO, |it| it.elapsed())
    }

    pub(super) fn note_wait(&self, waited: Duration) {
        if let Some(workers) = &self.workers {
            workers.note_wait(waited);
        }
    }

    /// Records the duration of a run. After a slow one, the entity stays detached until the overhead of detaching adds
    /// up to that duration. So a wrong prediction at most doubles the time already lost.
    fn note(&mut self, handler: HandlerId, cached: &mut CachedEntity, took: Duration) {
        if took < HANDLER_SLOW {
            self.slow.remove(&handler);
            cached.detached_runs_left = cached.detached_runs_left.saturating_sub(1);
        } else {
            self.slow.insert(handler);
            let runs = took.as_micros() / DETACH_OVERHEAD.as_micros();
            cached.detached_runs_left =
                cached.detached_runs_left.max(runs.try_into().unwrap_or(u16::MAX));
        }
    }

    fn charge(&mut self, to: &EntityAddress, caller: &Caller, took: Duration) {
        if let Some(workers) = &mut self.workers {
            workers.charge(to, caller, took);
        }
    }
}

impl Executor {
    /// Measures handlers from now on, and detaches the slow ones.
    pub fn set_workers(&mut self, workers: Box<dyn Workers>) {
        self.detaching.workers = Some(workers);
    }

    /// Accepts the result of a detached run of this executor; `took` is its duration.
    pub fn finish(
        &mut self,
        FinishedRun(mut detached, mut ran, fault): FinishedRun,
        took: Duration,
    ) {
        if !self.is_serving() {
            return;
        }
        if let Some(fault) = fault {
            // Built-in handlers always terminate, but a client of a store can make one run for minutes.
            let is_request = !matches!(detached.caller, Caller::Entity(_) | Caller::Itself);
            if is_request && !APPLICATION_TAGS.contains(&detached.to.kind) {
                ran = HandlerResult::Panicked(fault.cause.to_string());
            } else {
                self.note_fault(&fault);
            }
        }
        if took >= HANDLER_SLOW || !matches!(ran, HandlerResult::Miss(_)) {
            self.detaching.note(detached.handler, &mut detached.cached, took);
        }
        self.entities.put(self.entities.place(&detached.to), detached.cached);
        self.detaching.results.insert(detached.to.clone(), (ran, detached.effects));
        self.queue.reattached(detached.to, self.flight.committed, took);
    }

    /// Runs a handler of a loaded entity. None if the run is detached; the next call returns its result.
    pub(super) fn run_handler(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
        now: Time,
        is_query: bool,
    ) -> Option<(HandlerResult, HandlerEffects)> {
        if let Some(result) = self.detaching.results.remove(run.to) {
            return Some(result);
        }
        let handler = HandlerId { kind: run.to.kind, tag: run.command, is_query };
        if !(self.is_slow(run, handler) && self.may_detach(run))
            && let Some(result) = self.run_in_place(ledger, run, handler, fetched, now)
        {
            return Some(result);
        }
        let detached = self.detach(run, handler, fetched, now);
        self.detaching.workers.as_ref().expect("or nothing is slow").start(detached);
        None
    }

    /// Runs a handler on the shard's thread. None if the run has yielded.
    fn run_in_place(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        handler: HandlerId,
        fetched: &FetchedRows,
        now: Time,
    ) -> Option<(HandlerResult, HandlerEffects)> {
        let (mut effects, has_yielded) = (self.no_effects(now), Cell::new(false));
        let may_yield = self.may_detach(run) && !probe::mutant!(YieldIgnored);
        let (began, workers) = (self.detaching.elapsed(), self.detaching.workers.take());
        // Reading the CPU time takes a system call, so it is read only for runs that are long enough to matter.
        let time_from = |least| {
            let workers = workers.as_ref()?;
            let took = workers.elapsed().saturating_sub(began);
            (took >= least).then(|| workers.own_time(took))
        };
        let should_yield = || {
            has_yielded
                .update(|it| it || may_yield && time_from(HANDLER_SLOW) >= Some(HANDLER_SLOW));
            has_yielded.get()
        };
        let monitor = self.monitor.take();
        let (ran, _) = self.with_entity(ledger, run, fetched, now, |entity, scope| {
            let scope =
                TransactionScope { state: &TimeSlicedRows(scope.state, &should_yield), ..*scope };
            handler.of(run.to, now, false).watch_handler(monitor.as_deref(), &scope, |scope| {
                handler.run(entity, scope, &mut effects, run.body)
            })
        });
        self.monitor = monitor;
        let took = time_from(Duration::ZERO).unwrap_or_default();
        self.detaching.workers = workers;
        self.detaching.spent += took;
        self.detaching.charge(run.to, run.caller, took);
        if took >= HANDLER_SLOW {
            let cached = self.entities.get(run.place, run.to).expect("its handler ran");
            self.detaching.note(handler, cached, took);
        }
        (!has_yielded.get()).then_some((ran, effects))
    }

    fn no_effects(&self, now: Time) -> HandlerEffects {
        HandlerEffects { chance: self.setup.chance ^ now.0, ..HandlerEffects::default() }
    }

    fn is_slow(&mut self, run: &CommandRun<'_>, handler: HandlerId) -> bool {
        if self.detaching.workers.is_none() || self.setup.shard == META {
            return false;
        }
        self.detaching.slow.contains(&handler)
            || self.entities.get(run.place, run.to).is_some_and(|it| it.detached_runs_left > 0)
            || probe::buggify!(HandlerSlow)
    }

    fn may_detach(&self, run: &CommandRun<'_>) -> bool {
        // Resealing writes the rows of entities without waiting for their turn.
        self.setup.shard != META
            && (self.resealing.is_done || !self.descriptor(run.to.kind).has_credentials())
            && !probe::mutant!(SlowHandlerHoldsShard)
    }

    fn detach(
        &mut self,
        run: &CommandRun<'_>,
        handler: HandlerId,
        fetched: &FetchedRows,
        now: Time,
    ) -> DetachedRun {
        let mut overlay = self.overlay.copy_of(&storage::entity_prefix(run.to));
        if probe::mutant!(DetachedMissesUncommitted) {
            overlay = UncommittedOverlay::default();
        }
        DetachedRun {
            to: run.to.clone(),
            caller: run.caller.clone(),
            handler,
            body: Bytes::copy_from_slice(run.body),
            now,
            effects: self.no_effects(now),
            cached: self.entities.take(run.place, run.to).expect("it was brought in"),
            durability: self.durability(run.to),
            overlay,
            fetched: fetched.clone(),
            registry: Arc::clone(&self.setup.registry),
            monitor: self.monitor.clone(),
            shard: self.setup.shard.0,
            release: self.setup.release,
        }
    }
}
