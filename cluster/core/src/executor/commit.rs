//! Commit path: collects the effects of handlers in the open record, proposes it, and tracks the records in flight.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use entity::registry::ChangedState;
use entity::transaction::{EntityMessage, HandlerEffects};
use entity::{Durability, EntityAddress, Id, Time};

use super::interface::ExecutorOutput;
use super::journals::{JournalRowIter, JournalStage, OpenJournal};
use super::run::CommandRun;
use super::scheduler::WorkItem;
use super::shard::{Executor, ExecutorPhase};
use super::stored::{StoredWakeUpV1, encode};
use super::wake_ups::WakeUpKey;
use crate::envelope::{Envelope, Parcel, RefusalCommand};
use crate::journal::JournalState;
use crate::ledger::Ledger;
use crate::limits::{BATCH_BYTES_EAGER, CHAINED_MESSAGES_MAX};
use crate::record::{Fence, Record, RowWrite};
use crate::reply::InternalReply;
use crate::request::{ShardFailure, ShardResponse};
use crate::slots::{HashSlot, ShardId};
use crate::storage;
use crate::stream::{ChangeMark, CommittedStreamItem, StreamId};
use crate::trace::Trace;

impl Executor {
    /// Applies the effects of a handler to the open record and to the entity in memory.
    pub(super) fn accept(
        &mut self,
        run: &CommandRun<'_>,
        mut effects: HandlerEffects,
        changed: Option<ChangedState>,
        time: Time,
    ) {
        let address = run.to;
        let durability = self.durability(address);
        self.publish_cause(address, &effects, time);
        let has_journal =
            self.decide_journal(address, JournalStage::Applying, JournalState::Committed);
        if self.reports_changes && (changed.is_some() || has_journal || !effects.rows.is_empty()) {
            let mark = ChangeMark::of(address);
            match durability {
                Durability::Durable => self.batch.changed.push(mark),
                // An ephemeral change is not committed, so it is reported at once.
                Durability::Ephemeral => self.outputs.push_back(ExecutorOutput::Changed(mark)),
            }
        }
        if let Some(changed) = changed {
            self.accept_head(run, durability, changed);
        }
        self.accept_rows(run, durability, &mut effects);
        let appended = if self.followed.is_empty() { Vec::new() } else { effects.appended };
        for (stream, offset, item) in appended {
            let key = (run.place, StreamId { entity: address.clone(), stream });
            if self.followed.contains(&key) {
                self.batch.publications.push(CommittedStreamItem { of: key.1, offset, item });
            }
        }
        for (event, body) in effects.events {
            self.log_event(address, time, event, &body);
        }
        if !effects.messages.is_empty() {
            self.batch.commands += 1;
        }
        for message in effects.messages {
            self.send(address, message);
        }
        let slot = || HashSlot::of(&address.key);
        for (at, id) in effects.cancelled_wake_ups {
            self.cancel_wake_up(WakeUpKey { at, slot: slot(), id });
        }
        for (number, wake_up) in (effects.ids + 1..).zip(effects.wake_ups) {
            let id = wake_up.id.unwrap_or(Id::of_record(time, self.setup.shard.0, number));
            let key = WakeUpKey { at: wake_up.at, slot: slot(), id };
            let (command, body) = (wake_up.command, wake_up.body.to_vec());
            let stored = StoredWakeUpV1 { to: address.clone(), command, body };
            let (row_key, row) = (key.row_key(), encode(&stored, self.setup.release));
            self.wake_ups.insert(key, &row);
            self.spans.set_wake_up(&row_key, wake_up.at.since(time));
            self.batch.write(row_key, Some(row));
        }
    }

    /// Removes a wake-up that is not due yet. One that is due stays in line, and its entity ignores it.
    fn cancel_wake_up(&mut self, key: WakeUpKey) {
        if self.wake_ups.remove(key) {
            let row_key = key.row_key();
            self.spans.cancel_wake_up(&row_key);
            self.batch.write(row_key, None);
        }
    }

    fn accept_rows(
        &mut self,
        run: &CommandRun<'_>,
        durability: Durability,
        effects: &mut HandlerEffects,
    ) {
        if effects.rows.is_empty() {
            return;
        }
        let rows = std::mem::take(&mut effects.rows);
        if durability == Durability::Durable {
            self.row_cache.write(run.place, run.to, &rows);
            let prefix = storage::entity_prefix(run.to);
            for (key, row) in rows {
                let key = storage::join(&prefix, &key);
                self.overlay.write(self.flight.proposed + 1, key.clone(), row.clone());
                self.batch.push(key, row);
            }
        } else if self.is_large(effects) {
            let rows: JournalRowIter = Box::new(rows.into_iter());
            self.journals.open.insert(
                run.to.clone(),
                OpenJournal::new(JournalStage::Merging(rows.peekable()), 0),
            );
        } else {
            let cached = self.entities.get(run.place, run.to).expect("its handler ran");
            for (key, row) in rows {
                cached.rows.write(&key, row);
            }
        }
    }

    fn accept_head(&mut self, run: &CommandRun<'_>, durability: Durability, changed: ChangedState) {
        let sequence = self.flight.proposed + 1;
        let cached = self.entities.get(run.place, run.to).expect("its handler ran");
        cached.live = changed.live;
        if durability == Durability::Ephemeral {
            return;
        }
        // An entity's head is written once per record: a later change replaces the earlier write.
        if cached.written_by == sequence {
            self.batch.rewrite(cached.written_at as usize, changed.head);
            return;
        }
        let key = storage::head(run.to);
        let index = self.batch.push(key, changed.head);
        cached.written_at = u32::try_from(index).expect("far fewer rows than that");
        cached.written_by = sequence;
    }

    /// Writes a row that handlers may read before it has committed.
    pub(super) fn write_row(&mut self, key: Bytes, value: Option<Bytes>) {
        self.overlay.write(self.flight.proposed + 1, key.clone(), value.clone());
        self.batch.write(key, value);
    }

    /// Puts a message into the envelopes of the open record, one for each shard among its targets.
    fn send(&mut self, from: &EntityAddress, message: EntityMessage) {
        let mut targets: BTreeMap<ShardId, Vec<Vec<u8>>> = BTreeMap::new();
        for target in message.targets {
            targets.entry(self.setup.directory.shard_of(&target)).or_default().push(target);
        }
        for (to, targets) in targets {
            let refused = message.refused.as_ref();
            let parcel = Parcel {
                from: from.clone(),
                kind: message.kind,
                command: message.command,
                body: message.body.to_vec(),
                targets,
                refused: refused.map(|(command, body)| RefusalCommand {
                    command: *command,
                    body: body.to_vec(),
                }),
            };
            self.batch.send_traced(to, parcel, self.spans.context());
        }
    }

    /// Closes the open record and proposes it to the ledger, unless it is empty or should wait for more commands.
    pub(super) fn seal(&mut self, ledger: &mut dyn Ledger) {
        let gathered = self.outbox.removals() + self.replies.removals();
        let has_gathered = gathered > self.setup.knobs.removals_gathered_max
            || gathered > 0 && probe::buggify!(RemovalsEager);
        let has_content = !self.batch.is_empty() || has_gathered;
        let is_ready = has_content && self.may_leave();
        // The log takes the commands for a measure of its load, to which a chain adds nothing.
        let chained = if self.flight.is_chained { self.batch.messages } else { 0 };
        self.flight.is_gathering = is_ready
            && !self.is_batch_large()
            && ledger.is_gathering(self.batch.commands - chained);
        if !is_ready || self.flight.is_gathering {
            return;
        }
        self.flight.is_chained = false;
        let sequence = self.flight.proposed + 1;
        if self.time <= self.sealed {
            self.next_time(Time::default());
        }
        let time = self.time;
        self.sealed = time;
        self.drop_overwritten_rows();
        let mut batch = std::mem::take(&mut self.batch);
        let replies = batch.take_replies();
        let mut writes = batch.writes;
        writes.extend(replies);
        writes.extend(self.take_event_writes(time));
        let sent = self.enclose(ledger, batch.parcels, batch.traces, time, &mut writes);
        let mut handled = Vec::new();
        for (from, position) in self.inbox.take_advanced() {
            let (key, value) =
                (storage::link_in(from), Some(encode(&position, self.setup.release)));
            writes.push(RowWrite { key, value });
            handled.push((from, position.handled));
        }
        let stay = probe::buggify!(RemovalsLate);
        let limit = if stay { 0 } else { 2 * self.setup.knobs.removals_gathered_max };
        writes.extend(self.outbox.take_removals(limit));
        writes.extend(self.replies.take_removals(limit));
        self.splits.note_writes(sequence, &writes);
        let (publications, changed) = (batch.publications, batch.changed);
        let max = self.setup.knobs.records_in_flight_max;
        probe::bound!("records in flight", self.flight.count() + 1, max);
        let record = InFlightRecord { sequence, publications, changed, sent, handled };
        self.flight.push(record);
        let fence = Fence { activation: self.activation, sequence };
        ledger.commit(Record { fence, time, writes });
    }

    /// Publishes the items of ephemeral entities that have opened no record, after those of the records in flight.
    pub(super) fn publish_unrecorded(&mut self) {
        if self.batch.is_empty() {
            let items = self.batch.publications.drain(..);
            match self.flight.records.back_mut() {
                Some(last) => last.publications.extend(items),
                None => self.outputs.extend(items.map(ExecutorOutput::Published)),
            }
        }
    }

    /// Whether the open record may be proposed now, given the records in flight.
    pub(super) fn may_leave(&self) -> bool {
        let (in_flight, knobs) = (self.flight.count(), &self.setup.knobs);
        in_flight == 0
            || (self.is_batch_large() || self.flight.is_chained)
                && in_flight < knobs.records_in_flight_max
                && !probe::buggify!(RecordWaits)
    }

    fn is_batch_large(&self) -> bool {
        self.is_batch_full()
            || self.batch.commands >= self.setup.knobs.batch_commands_eager
            || self.batch.bytes >= probe::knob!(EagerBytes, BATCH_BYTES_EAGER)
    }

    /// Makes one envelope for each shard that gets messages.
    fn enclose(
        &mut self,
        ledger: &mut dyn Ledger,
        parcels: BTreeMap<ShardId, Vec<Parcel>>,
        mut traces: BTreeMap<ShardId, Vec<(u32, Trace)>>,
        time: Time,
        writes: &mut Vec<RowWrite>,
    ) -> Vec<(ShardId, u64)> {
        let (own, incarnation) = (self.setup.shard, self.setup.incarnation);
        let mut sent = Vec::new();
        for (to, parcels) in parcels {
            let number = self.outbox.next_number(to);
            let traces = traces.remove(&to).unwrap_or_default();
            let envelope = Envelope { incarnation, from: own.0, number, time, parcels, traces };
            let sealed = envelope.seal();
            if envelope.messages() <= CHAINED_MESSAGES_MAX {
                ledger.chain(to, &sealed);
            }
            let stored = self.outbox.push(to, number, sealed);
            writes.extend(stored.into_iter().skip(usize::from(probe::mutant!(EnvelopesUnstored))));
            self.outbox.meter(to, &envelope.parcels, self.now);
            sent.push((to, number));
            if probe::mutant!(ReplyBeforeCommit) {
                self.outbox.committed(to, number);
            }
            // The next record may already handle a shard's envelope to itself: that record commits only if this one
            // does.
            if to == own {
                self.deliver_to_self(envelope);
            }
        }
        sent
    }

    /// Handles the commit of a record, which implies that of all earlier ones.
    pub(super) fn committed(&mut self, sequence: u64) {
        self.row_cache.check_committed(sequence);
        let records: Vec<_> = self.flight.committed(sequence).collect();
        for record in records {
            self.outputs.extend(record.publications.into_iter().map(ExecutorOutput::Published));
            self.outputs.extend(record.changed.into_iter().map(ExecutorOutput::Changed));
            for (to, number) in record.sent {
                self.outbox.committed(to, number);
            }
            for (from, number) in record.handled {
                self.inbox.note_committed(from, number);
                if from == self.setup.shard {
                    self.outbox.acknowledge(from, number, self.now);
                } else if !probe::buggify!(AckUnsent) {
                    self.outputs.push_back(ExecutorOutput::Acknowledge { to: from, number });
                }
            }
        }
        self.resume_released();
        self.end_record_spans(self.flight.committed, None);
        let waiting: Vec<_> = self.answers.committed(self.flight.committed).collect();
        for waiting in waiting {
            self.answer_or_delay(waiting);
        }
    }

    /// Ends the activation, and fails all pending requests. `lost` is the first record that can never take effect; the
    /// outcome of earlier records in flight is unknown.
    pub(super) fn end(&mut self, lost: Option<u64>) {
        // A record that was never proposed has no effect either.
        let lost = lost.unwrap_or(self.flight.proposed + 1);
        let is_loading =
            matches!(self.phase, ExecutorPhase::Loading | ExecutorPhase::Confirming { .. });
        probe::sometimes!(LostWhileLoading, is_loading);
        probe::sometimes!(LifeEndedUnderLoad, self.flight.count() > 0);
        self.release_all_delayed();
        for (sequence, waiting) in self.answers.drain() {
            let without_effect = !waiting.effect || sequence.is_some_and(|it| it >= lost);
            probe::sometimes!(UnknownReported, !without_effect);
            let failure = if without_effect { ShardFailure::Moved } else { ShardFailure::Unknown };
            self.answer(waiting.ticket, ShardResponse::Failure(failure));
        }
        self.end_record_spans(u64::MAX, Some(ShardFailure::Moved.class().code));
        for work in self.queue.drain() {
            match work {
                WorkItem::Request { ticket, .. } => {
                    self.answer(ticket, ShardResponse::Failure(ShardFailure::Moved));
                }
                WorkItem::Link(_) | WorkItem::WakeUp(_) => {}
            }
        }
        self.phase = ExecutorPhase::Ended;
        self.outputs.push_back(ExecutorOutput::Ended);
    }
}

/// The open record: the accumulated effects of the commands since the last proposal.
#[derive(Debug, Default)]
pub(super) struct OpenRecord {
    /// Rows in the order of writing.
    pub(super) writes: Vec<RowWrite>,
    /// The entities whose rows were written without their handlers, until the row cache has dropped them.
    pub(super) overwritten: Vec<EntityAddress>,
    /// Time of the first reply to an internal command, and the row that stores all such replies.
    replies: Option<(Time, Vec<u8>)>,
    /// Messages by receiving shard, in the order of sending.
    pub(super) parcels: BTreeMap<ShardId, Vec<Parcel>>,
    /// Trace contexts of the sampled messages, by receiving shard and index.
    pub(super) traces: BTreeMap<ShardId, Vec<(u32, Trace)>>,
    /// Stream items that followers get once the record has committed.
    pub(super) publications: Vec<CommittedStreamItem>,
    /// Entities that have changed, if a node follows them.
    pub(super) changed: Vec<ChangeMark>,
    /// How many commands had an effect.
    pub(super) commands: usize,
    /// How many of them were messages of links.
    pub(super) messages: usize,
    /// Approximate size of the record, in bytes.
    pub(super) bytes: usize,
}

impl OpenRecord {
    pub(super) fn is_empty(&self) -> bool {
        self.commands == 0
    }

    /// Adds a write. If it is to a row of an entity, that entity leaves the row cache.
    pub(super) fn write(&mut self, key: Bytes, value: Option<Bytes>) {
        if let Some((_, kind, entity, _)) = storage::entity_of(&key)
            && self.overwritten.last().is_none_or(|it| it.kind != kind || it.key != entity)
        {
            self.overwritten.push(EntityAddress { kind, key: entity.to_vec() });
        }
        self.push(key, value);
    }

    /// Adds a write that the entity in memory and the row cache already have, and returns its index.
    fn push(&mut self, key: Bytes, value: Option<Bytes>) -> usize {
        let write = RowWrite { key, value };
        self.bytes += write.bytes();
        self.writes.push(write);
        self.writes.len() - 1
    }

    /// Replaces the value of a row added before.
    pub(super) fn rewrite(&mut self, index: usize, value: Option<Bytes>) {
        let write = &mut self.writes[index];
        self.bytes -= write.bytes();
        write.value = value;
        self.bytes += write.bytes();
    }

    /// Stores a reply. Returns the time that is the key of its row.
    pub(super) fn reply(&mut self, reply: &InternalReply) -> Time {
        let (first, row) = self.replies.get_or_insert_with(|| (reply.at, Vec::new()));
        let before = row.len();
        reply.add_to(row);
        self.bytes += row.len() - before;
        *first
    }

    /// Takes out the row of replies, if there are any.
    fn take_replies(&mut self) -> Option<RowWrite> {
        let (first, row) = self.replies.take()?;
        Some(RowWrite { key: storage::replies_inside(first), value: Some(row.into()) })
    }

    /// Adds a message that continues a trace, if there is one.
    pub(super) fn send_traced(&mut self, to: ShardId, parcel: Parcel, trace: Option<Trace>) {
        if let Some(trace) = trace {
            let index = self.parcels.get(&to).map_or(0, Vec::len);
            let index = u32::try_from(index).expect("far fewer parcels than that");
            self.traces.entry(to).or_default().push((index, trace));
            self.bytes += size_of::<(u32, Trace)>();
        }
        self.send(to, parcel);
    }

    pub(super) fn send(&mut self, to: ShardId, parcel: Parcel) {
        /// Lengths, tags and the sender's address.
        const OVERHEAD_BYTES: usize = 64;
        let targets: usize = parcel.targets.iter().map(|target| target.len() + 8).sum();
        let refused = parcel.refused.as_ref().map_or(0, |refused| refused.body.len());
        self.bytes +=
            OVERHEAD_BYTES + parcel.from.key.len() + parcel.body.len() + targets + refused;
        self.parcels.entry(to).or_default().push(parcel);
    }
}

/// Records proposed and not yet known to have committed.
#[derive(Debug, Default)]
pub(super) struct CommitPipeline {
    /// Number of the last record proposed.
    pub(super) proposed: u64,
    /// Number of the last record known to have committed.
    pub(super) committed: u64,
    /// Whether the open record waits for the ledger.
    pub(super) is_gathering: bool,
    /// Whether the ledger waits for the open record, to add it to the entry of the messages that it handles.
    pub(super) is_chained: bool,
    records: VecDeque<InFlightRecord>,
}

/// The actions that wait for the commit of one record.
#[derive(Debug)]
pub(super) struct InFlightRecord {
    pub(super) sequence: u64,
    pub(super) publications: Vec<CommittedStreamItem>,
    pub(super) changed: Vec<ChangeMark>,
    /// Envelopes that may then be sent: receiver, number.
    pub(super) sent: Vec<(ShardId, u64)>,
    /// Inbound links that the record advances: sender, number of the last fully handled envelope.
    pub(super) handled: Vec<(ShardId, u64)>,
}

impl CommitPipeline {
    /// How many records are in flight.
    pub(super) fn count(&self) -> u64 {
        self.proposed - self.committed
    }

    pub(super) fn push(&mut self, record: InFlightRecord) {
        self.proposed = record.sequence;
        self.records.push_back(record);
    }

    /// Removes and returns the committed records. Records commit in order, so one completion covers all earlier ones.
    pub(super) fn committed(&mut self, sequence: u64) -> impl Iterator<Item = InFlightRecord> {
        self.committed = self.committed.max(sequence);
        let count = self.records.partition_point(|record| record.sequence <= sequence);
        self.records.drain(..count)
    }
}
