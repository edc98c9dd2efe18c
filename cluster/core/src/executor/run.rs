//! One run of a handler, from a command to its result.

use bytes::Bytes;
use entity::registry::{Changed, Live, Outcome, Ran};
use entity::transaction::{Effects, Read, Scope, State, Want};
use entity::{Address, Caller, Durability, Time};

use super::entities::Place;
use super::monitor::HandlerRun;
use super::operate::Missing;
use super::shard::Executor;
use super::view::{Committed, DurableRows, FetchedRows, Reader};
use crate::ledger::Ledger;
use crate::request::Failure;
use crate::storage;

/// A command to run, whether it came from a request, a message or a timer.
pub(super) struct Run<'a> {
    pub(super) to: &'a Address,
    pub(super) place: Place,
    pub(super) caller: &'a Caller,
    pub(super) command: u16,
    pub(super) body: &'a [u8],
    /// The handler's time must be later than this.
    pub(super) after: Time,
}

/// The result of executing a command.
#[expect(clippy::large_enum_variant, reason = "nearly every command replies")]
pub(super) enum Executed {
    /// The handler replied. The caller either accepts all of its effects or drops them all.
    Replied { reply: Bytes, time: Time, effects: Effects, changed: Option<Changed> },
    /// Its handler refused.
    Refused { refusal: Bytes, time: Time },
    /// Its handler panicked with this text.
    Panicked(String),
    /// It failed without a reply or refusal from the handler.
    Failed(Failure),
    /// It needs rows that are not in memory.
    Miss(Want),
    /// It runs detached, or waits for a journal.
    Detached,
}

impl Executor {
    /// Runs a command, without applying its effects.
    pub(super) fn execute(
        &mut self,
        ledger: &dyn Ledger,
        command: &Run<'_>,
        fetched: &FetchedRows,
    ) -> Executed {
        if self.quarantines.entities.contains_key(command.to) {
            return Executed::Failed(Failure::Quarantined);
        }
        // Its caller knows that the cluster is finalized. Later commands must not drop what it stores in a new layout.
        let release = self.setup.release;
        if self.setup.registry.is_unsupported(release, command.to.kind, command.command, false) {
            self.setup.release = release.finalized();
        }
        match self.bring_in(ledger, command, fetched, false) {
            Ok(()) => {}
            Err(Missing::Row(want)) => return Executed::Miss(want),
            Err(Missing::Detached) => return Executed::Detached,
            Err(Missing::Failure(failure)) => return Executed::Failed(failure),
        }
        let time = self.next_time(command.after);
        let result = self.run_handler(ledger, command, fetched, time, false);
        let Some((handled, effects)) = result.and_then(|it| self.stage(command.to, it)) else {
            return Executed::Detached;
        };
        match handled {
            Ran::Done { outcome: Outcome::Reply(reply), changed } => {
                self.quarantines.panics.remove(command.to);
                // A wake-up that sets one successor does not raise the count.
                let own = usize::from(matches!(command.caller, Caller::Itself));
                let added = effects.wake_ups.len().saturating_sub(own);
                let due = self.due.len() - self.mailboxes.count() + self.quarantines.parked_timers;
                let wake_ups = self.wake_ups.len() + due + added;
                if wake_ups > self.wake_ups_max(command.caller) && added > 0 {
                    return Executed::Failed(Failure::Overloaded);
                }
                Executed::Replied { reply, time, effects, changed }
            }
            Ran::Done { outcome: Outcome::Refusal(refusal), .. } => {
                self.quarantines.panics.remove(command.to);
                if probe::mutant!(RefusalKept) {
                    self.accept(command, effects, None, time);
                }
                Executed::Refused { refusal, time }
            }
            Ran::Miss(want) => Executed::Miss(absolute(command.to, want)),
            Ran::Limit(limit) => Executed::Failed(Failure::Limit(limit)),
            Ran::Malformed => Executed::Failed(Failure::Malformed),
            Ran::Panicked(text) => Executed::Panicked(text),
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
        run: &Run<'_>,
        fetched: &FetchedRows,
        now: Time,
        work: impl FnOnce(&dyn Live, &Scope<'_>) -> T,
    ) -> T {
        let durability = self.durability(run.to);
        let Self { entities, overlay, setup, .. } = self;
        let rows = &Reader { overlay, fetched, committed: Committed::Ledger(ledger) };
        let durable = DurableRows { rows, entity: run.to };
        let resident = entities.get(run.place, run.to).expect("it was brought in");
        let state: &dyn State = match durability {
            Durability::Durable => &durable,
            Durability::Ephemeral => &resident.rows,
        };
        let scope = Scope {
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
        run: &Run<'_>,
        fetched: &FetchedRows,
        is_query: bool,
    ) -> Result<(), Missing> {
        let address = run.to;
        if self.holds_back(address) {
            return Err(Missing::Detached);
        }
        let (tag, at) = (run.command, self.time());
        let watched = HandlerRun { entity: address, tag, is_query, at, is_detached: false };
        if self.monitor.as_ref().is_some_and(|it| it.is_disabled(&watched)) {
            return Err(Missing::Failure(Failure::Quarantined));
        }
        if self.entities.contains(run.place, address) {
            return Ok(());
        }
        let mut head = None;
        if self.durability(address) == Durability::Durable {
            let key = storage::head(address);
            match self.reader(ledger, fetched).get(&key) {
                Read::Ready(bytes) => head = bytes,
                Read::Miss => return Err(Missing::Row(Want::Row(key.to_vec()))),
            }
        }
        // The entity's `Default` or an upgrade may run.
        let monitor = self.monitor.take();
        let activated = watched
            .watch(monitor.as_deref(), || self.activate(run.place, address, head.as_deref()));
        self.monitor = monitor;
        activated.map_err(Missing::Failure)
    }

    /// Decodes a head, and adds the entity to the cache.
    pub(super) fn activate(
        &mut self,
        place: Place,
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
pub(super) fn absolute(address: &Address, want: Want) -> Want {
    let prefix = storage::entity_prefix(address);
    match want {
        Want::Row(key) => Want::Row(storage::join(&prefix, &key).to_vec()),
        Want::Rows(range) => Want::Rows(storage::join_range(&prefix, &range)),
    }
}
