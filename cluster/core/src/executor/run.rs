//! One run of a handler, from a command to its result.

use bytes::Bytes;
use entity::registry::{ChangedState, EntityActivation, HandlerResult, Outcome};
use entity::transaction::{Effects, Read, RowRequest, RowSource, TransactionScope};
use entity::{Address, Caller, Durability, Time};

use super::entities::EntityHash;
use super::monitor::HandlerRun;
use super::operate::ShardRequestError;
use super::shard::Executor;
use super::view::{CommittedSource, DurableRows, FetchedRows, ShardReader};
use crate::ledger::Ledger;
use crate::request::Failure;
use crate::storage;

/// A command to run, whether it came from a request, a message or a timer.
pub(super) struct CommandRun<'a> {
    pub(super) to: &'a Address,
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
    /// The handler replied. The caller either accepts all of its effects or drops them all.
    Replied { reply: Bytes, time: Time, effects: Effects, changed: Option<ChangedState> },
    /// Its handler refused.
    Refused { refusal: Bytes, time: Time },
    /// Its handler panicked with this text.
    Panicked(String),
    /// It failed without a reply or refusal from the handler.
    Failed(Failure),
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
            return CommandResult::Failed(Failure::Quarantined);
        }
        // Its caller knows that the cluster is finalized. Later commands must not drop what it stores in a new layout.
        let release = self.setup.release;
        if self.setup.registry.is_unsupported(release, command.to.kind, command.command, false) {
            self.setup.release = release.finalized();
        }
        match self.bring_in(ledger, command, fetched, false) {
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
            HandlerResult::Done { outcome: Outcome::Reply(reply), changed } => {
                self.quarantines.panics.remove(command.to);
                // A wake-up that sets one successor does not raise the count.
                let own = usize::from(matches!(command.caller, Caller::Itself));
                let added = effects.wake_ups.len().saturating_sub(own);
                let due = self.due.len() - self.mailboxes.count() + self.quarantines.parked_timers;
                let wake_ups = self.wake_ups.len() + due + added;
                if wake_ups > self.wake_ups_max(command.caller) && added > 0 {
                    return CommandResult::Failed(Failure::Overloaded);
                }
                CommandResult::Replied { reply, time, effects, changed }
            }
            HandlerResult::Done { outcome: Outcome::Refusal(refusal), .. } => {
                self.quarantines.panics.remove(command.to);
                if probe::mutant!(RefusalKept) {
                    self.accept(command, effects, None, time);
                }
                CommandResult::Refused { refusal, time }
            }
            HandlerResult::Miss(want) => CommandResult::Miss(absolute(command.to, want)),
            HandlerResult::Limit(limit) => CommandResult::Failed(Failure::Limit(limit)),
            HandlerResult::Malformed => CommandResult::Failed(Failure::Malformed),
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
        let Self { entities, overlay, setup, .. } = self;
        let rows = &ShardReader { overlay, fetched, committed: CommittedSource::Ledger(ledger) };
        let durable = DurableRows { rows, entity: run.to };
        let resident = entities.get(run.place, run.to).expect("it was brought in");
        let state: &dyn RowSource = match durability {
            Durability::Durable => &durable,
            Durability::Ephemeral => &resident.rows,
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
        work(&*resident.live, &scope)
    }

    /// Loads an entity into memory, for a handler that may run.
    pub(super) fn bring_in(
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
            return Err(ShardRequestError::Failure(Failure::Quarantined));
        }
        if self.entities.contains(run.place, address) {
            return Ok(());
        }
        let mut head = None;
        if self.durability(address) == Durability::Durable {
            let key = storage::head(address);
            match self.reader(ledger, fetched).get(&key) {
                Read::Ready(bytes) => head = bytes,
                Read::Miss => return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec()))),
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
        address: &Address,
        head: Option<&[u8]>,
    ) -> Result<(), Failure> {
        let mut live = (self.family(address.kind).load)(head).or(Err(Failure::Unreadable))?;
        if let Some(interceptor) = &self.setup.registry.interceptor {
            live = interceptor.wrap(address.kind, live);
        }
        self.entities.insert(place, address, live);
        if self.is_volatile(address) {
            self.volatile.live.insert(address.clone());
        }
        Ok(())
    }
}

/// Converts a request for rows from the entity's keys to the shard's.
pub(super) fn absolute(address: &Address, want: RowRequest) -> RowRequest {
    let prefix = storage::entity_prefix(address);
    match want {
        RowRequest::Row(key) => RowRequest::Row(storage::join(&prefix, &key).to_vec()),
        RowRequest::Rows(range) => RowRequest::Rows(storage::join_range(&prefix, &range)),
    }
}
