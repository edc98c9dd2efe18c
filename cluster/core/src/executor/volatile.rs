//! Volatile entities across the planned end of an activation.
//!
//! They are suspended: their work waits, and each is saved in a [journal](super::journals). The next activation that
//! owns an entity's slot restores it, and voids the journal before serving it. So a later crash never brings old values
//! back.

use std::collections::BTreeSet;
use std::mem::{replace, take};
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::EntityRowType;
use entity::{EntityAddress, Time};

use super::entities::EphemeralRows;
use super::idempotency::ReplyLocation;
use super::interface::CommandAdmission;
use super::journals::{JournalRowIter, JournalStage};
use super::shard::Executor;
use crate::journal::{JournalState, unpack};
use crate::limits::{JOURNAL_STEP_PARTS, SUSPENSION_TTL};
use crate::reply;

/// The key of the head among the saved rows.
const HEAD: [u8; 1] = [EntityRowType::Head as u8];

/// The volatile entities of a shard.
#[derive(Default)]
pub(super) struct VolatileEntities {
    /// The volatile entities that are in memory.
    pub(super) live: BTreeSet<EntityAddress>,
    pub(super) is_suspended: bool,
    /// See [`Executor::saving_steps`].
    pub(super) steps: u64,
    /// When a suspension was last requested.
    asked_at: Option<Time>,
}

impl Executor {
    /// Suspends the volatile entities for [`SUSPENSION_TTL`]. Returns whether the activation may end: all are saved, or
    /// none can be.
    pub fn suspend(&mut self) -> bool {
        self.volatile.asked_at = Some(self.now);
        self.update_suspension();
        let mut saved =
            self.journals.open.values().filter(|it| matches!(it.stage, JournalStage::Restoring(_)));
        self.has_saved_all() && saved.all(|it| it.written_by <= self.flight.committed)
    }

    /// Counts the steps that the journals of suspended entities have taken. It rises while saving makes progress.
    pub fn saving_steps(&self) -> u64 {
        self.volatile.steps
    }

    /// Whether nothing is left to save after the open record.
    pub(super) fn has_saved_all(&self) -> bool {
        let is_saving =
            self.journals.open.values().any(|it| matches!(it.stage, JournalStage::Saving(_)));
        !self.can_save() || self.volatile.live.is_empty() && !is_saving
    }

    fn can_save(&self) -> bool {
        self.admission != CommandAdmission::Freeing
    }

    pub(super) fn is_suspended(&self, address: &EntityAddress) -> bool {
        self.volatile.is_suspended && self.is_volatile(address)
    }

    pub(super) fn is_volatile(&self, address: &EntityAddress) -> bool {
        self.setup.registry.kind(address.kind).is_some_and(|it| (it.is_volatile)(&address.key))
    }

    pub(super) fn suspended_until(&self) -> Option<Time> {
        self.volatile.asked_at.map(|it| it + SUSPENSION_TTL)
    }

    pub(super) fn update_suspension(&mut self) {
        // A clock that was set back does not prolong it.
        let asked_at = self.volatile.asked_at.map(|it| it.min(self.now));
        self.volatile.asked_at = asked_at.filter(|it| self.now < *it + SUSPENSION_TTL);
        let is_wanted = self.volatile.asked_at.is_some()
            || self.splits.is_closing
            || self.journals.is_winding_down;
        let is_suspended = is_wanted && self.can_save();
        if replace(&mut self.volatile.is_suspended, is_suspended) && !is_suspended {
            for address in take(&mut self.journals.held) {
                self.queue.reattached(address, self.flight.committed, Duration::ZERO);
            }
        }
    }

    /// An entity that is to be saved, and is not within a turn.
    pub(super) fn next_to_save(&self) -> Option<&EntityAddress> {
        let is_idle = |it: &&EntityAddress| {
            !self.journals.open.contains_key(it)
                && (!self.queue.is_blocked(it) || self.journals.held.contains(it))
        };
        self.volatile.is_suspended.then(|| self.volatile.live.iter().find(is_idle))?
    }

    pub(super) fn begin_saving(&mut self) {
        while self.has_room()
            && let Some(address) = self.next_to_save().cloned()
        {
            self.volatile.live.remove(&address);
            let cached = self.entities.take(self.entities.place(&address), &address);
            let mut cached = cached.expect("it is never evicted");
            cached.rows.write(&HEAD, Some(cached.live.head(self.setup.release)));
            let rows: JournalRowIter = Box::new(cached.rows.into_writes());
            self.enter(&address, JournalStage::Saving(rows.peekable()), Some(JournalState::Void));
        }
    }

    /// Stores the replies of volatile entities, because a repeat must not change their saved state again. Returns whether
    /// all are stored.
    pub(super) fn save_replies(&mut self) -> bool {
        if probe::mutant!(VolatileRepliesUnsaved) {
            return true;
        }
        for mut reply in self.replies.unsaved() {
            if !self.has_room() {
                return false;
            }
            reply.at = self.next_time(Time::default());
            reply.outcome = reply::seal(self.sealer(), reply.outcome);
            let row = self.batch.reply(&reply);
            self.replies.keep(reply, ReplyLocation::Row(row));
            self.batch.commands += 1;
        }
        true
    }

    /// Adds saved parts to `rows`. After the last part it loads the entity into memory.
    pub(super) fn restore_parts(
        &mut self,
        of: &EntityAddress,
        rows: &mut EphemeralRows,
        parts: &[(Bytes, Bytes)],
    ) {
        for write in parts.iter().flat_map(|it| unpack(&[], &it.1).expect("written by `pack`")) {
            rows.write(&write.key, write.value);
        }
        if parts.len() == JOURNAL_STEP_PARTS {
            return;
        }
        let (head, place) = (rows.remove(&HEAD), self.entities.place(of));
        if self.is_volatile(of) && self.activate(place, of, head.as_deref()).is_ok() {
            std::mem::swap(rows, &mut self.entities.get(place, of).expect("just activated").rows);
        } else {
            tracing::warn!(
                entity = self.show(of),
                "a volatile entity starts empty, because this program cannot read its saved state"
            );
        }
        self.enter(of, JournalStage::Removing, Some(JournalState::Void));
    }
}
