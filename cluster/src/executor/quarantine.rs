//! Quarantine: an entity whose handler cannot finish handles nothing until an operator releases it.
//!
//! Its due timers and its messages are parked. They stay stored as wake-ups, so failovers, splits and backups keep them,
//! but they leave the queue and the [mailbox](super::mailboxes), so they hold up no other entity. Only a sender's later
//! messages to the same key are parked behind its earlier ones, whatever their kind: sagas rely on that order. A release
//! puts all of it back into the mailbox, ordered by time.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use entity::{Address, Release, Time};

use super::mailboxes::bytes_of;
use super::monitor::HandlerFault;
use super::shard::Executor;
use super::stored::{QuarantineState, Quarantined, WakeUp, encode};
use crate::limits::{FAULT_AGE_MAX, PANICS_MAX};
use crate::slots::META;
use crate::storage;

/// The first release that stores when an entity was released.
const RELEASES_STORED_SINCE: Release = Release(5);

/// Most bytes of a reason that are kept.
const REASON_BYTES_MAX: usize = 1_000;

/// Most entities whose panics are counted. A count is left over only if the next attempt ends in another way.
const COUNTED_MAX: usize = 10_000;

/// Most expired releases that one release removes.
const SWEPT_MAX: usize = 16;

/// The quarantines of a shard.
#[derive(Default)]
pub(super) struct Quarantines {
    pub(super) entities: BTreeMap<Address, Quarantined>,
    /// When entities were released. A node that was down may still report a fault from before.
    released: BTreeMap<Address, Time>,
    /// Released entities whose work stays parked until this record has committed. If that work ended the process
    /// earlier, the release would be retried at each next leader.
    releasing: BTreeMap<Address, u64>,
    /// Consecutive panics of the timer or message that has its entity's turn.
    pub(super) panics: BTreeMap<Address, u32>,
    /// By the key of the receivers.
    parked: BTreeMap<Vec<u8>, Parked>,
    parked_bytes: usize,
    pub(super) parked_timers: usize,
}

#[derive(Default)]
struct Parked {
    rows: BTreeMap<Bytes, WakeUp>,
    senders: BTreeSet<Address>,
    bytes: usize,
}

impl Quarantines {
    pub(super) fn load(&mut self, row: Quarantined) {
        if row.state == QuarantineState::Released {
            self.released.insert(row.entity, row.since);
        } else {
            self.entities.insert(row.entity.clone(), row);
        }
    }

    /// After loading: forgets the entities of other shards.
    pub(super) fn retain(&mut self, is_own: impl Fn(&Address) -> bool) {
        self.entities.retain(|it, _| is_own(it));
        self.released.retain(|it, _| is_own(it));
    }

    /// Whether the entity has been released lately, so that work from its quarantine may be left.
    pub(super) fn was_released(&self, entity: &Address) -> bool {
        self.released.contains_key(entity)
    }

    pub(super) fn refuses_queries(&self, entity: &Address) -> bool {
        self.entities.get(entity).is_some_and(|it| it.state == QuarantineState::Closed)
    }

    /// Whether a timer, or a message of this sender, has to be parked.
    pub(super) fn holds(&self, to: &Address, from: Option<&Address>) -> bool {
        let is_behind = |from| self.parked.get(&to.key).is_some_and(|it| it.senders.contains(from));
        (self.entities.contains_key(to)
            || self.releasing.contains_key(to)
            || from.is_some_and(is_behind))
            && !probe::mutant!(QuarantineDropsWork)
    }

    pub(super) fn park(&mut self, key: Bytes, row: WakeUp) {
        let (parked, bytes) = (self.parked.entry(row.to.key.clone()).or_default(), bytes_of(&row));
        parked.bytes += bytes;
        self.parked_bytes += bytes;
        self.parked_timers += usize::from(row.from.is_none());
        parked.senders.extend(row.from.clone());
        parked.rows.insert(key, row);
    }

    /// The parked rows of the entities with a key.
    pub(super) fn parked(&self, key: &[u8]) -> impl Iterator<Item = (&Bytes, &WakeUp)> + use<'_> {
        self.parked.get(key).into_iter().flat_map(|it| &it.rows)
    }
}

impl Executor {
    /// Whether a further message to a key may be parked.
    pub(super) fn has_parking_room(&self, key: &[u8]) -> bool {
        let (all, knobs) = (&self.quarantines, &self.setup.knobs);
        self.has_mailboxes()
            && all.parked_bytes < knobs.outbox_bytes_hard
            && all.parked.get(key).is_none_or(|it| it.bytes < knobs.outbox_bytes_soft)
    }

    /// A timer or message has panicked. The next attempt sees another time and other random numbers, so there are a few.
    pub(super) fn note_panic(&mut self, entity: &Address, tag: u16, text: &str) {
        let panics = &mut self.quarantines.panics;
        if panics.len() > COUNTED_MAX {
            panics.clear();
        }
        let count = panics.entry(entity.clone()).or_default();
        *count += 1;
        if *count >= probe::knob!(PanicsMax, PANICS_MAX) {
            let command = self.family(entity.kind).command(tag).expect("its handler ran").name;
            let reason = format!("{command} panicked: {text}");
            self.quarantine(entity, Some(command), reason, QuarantineState::AnswersQueries);
        }
    }

    /// Quarantines the entity of a handler that has not returned, unless it has been released since.
    pub(super) fn note_fault(&mut self, fault: &HandlerFault) {
        let HandlerFault { entity, is_query, at, cause, .. } = fault;
        let is_outdated = self.time().since(*at) > FAULT_AGE_MAX
            || self.quarantines.released.get(entity).is_some_and(|it| at < it);
        if let Some((_, _, command)) = fault.names(&self.setup.registry)
            && self.may_quarantine(entity)
            && !is_outdated
        {
            let state =
                if *is_query { QuarantineState::Closed } else { QuarantineState::AnswersQueries };
            self.quarantine(entity, Some(command), format!("{command} {cause}"), state);
        }
    }

    /// Whether the entity is one of this shard. Without the meta entity nothing could be released.
    pub(super) fn may_quarantine(&self, entity: &Address) -> bool {
        let own = self.setup.shard;
        own != META && self.setup.directory.shard_for(entity) == Some(own)
    }

    /// Quarantines an entity in the open record. A quarantine that is as strict stays as it is.
    pub(super) fn quarantine(
        &mut self,
        entity: &Address,
        command: Option<&str>,
        mut reason: String,
        state: QuarantineState,
    ) {
        let before = self.quarantines.entities.get(entity).map(|it| it.state);
        if before == Some(state) || before == Some(QuarantineState::Closed) {
            return;
        }
        probe::sometimes!(Quarantined);
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        let (family, shard) = (self.family(entity.kind), self.setup.shard.0);
        let (kind, key) = (family.name, (family.show_key)(&entity.key));
        tracing::error!(shard, kind, key, command, reason, "entity quarantined");
        let row = Quarantined { entity: entity.clone(), since: self.time(), reason, state };
        self.batch.write(storage::quarantine(entity), Some(encode(&row, self.setup.release)));
        self.batch.commands += 1;
        self.quarantines.panics.remove(entity);
        self.quarantines.released.remove(entity);
        self.quarantines.entities.insert(entity.clone(), row);
    }

    /// Ends a quarantine in the open record. Returns whether there was one.
    pub(super) fn release(&mut self, entity: &Address) -> bool {
        let Some(row) = self.quarantines.entities.remove(entity) else { return false };
        let (since, release) = (self.next_time(Time::default()), self.setup.release);
        let released = &mut self.quarantines.released;
        let expired = released.extract_if(.., |_, at| since.since(*at) > FAULT_AGE_MAX);
        for (entity, _) in expired.take(SWEPT_MAX) {
            self.batch.write(storage::quarantine(&entity), None);
        }
        released.insert(entity.clone(), since);
        let row = Quarantined { since, state: QuarantineState::Released, ..row };
        let row = (release >= RELEASES_STORED_SINCE).then(|| encode(&row, release));
        self.batch.write(storage::quarantine(entity), row);
        self.quarantines.releasing.insert(entity.clone(), self.flight.proposed + 1);
        true
    }

    /// Resumes the work of the entities whose release has committed.
    pub(super) fn resume_released(&mut self) {
        let (releasing, committed) = (&mut self.quarantines.releasing, self.flight.committed);
        let released: Vec<_> = releasing.extract_if(.., |_, it| *it <= committed).collect();
        for (entity, _) in released {
            self.unpark(&entity.key);
        }
    }

    /// Puts all that is parked for a key into its mailbox. What still has to wait is parked again at its turn.
    pub(super) fn unpark(&mut self, key: &[u8]) {
        let Some(Parked { rows, bytes, .. }) = self.quarantines.parked.remove(key) else { return };
        self.quarantines.parked_bytes -= bytes;
        self.quarantines.parked_timers -= rows.values().filter(|it| it.from.is_none()).count();
        self.refill_mailbox(key, rows);
    }
}
