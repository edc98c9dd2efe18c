//! Writes that span records, through a [journal](crate::journal).
//!
//! 1. The rows that a command has written to tables are stored as parts. The command waits, as for a detached run.
//! 2. One record has all its other effects and its reply, and marks the journal as committed.
//! 3. The parts are read back and applied, by this activation or a later one. Then the entity is served again.
//!
//! Each step waits for the commit of the previous one, so the commands of other entities are interleaved. Only the
//! saving of a volatile entity is pipelined.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::mem::take;
use std::time::Duration;

use bytes::Bytes;
use entity::limits::INLINE_EFFECTS_BYTES_MAX;
use entity::registry::{EncodedOutcome, HandlerResult};
use entity::transaction::{
    EntityRowType, HandlerEffects, Range, RowRequest, ScanOrder, TransactionLimit,
};
use entity::{Durability, EntityAddress, Time};

use super::entities::EphemeralRows;
use super::interface::CommandAdmission;
use super::shard::Executor;
use super::stored::encode;
use crate::journal::{JournalHeader, JournalState, pack, unpack};
use crate::ledger::{FetchResult, Ledger};
use crate::limits::{JOURNAL_ABOVE_PARTS, JOURNAL_STEP_PARTS};
use crate::storage;

/// Rows that one step removes from a void journal, or merges into an ephemeral entity.
const STEP_ROWS: usize = 1_024;

/// Poll interval while the engine reports back-pressure.
const PRESSURE_PAUSE: Duration = Duration::from_millis(10);

/// The journals of a shard.
#[derive(Default)]
pub(super) struct ShardJournals {
    pub(super) open: BTreeMap<EntityAddress, OpenJournal>,
    /// Entities whose next work is blocked until a journal or a suspension ends.
    pub(super) held: BTreeSet<EntityAddress>,
    /// See [`Executor::wind_down`].
    pub(super) is_winding_down: bool,
}

pub(super) struct OpenJournal {
    pub(super) stage: JournalStage,
    /// Whether its command is a request that frees no space. Messages and wake-ups are never refused.
    pub(super) is_refusable: bool,
    /// Number of the next part.
    next: u64,
    /// Sequence number of the last record that has written to it.
    pub(super) written_by: u64,
    /// Ticket of the read under way.
    fetch: Option<u64>,
    fetched: Option<Vec<(Bytes, Bytes)>>,
}

pub(super) type JournalRowIter = Box<dyn Iterator<Item = (Vec<u8>, Option<Bytes>)> + Send>;

pub(super) enum JournalStage {
    /// The rows of a command are being written as parts.
    Staging(Peekable<JournalRowIter>),
    /// All parts are written, and the command gets another turn to commit.
    Staged,
    /// The disk filled up during staging, and the command gets another turn to be refused.
    Refused,
    Applying,
    /// The rows of a volatile entity are being saved.
    Saving(Peekable<JournalRowIter>),
    /// Saved rows are being read back, unless volatile entities are suspended.
    Restoring(EphemeralRows),
    /// The parts are void, and are being removed.
    Removing,
    /// The rows of a command go into an ephemeral entity. Nothing is stored.
    Merging(Peekable<JournalRowIter>),
    /// The entity is served again once the last record has committed.
    Ending,
}

impl OpenJournal {
    pub(super) fn new(stage: JournalStage, written_by: u64) -> Self {
        Self { stage, is_refusable: false, next: 0, written_by, fetch: None, fetched: None }
    }
}

impl ShardJournals {
    /// Consumes the result of a fetch, or returns it if no journal waits for it.
    pub(super) fn fetched(&mut self, ticket: u64, fetched: FetchResult) -> Option<FetchResult> {
        match (self.open.values_mut().find(|it| it.fetch == Some(ticket)), fetched) {
            (Some(journal), FetchResult::Rows(rows)) => {
                (journal.fetch, journal.fetched) = (None, Some(rows));
                None
            }
            (_, fetched) => Some(fetched),
        }
    }
}

impl Executor {
    /// Resumes a journal of an earlier activation.
    pub(super) fn load_journal(&mut self, JournalHeader { entity, state }: JournalHeader) {
        let stage = match state {
            JournalState::Void if !probe::mutant!(OpenJournalApplied) => JournalStage::Removing,
            JournalState::Void | JournalState::Committed => JournalStage::Applying,
            JournalState::Saved => JournalStage::Restoring(self.entities.no_rows()),
        };
        self.journals.open.insert(entity, OpenJournal::new(stage, 0));
    }

    /// Whether the next work of an entity has to wait. The work is retried when that may have changed.
    pub(super) fn holds_back(&mut self, address: &EntityAddress) -> bool {
        let has_journal =
            self.journals.open.contains_key(address) && !probe::mutant!(JournalOvertaken);
        let is_held = (has_journal || self.is_suspended(address))
            && !self.detaching.results.contains_key(address);
        if is_held {
            self.journals.held.insert(address.clone());
        }
        is_held
    }

    /// Returns the result of a command if it fits into a record. Otherwise it stages the rows in a journal, and the
    /// next run of the handler returns the result without them.
    pub(super) fn stage(
        &mut self,
        address: &EntityAddress,
        (ran, mut effects): (HandlerResult, HandlerEffects),
    ) -> Option<(HandlerResult, HandlerEffects)> {
        if !self.is_large(&effects)
            || !matches!(ran, HandlerResult::Done { outcome: EncodedOutcome::Reply(_), .. })
            || self.durability(address) == Durability::Ephemeral
        {
            return Some((ran, effects));
        }
        // Resealing would miss the rows in a journal.
        if self.descriptor(address.kind).has_credentials() {
            let fits = effects.bytes <= INLINE_EFFECTS_BYTES_MAX;
            return Some((
                if fits { ran } else { HandlerResult::Limit(TransactionLimit::EffectsBytes) },
                effects,
            ));
        }
        // Streams are read without going through their entity's queue, so their writes stay in the command's record.
        let mut rows = take(&mut effects.rows);
        (effects.rows, effects.table_bytes) =
            (rows.split_off(&[EntityRowType::Stream as u8][..]), 0);
        self.detaching.results.insert(address.clone(), (ran, effects));
        let rows: JournalRowIter = Box::new(rows.into_iter());
        self.enter(address, JournalStage::Staging(rows.peekable()), Some(JournalState::Void));
        None
    }

    pub(super) fn is_large(&self, effects: &HandlerEffects) -> bool {
        effects.is_bulk
            && effects.table_bytes > JOURNAL_ABOVE_PARTS * self.setup.knobs.journal_part_bytes
    }

    /// Ends the turn of a command that may have a journal. Returns whether it has one.
    pub(super) fn decide_journal(
        &mut self,
        address: &EntityAddress,
        next: JournalStage,
        state: JournalState,
    ) -> bool {
        let is_staged = matches!(
            (self.journals.open.get(address).map(|it| &it.stage), &next),
            (Some(JournalStage::Staged), _) | (Some(JournalStage::Refused), JournalStage::Removing)
        );
        if is_staged {
            self.enter(address, next, Some(state));
        }
        is_staged
    }

    /// Begins a stage, and writes or removes the header in the open record.
    pub(super) fn enter(
        &mut self,
        address: &EntityAddress,
        stage: JournalStage,
        header: Option<JournalState>,
    ) {
        let header = header.map(|state| JournalHeader { entity: address.clone(), state });
        self.batch
            .write(storage::journal(address), header.map(|it| encode(&it, self.setup.release)));
        self.batch.commands += 1;
        self.journals
            .open
            .insert(address.clone(), OpenJournal::new(stage, self.flight.proposed + 1));
    }

    /// The journals that can take a step now.
    pub(super) fn due_journals(&self) -> impl Iterator<Item = &EntityAddress> {
        let may_write = self.admission != CommandAdmission::None;
        let may_save = may_write && !self.splits.is_copy_behind();
        // Journals use at most half of the records in flight; the rest is reserved for commands of durable entities.
        let may_pipeline = self.flight.count() < self.setup.knobs.records_in_flight_max / 2;
        let is_due = move |journal: &OpenJournal| match journal.stage {
            _ if self.journals.is_winding_down => false,
            JournalStage::Saving(_) if may_pipeline => may_save,
            _ if journal.written_by > self.flight.committed || journal.fetch.is_some() => false,
            JournalStage::Staging(_) | JournalStage::Applying => {
                may_write && !self.splits.is_draining()
            }
            JournalStage::Staged | JournalStage::Refused => false,
            JournalStage::Saving(_) => may_save,
            JournalStage::Restoring(_) => !self.volatile.is_suspended,
            JournalStage::Removing | JournalStage::Merging(_) | JournalStage::Ending => true,
        };
        self.journals.open.iter().filter(move |it| is_due(it.1)).map(|it| it.0)
    }

    pub(super) fn journals_paused_until(&self) -> Option<Time> {
        let is_paused = self.admission == CommandAdmission::None && !self.journals.open.is_empty();
        is_paused.then(|| self.now + PRESSURE_PAUSE)
    }

    /// Takes the next step of the journal that has waited longest.
    pub(super) fn advance_journals(&mut self, ledger: &mut dyn Ledger) {
        let due = self.due_journals().min_by_key(|it| self.journals.open[*it].written_by);
        let Some(address) = due.cloned() else { return };
        if self.is_batch_full() {
            self.seal(ledger);
        }
        if !self.has_room() {
            return;
        }
        if self.is_suspended(&address) {
            self.volatile.steps += 1;
            self.splits.progressed_at = self.now;
        }
        let mut journal = self.journals.open.remove(&address).expect("it is due");
        let before = self.batch.writes.len();
        if self.step_journal(ledger, &address, &mut journal) {
            if self.batch.writes.len() > before {
                self.batch.commands += 1;
                journal.written_by = self.flight.proposed + 1;
            }
            // Unless the step has entered another stage.
            self.journals.open.entry(address).or_insert(journal);
        } else if self.journals.held.remove(&address) {
            self.queue.reattached(address, self.flight.committed, Duration::ZERO);
        }
    }

    /// Returns whether the journal has further steps.
    fn step_journal(
        &mut self,
        ledger: &mut dyn Ledger,
        of: &EntityAddress,
        journal: &mut OpenJournal,
    ) -> bool {
        match (&mut journal.stage, journal.fetched.take()) {
            (JournalStage::Staging(_), _)
                if journal.is_refusable && self.admission == CommandAdmission::Freeing =>
            {
                journal.stage = JournalStage::Refused;
                self.queue.reattached(of.clone(), self.flight.committed, Duration::ZERO);
            }
            (JournalStage::Staging(rows), _) => {
                if self.write_parts(of, rows, &mut journal.next) {
                    journal.stage = JournalStage::Staged;
                    self.queue.reattached(of.clone(), self.flight.committed, Duration::ZERO);
                }
            }
            (JournalStage::Staged | JournalStage::Refused, _) => unreachable!("it is never due"),
            (JournalStage::Saving(rows), _) => {
                if self.write_parts(of, rows, &mut journal.next) && self.save_replies() {
                    let restoring = JournalStage::Restoring(self.entities.no_rows());
                    self.enter(of, restoring, Some(JournalState::Saved));
                }
            }
            (
                stage @ (JournalStage::Applying
                | JournalStage::Restoring(_)
                | JournalStage::Removing),
                None,
            ) => {
                let mut range = storage::journal_parts(of, journal.next, JOURNAL_STEP_PARTS);
                if matches!(stage, JournalStage::Removing) {
                    range = Range { order: ScanOrder::Down, limit: 1, ..range };
                }
                ledger.fetch(*journal.fetch.insert(self.ticket()), RowRequest::Rows(range));
            }
            (JournalStage::Applying, Some(parts)) => journal.next = self.apply_parts(of, parts),
            (JournalStage::Restoring(rows), Some(parts)) => {
                journal.next = end_of(&parts);
                self.restore_parts(of, rows, &parts);
            }
            (JournalStage::Removing, Some(last)) => {
                let mut numbers = (0..end_of(&last)).rev();
                for number in numbers.by_ref().take(STEP_ROWS) {
                    self.batch.write(storage::journal_part(of, number), None);
                }
                if numbers.next().is_none() {
                    self.enter(of, JournalStage::Ending, None);
                }
            }
            (JournalStage::Merging(rows), _) => {
                // An entity that is not volatile may have been evicted.
                let Some(cached) = self.entities.get(self.entities.place(of), of) else {
                    return false;
                };
                rows.take(STEP_ROWS).for_each(|(key, row)| cached.rows.write(&key, row));
                return rows.peek().is_some();
            }
            (JournalStage::Ending, _) => {
                // The overlay may still hold older versions of these rows, for pending fetches of other entities.
                let entity = storage::entity_prefix(of);
                self.overlay.forget(&storage::join(&entity, &[EntityRowType::Row as u8]));
                return false;
            }
        }
        true
    }

    /// Returns whether all rows are written.
    fn write_parts(
        &mut self,
        of: &EntityAddress,
        rows: &mut Peekable<JournalRowIter>,
        next: &mut u64,
    ) -> bool {
        let bytes_max = self.setup.knobs.journal_part_bytes;
        for part in (0..JOURNAL_STEP_PARTS).map_while(|_| pack(of, rows, bytes_max)) {
            self.batch.write(storage::journal_part(of, *next), Some(part));
            *next += 1;
        }
        rows.peek().is_none()
    }

    /// Returns the number of the next part.
    fn apply_parts(&mut self, of: &EntityAddress, parts: Vec<(Bytes, Bytes)>) -> u64 {
        let (prefix, next) = (storage::entity_prefix(of), end_of(&parts));
        if parts.len() < JOURNAL_STEP_PARTS {
            self.enter(of, JournalStage::Ending, None);
        }
        for (key, part) in parts {
            for write in unpack(&prefix, &part).expect("written by `pack`") {
                self.batch.write(write.key, write.value);
            }
            self.batch.write(key, None);
        }
        next
    }
}

/// The part number that follows the last part.
fn end_of(parts: &[(Bytes, Bytes)]) -> u64 {
    parts.last().and_then(|it| it.0.last_chunk()).map_or(0, |it| u64::from_be_bytes(*it) + 1)
}
