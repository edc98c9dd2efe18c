//! Quarantine: an entity whose handler cannot finish handles nothing until an operator releases it.
//!
//! Its due timers and its messages are parked. They stay stored as wake-ups, so they survive failovers, splits and
//! backups, but they leave the queue and the mailbox, so they block no other entity. Only a
//! sender's later messages to the same key are parked behind its earlier ones, whatever their kind: sagas rely on that
//! order. A release puts all parked work back into the mailbox, ordered by time.
//!
//! A partial quarantine parks only the messages of some senders, or the timers, and the entity serves all others. It is not
//! stored: the next activation, which may have a corrected program, tries that work again.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use entity::{Caller, EntityAddress, Time};

use super::messages::bytes_of;
use super::monitor::HandlerFault;
use super::run::CommandRun;
use super::shard::Executor;
use super::stored::{QuarantineRecord, QuarantineState, StoredWakeUp, encode};
use crate::limits::{FAULT_AGE_MAX, PANICS_MAX};
use crate::slots::META;
use crate::storage;

/// Most bytes of a reason that are kept.
const REASON_BYTES_MAX: usize = 1_000;

/// Most entities with a panic counter. A counter leaks only if the next attempt ends without a panic.
const COUNTED_MAX: usize = 10_000;

/// Most expired releases that one release removes.
const SWEPT_MAX: usize = 16;

/// The quarantines of a shard.
#[derive(Default)]
pub(super) struct ShardQuarantines {
    pub(super) entities: BTreeMap<EntityAddress, QuarantineRecord>,
    /// Partial quarantines. An entity with a full quarantine has none.
    partial: BTreeMap<EntityAddress, PartialQuarantine>,
    /// When entities were released. A node that was down may still report a fault from before.
    released: BTreeMap<EntityAddress, Time>,
    /// Released entities whose work stays parked until this record has committed. If that work ended the process
    /// earlier, the release would be retried at each next leader.
    releasing: BTreeMap<EntityAddress, u64>,
    /// Consecutive panics of the timer or message that has its entity's turn.
    pub(super) panics: BTreeMap<EntityAddress, u32>,
    /// Parked work, keyed by the receiver's entity key.
    parked: BTreeMap<Vec<u8>, ParkedWork>,
    parked_bytes: usize,
    pub(super) parked_timers: usize,
}

struct PartialQuarantine {
    since: Time,
    /// The reason of the first work that was parked.
    reason: String,
    /// Senders whose messages are parked. `None` means the entity's timers.
    senders: BTreeSet<Option<EntityAddress>>,
}

#[derive(Default)]
struct ParkedWork {
    rows: BTreeMap<Bytes, StoredWakeUp>,
    senders: BTreeSet<EntityAddress>,
    bytes: usize,
}

impl ShardQuarantines {
    pub(super) fn load(&mut self, row: QuarantineRecord) {
        if row.state == QuarantineState::Released {
            self.released.insert(row.entity, row.since);
        } else {
            self.entities.insert(row.entity.clone(), row);
        }
    }

    /// Drops the entities of other shards, after loading.
    pub(super) fn retain(&mut self, is_own: impl Fn(&EntityAddress) -> bool) {
        self.entities.retain(|it, _| is_own(it));
        self.released.retain(|it, _| is_own(it));
    }

    /// Whether the entity was released recently, so that work from its quarantine may remain.
    pub(super) fn was_released(&self, entity: &EntityAddress) -> bool {
        self.released.contains_key(entity)
    }

    pub(super) fn state(&self, entity: &EntityAddress) -> Option<QuarantineState> {
        self.entities.get(entity).map(|it| it.state)
    }

    /// When its whole or partial quarantine began.
    pub(super) fn since(&self, entity: &EntityAddress) -> Option<Time> {
        let whole = self.entities.get(entity).map(|it| it.since);
        whole.or_else(|| self.partial.get(entity).map(|it| it.since))
    }

    /// Each quarantined entity, since when, and why.
    pub(super) fn all(&self) -> impl Iterator<Item = (&EntityAddress, Time, &String)> {
        let whole = self.entities.iter().map(|(entity, it)| (entity, it.since, &it.reason));
        whole.chain(self.partial.iter().map(|(entity, it)| (entity, it.since, &it.reason)))
    }

    pub(super) fn count(&self) -> usize {
        self.entities.len() + self.partial.len()
    }

    /// Whether a timer, or a message of this sender, has to be parked.
    pub(super) fn holds(&self, to: &EntityAddress, from: Option<&EntityAddress>) -> bool {
        let is_behind = |from| self.parked.get(&to.key).is_some_and(|it| it.senders.contains(from));
        self.entities.contains_key(to)
            || self.releasing.contains_key(to)
            || self.partial.get(to).is_some_and(|it| it.senders.contains(&from.cloned()))
            || from.is_some_and(is_behind)
    }

    pub(super) fn park(&mut self, key: Bytes, row: StoredWakeUp) {
        let (parked, bytes) = (self.parked.entry(row.to.key.clone()).or_default(), bytes_of(&row));
        parked.bytes += bytes;
        self.parked_bytes += bytes;
        self.parked_timers += usize::from(row.from.is_none());
        parked.senders.extend(row.from.clone());
        parked.rows.insert(key, row);
    }

    /// The parked rows of the entities with a key.
    pub(super) fn parked(
        &self,
        key: &[u8],
    ) -> impl Iterator<Item = (&Bytes, &StoredWakeUp)> + use<'_> {
        self.parked.get(key).into_iter().flat_map(|it| &it.rows)
    }
}

impl Executor {
    /// Whether a further message to a key may be parked.
    pub(super) fn has_parking_room(&self, key: &[u8]) -> bool {
        let (all, knobs) = (&self.quarantines, &self.setup.knobs);
        all.parked_bytes < knobs.outbox_bytes_hard
            && all.parked.get(key).is_none_or(|it| it.bytes < knobs.outbox_bytes_soft)
    }

    /// Counts a panic of a timer or message. It is retried a few times, because each attempt sees another time and
    /// other random numbers.
    pub(super) fn note_panic(&mut self, run: &CommandRun<'_>, text: &str) {
        let panics = &mut self.quarantines.panics;
        if panics.len() > COUNTED_MAX {
            panics.clear();
        }
        let count = panics.entry(run.to.clone()).or_default();
        *count += 1;
        if *count < probe::knob!(PanicsMax, PANICS_MAX) {
            return;
        }
        let cause = format!("panicked: {text}");
        // A message may carry a client's bad input, which must not quarantine the entity for all other callers.
        if *run.caller == Caller::Itself {
            self.quarantine_for(run, &cause);
        } else {
            self.quarantine_partly(run, &cause);
        }
    }

    /// Quarantines an entity that has failed to run a timer or message.
    pub(super) fn quarantine_for(&mut self, run: &CommandRun<'_>, cause: &str) {
        let command = self.command_name(run);
        let reason = format!("{command} {cause}");
        self.quarantine(run.to, Some(command), reason, QuarantineState::AnswersQueries);
    }

    /// Parks the messages of this run's sender from now on, or the timers if it is a timer.
    pub(super) fn quarantine_partly(&mut self, run: &CommandRun<'_>, cause: &str) {
        let sender = if let Caller::Entity(it) = run.caller { Some(it.clone()) } else { None };
        self.quarantines.panics.remove(run.to);
        if let Some(partial) = self.quarantines.partial.get_mut(run.to) {
            partial.senders.insert(sender);
            return;
        }
        let command = self.command_name(run);
        let work = if sender.is_some() { "the messages of its sender" } else { "timers" };
        let reason = format!("only {work} wait: {command} {cause}");
        let (reason, since) = (self.log_quarantine(run.to, Some(command), reason), self.time());
        let partial = PartialQuarantine { since, reason, senders: [sender].into() };
        self.quarantines.partial.insert(run.to.clone(), partial);
    }

    fn command_name(&self, run: &CommandRun<'_>) -> &'static str {
        let command = self.descriptor(run.to.kind).wrapped(run.command, run.body);
        command.map_or("an unknown command", |it| it.0.name)
    }

    /// Logs a quarantine, and returns the truncated reason.
    fn log_quarantine(
        &self,
        entity: &EntityAddress,
        command: Option<&str>,
        mut reason: String,
    ) -> String {
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        let (descriptor, shard) = (self.descriptor(entity.kind), self.setup.shard.0);
        let (kind, key) = (descriptor.name, (descriptor.show_key)(&entity.key));
        tracing::error!(shard, kind, key, command, reason, "entity quarantined");
        reason
    }

    /// Quarantines the entity of a handler that has not returned, unless it has been released since.
    pub(super) fn note_fault(&mut self, fault: &HandlerFault) {
        let HandlerFault { entity, at, cause, .. } = fault;
        let is_outdated = self.time().since(*at) > FAULT_AGE_MAX
            || self.quarantines.released.get(entity).is_some_and(|it| at < it);
        if let Some((_, _, command)) = fault.names(&self.setup.registry)
            && self.may_quarantine(entity)
            && !is_outdated
        {
            let reason = format!("{command} {cause}");
            self.quarantine(entity, Some(command), reason, QuarantineState::Crashed);
        }
    }

    /// Whether this shard may quarantine the entity. The meta entity is exempt, because nothing could be released
    /// without it.
    fn may_quarantine(&self, entity: &EntityAddress) -> bool {
        let own = self.setup.shard;
        own != META && self.setup.directory.shard_for(entity) == Some(own)
    }

    /// Quarantines an entity in the open record. An existing quarantine that is at least as strict is unchanged.
    pub(super) fn quarantine(
        &mut self,
        entity: &EntityAddress,
        command: Option<&str>,
        reason: String,
        state: QuarantineState,
    ) {
        if self.quarantines.state(entity) >= Some(state) {
            return;
        }
        probe::sometimes!(Quarantined);
        let reason = self.log_quarantine(entity, command, reason);
        let row = QuarantineRecord { entity: entity.clone(), since: self.time(), reason, state };
        self.batch.write(storage::quarantine(entity), Some(encode(&row, self.setup.release)));
        self.batch.commands += 1;
        self.quarantines.panics.remove(entity);
        self.quarantines.partial.remove(entity);
        self.quarantines.released.remove(entity);
        self.quarantines.entities.insert(entity.clone(), row);
    }

    /// Ends a quarantine in the open record. Returns whether there was one.
    pub(super) fn release(&mut self, entity: &EntityAddress) -> bool {
        if self.quarantines.partial.remove(entity).is_none() {
            let Some(row) = self.quarantines.entities.remove(entity) else { return false };
            self.store_release(row);
        }
        self.quarantines.releasing.insert(entity.clone(), self.flight.proposed + 1);
        true
    }

    fn store_release(&mut self, row: QuarantineRecord) {
        let (since, release) = (self.next_time(Time::default()), self.setup.release);
        let released = &mut self.quarantines.released;
        let expired = released.extract_if(.., |_, at| since.since(*at) > FAULT_AGE_MAX);
        for (entity, _) in expired.take(SWEPT_MAX) {
            self.batch.write(storage::quarantine(&entity), None);
        }
        released.insert(row.entity.clone(), since);
        let row = QuarantineRecord { since, state: QuarantineState::Released, ..row };
        // The previous release would misread this row as an active quarantine.
        let stored = release.is_finalized().then(|| encode(&row, release));
        self.batch.write(storage::quarantine(&row.entity), stored);
    }

    /// Resumes the work of the entities whose release has committed.
    pub(super) fn resume_released(&mut self) {
        let (releasing, committed) = (&mut self.quarantines.releasing, self.flight.committed);
        let released: Vec<_> = releasing.extract_if(.., |_, it| *it <= committed).collect();
        for (entity, _) in released {
            self.unpark(&entity.key);
        }
    }

    /// Moves all parked work of a key into its mailbox. Work that still has to wait is parked again at its turn.
    pub(super) fn unpark(&mut self, key: &[u8]) {
        let Some(ParkedWork { rows, bytes, .. }) = self.quarantines.parked.remove(key) else {
            return;
        };
        self.quarantines.parked_bytes -= bytes;
        self.quarantines.parked_timers -= rows.values().filter(|it| it.from.is_none()).count();
        self.refill_mailbox(key, rows);
    }
}
