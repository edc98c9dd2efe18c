//! Handling of one request: admission, deduplication, execution, and the release of its answer once that is durable.

use std::collections::VecDeque;

use entity::limits::{BODY_BYTES_MAX, ENTITY_KEY_BYTES_MAX};
use entity::registry::{EncodedOutcome, HandlerResult, KindDescriptor};
use entity::transaction::RowRequest;
use entity::{Durability, EntityAddress, Key, Time};

use super::idempotency::{IdempotencyKeyUsage, KeyedRequest, ReplyLocation, ReplyLookup};
use super::interface::CommandAdmission;
use super::journals::JournalStage;
use super::lag::SenderHash;
use super::operator::{ShardRequestError, is_for_shard, is_understood};
use super::run::{CommandResult, CommandRun, absolute};
use super::scheduler::AttemptResult;
use super::shard::{Executor, ExecutorPhase};
use super::stored::QuarantineState;
use super::view::{CommittedSource, FetchedRows, ShardReader};
use crate::ledger::Ledger;
use crate::limits::KEY_BYTES_MAX;
use crate::reply::{self, InternalReply};
use crate::request::{
    CHECKPOINT_BYTES_MAX, EntityRequest, RequestId, RequestKind, ShardFailure, ShardResponse,
};
use crate::slots::{HashSlot, ShardId};
use crate::storage;

impl Executor {
    /// Admission control: checks the shard's phase and load, and the request's size and tag.
    pub(super) fn admit(&self, request: &EntityRequest) -> Result<(), ShardFailure> {
        if !matches!(self.phase, ExecutorPhase::Serving) || !self.has_shard_of(&request.to) {
            return Err(ShardFailure::Moved);
        }
        let is_command = matches!(request.verb, RequestKind::Command(_));
        let knobs = &self.setup.knobs;
        let is_full = is_command && self.outbox.bytes() > knobs.outbox_bytes_soft;
        let has_no_room = !self.queue.has_room_for(request, knobs.queue_max);
        probe::sometimes!(OutboxFull, is_full);
        probe::sometimes!(QueueFull, has_no_room);
        if is_full || has_no_room || probe::buggify!(RequestRefused) {
            return Err(ShardFailure::Overloaded);
        }
        within("entity's name", request.to.key.len(), ENTITY_KEY_BYTES_MAX)?;
        within("body", request.body.len(), BODY_BYTES_MAX)?;
        if let RequestKind::Command(id @ RequestId::Outside { key, .. }) = &request.verb {
            within("Idempotency-Key", key.len(), KEY_BYTES_MAX)?;
            within("request", id.checkpoint().len(), CHECKPOINT_BYTES_MAX)?;
        }
        if is_for_shard(&request.to) {
            return if is_understood(request) { Ok(()) } else { Err(ShardFailure::Malformed) };
        }
        let descriptor =
            self.setup.registry.kind(request.to.kind).ok_or(ShardFailure::Malformed)?;
        if self.is_inspection(request) && (descriptor.is_key)(&request.to.key) {
            return Ok(());
        }
        let known = if is_command {
            descriptor.command(request.tag)
        } else {
            descriptor.query(request.tag)
        };
        let known = known.filter(|_| (descriptor.is_key)(&request.to.key));
        let known = known.ok_or(ShardFailure::Malformed)?;
        let is_keyed = matches!(request.verb, RequestKind::Command(RequestId::Outside { .. }));
        match self.admission {
            CommandAdmission::None if is_command => Err(ShardFailure::Overloaded),
            // A repeat needs no space, so a command with an idempotency key is refused only after its lookup.
            CommandAdmission::Freeing if !known.frees_space && !is_keyed => {
                probe::sometimes!(StorageFullReported);
                Err(ShardFailure::StorageFull)
            }
            CommandAdmission::All | CommandAdmission::None | CommandAdmission::Freeing => Ok(()),
        }
    }

    /// Whether the disk is too full for a command that has been admitted.
    fn lacks_space_for(&self, request: &EntityRequest) -> bool {
        matches!(self.admission, CommandAdmission::Freeing)
            && !is_for_shard(&request.to)
            && self
                .descriptor(request.to.kind)
                .command(request.tag)
                .is_some_and(|it| !it.frees_space)
    }

    fn has_shard_of(&self, address: &EntityAddress) -> bool {
        if is_for_shard(address) {
            return ShardId::from_bytes(&address.key) == Some(self.setup.shard);
        }
        self.setup.directory.shard_for(address) == Some(self.setup.shard)
    }

    /// Handles a command exactly once: a repeat gets the stored reply.
    pub(super) fn command(
        &mut self,
        ledger: &mut dyn Ledger,
        ticket: u64,
        request: &EntityRequest,
        id: &RequestId,
        fetched: &FetchedRows,
    ) -> AttemptResult {
        let slot = HashSlot::of(&request.to.key);
        let usage = match self.look_up(ledger, slot, id, fetched) {
            Ok(RepeatLookup::New(Some(_))) if self.lacks_space_for(request) => {
                return self.settle(ticket, ShardResponse::Failure(ShardFailure::StorageFull));
            }
            Ok(RepeatLookup::New(usage)) => usage,
            Ok(RepeatLookup::Known(
                answer @ (ShardResponse::Outcome(_)
                | ShardResponse::Failure(ShardFailure::Repeated(_))),
            )) => {
                // The record of the first attempt may still be in flight.
                return self.settle_effect(ticket, answer, None);
            }
            Ok(RepeatLookup::Known(answer)) => return self.settle(ticket, answer),
            Err(want) => return AttemptResult::Miss(want),
        };
        let (outcome, time, sender) = match self.effect(ledger, request, fetched) {
            Ok(done) => done,
            Err(ShardRequestError::Row(want)) => return AttemptResult::Miss(want),
            Err(ShardRequestError::Detached) => return AttemptResult::Detached,
            Err(ShardRequestError::Failure(failure)) => {
                return self.settle(ticket, ShardResponse::Failure(failure));
            }
        };
        self.keep_reply(request, id, usage, time, &outcome);
        self.settle_effect(ticket, ShardResponse::Outcome(outcome), sender)
    }

    /// Commands that free space pass a full disk and a lagging link.
    fn is_refusable(&self, run: &CommandRun<'_>) -> bool {
        self.descriptor(run.to.kind).command(run.command).is_some_and(|it| !it.frees_space)
    }

    /// Executes a new command, and adds its effects to the open record. Also returns its entity, if it sends messages.
    fn effect(
        &mut self,
        ledger: &dyn Ledger,
        request: &EntityRequest,
        fetched: &FetchedRows,
    ) -> Result<(EncodedOutcome, Time, Option<SenderHash>), ShardRequestError> {
        if is_for_shard(&request.to) {
            let outcome = self.execute_shard_command(ledger, request, fetched)?;
            return Ok((outcome, self.next_time(Time::default()), None));
        }
        let run = CommandRun {
            to: &request.to,
            place: self.entities.place(&request.to),
            caller: &request.caller,
            command: request.tag,
            body: &request.body,
            after: Time::default(),
        };
        if self
            .journals
            .open
            .get(run.to)
            .is_some_and(|it| matches!(it.stage, JournalStage::Refused))
        {
            return Err(ShardRequestError::Failure(ShardFailure::StorageFull));
        }
        match self.execute(ledger, &run, fetched) {
            CommandResult::Miss(want) => Err(ShardRequestError::Row(want)),
            CommandResult::Detached => {
                let is_refusable = self.is_refusable(&run);
                if let Some(journal) = self.journals.open.get_mut(run.to) {
                    journal.is_refusable = is_refusable;
                }
                Err(ShardRequestError::Detached)
            }
            CommandResult::Panicked(_) => Err(ShardRequestError::Failure(ShardFailure::Panicked)),
            CommandResult::Failed(failure) => Err(ShardRequestError::Failure(failure)),
            CommandResult::Refused { refusal, time } => {
                Ok((EncodedOutcome::Refusal(refusal), time, None))
            }
            CommandResult::Replied { reply, time, effects, changed } => {
                let sender = (!effects.messages.is_empty()).then(|| SenderHash::of(&run.to.key));
                if sender.is_some_and(|it| self.exceeds_lag(it, &effects.messages))
                    && self.is_refusable(&run)
                {
                    return Err(ShardRequestError::Failure(ShardFailure::Overloaded));
                }
                self.accept(&run, effects, changed, time);
                Ok((EncodedOutcome::Reply(reply), time, sender))
            }
        }
    }

    /// Looks up whether a command was handled before.
    fn look_up(
        &mut self,
        ledger: &dyn Ledger,
        slot: HashSlot,
        id: &RequestId,
        fetched: &FetchedRows,
    ) -> Result<RepeatLookup, RowRequest> {
        let (now, sealer) = (self.time.max(self.now), &self.setup.registry.settings.sealer);
        match id {
            RequestId::Inside { sender, number, birth, acknowledged } => {
                self.replies.acknowledge(*sender, *acknowledged, now);
                Ok(match self.replies.look_up(*sender, *number, *birth, now) {
                    ReplyLookup::New => RepeatLookup::New(None),
                    ReplyLookup::Handled(outcome) => {
                        RepeatLookup::Known(reply::open(sealer, outcome).map_or(
                            ShardResponse::Failure(ShardFailure::Expired),
                            ShardResponse::Outcome,
                        ))
                    }
                    ReplyLookup::Forgotten => {
                        RepeatLookup::Known(ShardResponse::Failure(ShardFailure::Expired))
                    }
                    ReplyLookup::TooMany => {
                        RepeatLookup::Known(ShardResponse::Failure(ShardFailure::Overloaded))
                    }
                })
            }
            RequestId::Outside { account, key, fingerprint, .. } => {
                let (reader, checkpoint) = (self.reader(ledger, fetched), id.checkpoint());
                let used =
                    KeyedRequest { slot, account: *account, key, fingerprint, checkpoint, sealer };
                super::idempotency::look_up(&reader, &self.key_expiry, &used, now)
            }
        }
    }

    fn keep_reply(
        &mut self,
        request: &EntityRequest,
        id: &RequestId,
        usage: Option<IdempotencyKeyUsage>,
        time: Time,
        outcome: &EncodedOutcome,
    ) {
        match id {
            RequestId::Inside { sender, number, .. } => {
                let (sender, number) = (*sender, *number);
                let is_ephemeral = !is_for_shard(&request.to)
                    && self.durability(&request.to) == Durability::Ephemeral;
                let mut reply =
                    InternalReply { sender, number, at: time, outcome: outcome.clone() };
                // Such replies stay in memory: an ephemeral entity loses its state too, and the child of a split gets
                // its reply rows from the parent.
                if is_ephemeral || self.is_being_filled() {
                    let storage = if self.is_volatile(&request.to) {
                        ReplyLocation::Volatile
                    } else {
                        ReplyLocation::Memory
                    };
                    return self.replies.keep(reply, storage);
                }
                if self
                    .setup
                    .registry
                    .kind(request.to.kind)
                    .is_some_and(KindDescriptor::has_credentials)
                {
                    reply.outcome = reply::seal(self.sealer(), reply.outcome);
                }
                let row = self.batch.reply(&reply);
                self.replies.keep(reply, ReplyLocation::Row(row));
            }
            RequestId::Outside { account, key, fingerprint, .. } => {
                let slot = HashSlot::of(&request.to.key);
                let usage = usage.expect("looked up before it ran");
                self.key_expiry.learn(slot, &usage);
                let (sealer, checkpoint) = (self.sealer(), id.checkpoint());
                let used =
                    KeyedRequest { slot, account: *account, key, fingerprint, checkpoint, sealer };
                let writes = usage.keep(&used, time, outcome);
                for write in writes {
                    self.write_row(write.key, write.value);
                }
            }
        }
        self.batch.commands += 1;
    }

    /// Answers a query.
    pub(super) fn ask(
        &mut self,
        ledger: &mut dyn Ledger,
        ticket: u64,
        request: &EntityRequest,
        fetched: &FetchedRows,
    ) -> AttemptResult {
        let answered = if is_for_shard(&request.to) {
            self.report(ledger, request, fetched)
        } else {
            self.ask_entity(ledger, request, fetched)
        };
        match answered {
            // The records of its neighbours do not concern it.
            Ok(outcome) if self.is_committed(request) && !probe::mutant!(BarrierSkipped) => {
                let answer = ShardResponse::Outcome(outcome);
                let waiting = PendingAnswer { ticket, answer, effect: false, sender: None };
                self.answers.after_barrier(0, waiting);
                AttemptResult::Done
            }
            Ok(outcome) => self.settle(ticket, ShardResponse::Outcome(outcome)),
            Err(ShardRequestError::Row(want)) => AttemptResult::Miss(want),
            Err(ShardRequestError::Detached) => AttemptResult::Detached,
            Err(ShardRequestError::Failure(failure)) => {
                self.settle(ticket, ShardResponse::Failure(failure))
            }
        }
    }

    /// Whether all that a query has read is committed. An ephemeral entity may have handled a message that is not.
    fn is_committed(&mut self, request: &EntityRequest) -> bool {
        let (to, committed) = (&request.to, self.flight.committed);
        if self.batch.is_empty() && self.flight.count() == 0
            || is_for_shard(to)
            || self.is_inspection(request)
            || self.durability(to) == Durability::Ephemeral
            || self.journals.open.contains_key(to)
        {
            return false;
        }
        let head = self.entities.get(self.entities.place(to), to).map(|it| it.written_by);
        let has_rows = self.overlay.has_later(&storage::entity_prefix(to), committed);
        head.is_some_and(|it| it <= committed) && (!has_rows || probe::mutant!(QueryOvertakesRows))
    }

    fn ask_entity(
        &mut self,
        ledger: &dyn Ledger,
        request: &EntityRequest,
        fetched: &FetchedRows,
    ) -> Result<EncodedOutcome, ShardRequestError> {
        let time = self.time.max(self.now);
        let run = CommandRun {
            to: &request.to,
            place: self.entities.place(&request.to),
            caller: &request.caller,
            command: request.tag,
            body: &request.body,
            after: time,
        };
        if self.is_inspection(request) {
            return self.inspect(ledger, &run, fetched);
        }
        if self.quarantines.state(run.to) >= Some(QuarantineState::Closed) {
            return Err(ShardRequestError::Failure(ShardFailure::Quarantined));
        }
        self.make_resident(ledger, &run, fetched, true)?;
        match self
            .run_handler(ledger, &run, fetched, time, true)
            .ok_or(ShardRequestError::Detached)?
            .0
        {
            HandlerResult::Done { outcome, .. } => Ok(outcome),
            HandlerResult::Miss(want) => Err(ShardRequestError::Row(absolute(&request.to, want))),
            HandlerResult::Limit(limit) => {
                Err(ShardRequestError::Failure(ShardFailure::Limit(limit)))
            }
            HandlerResult::Panicked(_) => Err(ShardRequestError::Failure(ShardFailure::Panicked)),
            HandlerResult::Malformed => Err(ShardRequestError::Failure(ShardFailure::Malformed)),
        }
    }

    pub(super) fn reader<'a>(
        &'a self,
        ledger: &'a dyn Ledger,
        fetched: &'a FetchedRows,
    ) -> ShardReader<'a> {
        ShardReader { overlay: &self.overlay, fetched, committed: CommittedSource::Ledger(ledger) }
    }

    pub(super) fn descriptor(&self, kind: u16) -> &KindDescriptor {
        self.setup.registry.kind(kind).expect("checked when the command arrived")
    }

    pub(super) fn durability(&self, address: &EntityAddress) -> Durability {
        self.descriptor(address.kind).durability(&address.key)
    }

    /// Advances the hybrid logical clock: later than the last command and than `after`, and not before the node's
    /// clock.
    pub(super) fn next_time(&mut self, after: Time) -> Time {
        let least = if probe::mutant!(ClockBelieved) { self.sealed } else { self.time.max(after) };
        self.time = self.now.max(Time(least.0 + 1));
        self.time
    }

    /// Releases an answer that reports no effect, once all state that it read is durable.
    pub(super) fn settle(&mut self, ticket: u64, answer: ShardResponse) -> AttemptResult {
        let waiting = PendingAnswer { ticket, answer, effect: false, sender: None };
        self.hold(waiting);
        AttemptResult::Done
    }

    /// Releases an answer once its effect is durable.
    fn settle_effect(
        &mut self,
        ticket: u64,
        answer: ShardResponse,
        sender: Option<SenderHash>,
    ) -> AttemptResult {
        let is_refusal = matches!(answer, ShardResponse::Outcome(EncodedOutcome::Refusal(_)));
        if is_refusal && probe::mutant!(RefusalEarly) {
            self.answer(ticket, answer);
            return AttemptResult::Done;
        }
        let waiting = PendingAnswer { ticket, answer, effect: true, sender };
        self.hold(waiting);
        AttemptResult::Done
    }

    /// Delays an answer until all state that it read is durable. A record already in flight does not prove leadership:
    /// it may have been replicated before the request arrived, and another activation may have begun since. Such an
    /// answer needs a barrier as well.
    pub(super) fn hold(&mut self, waiting: PendingAnswer) {
        let is_open = !self.batch.is_empty();
        let last = self.flight.proposed + u64::from(is_open);
        let is_proof = is_open || waiting.effect || probe::mutant!(OldRecordConfirms);
        if last > self.flight.committed && is_proof {
            self.answers.after(last, waiting);
        } else if probe::mutant!(BarrierSkipped) {
            self.answer(waiting.ticket, waiting.answer);
        } else {
            self.answers.after_barrier(last, waiting);
        }
    }
}

/// Result of checking whether a command is a repeat.
pub(super) enum RepeatLookup {
    /// The command is new. Holds the bookkeeping of its idempotency key, if it has one.
    New(Option<IdempotencyKeyUsage>),
    /// The command is not executed, and gets this answer.
    Known(ShardResponse),
}

fn within(what: &'static str, bytes: usize, bytes_max: usize) -> Result<(), ShardFailure> {
    if bytes > bytes_max { Err(ShardFailure::TooLong { what, bytes_max }) } else { Ok(()) }
}

// Pending answers. For linearizability, an answer waits until all state that it read is durable, and until the
// activation is known to have been current when the request arrived.

/// An answer that is computed but not yet released.
#[derive(Debug)]
pub(super) struct PendingAnswer {
    pub(super) ticket: u64,
    pub(super) answer: ShardResponse,
    /// Whether the answer reports an effect of its own, whose outcome is unknown until it is
    /// released.
    pub(super) effect: bool,
    /// The entity, if its command has sent messages.
    pub(super) sender: Option<SenderHash>,
}

/// Answers that wait for a barrier, or for the commit of a record that was proposed after their request arrived.
#[derive(Debug, Default)]
pub(super) struct PendingAnswers {
    /// Keyed by the record that must commit first, in ascending order.
    by_record: VecDeque<(u64, PendingAnswer)>,
    /// The barrier in flight, and the answers that it covers, each with the last record that it read.
    under_way: Option<(u64, Vec<(u64, PendingAnswer)>)>,
    /// Answers for the next barrier. A barrier proves nothing about requests that arrived after it began.
    next_barrier: Vec<(u64, PendingAnswer)>,
}

impl PendingAnswers {
    /// Holds an answer back until the record `sequence` has committed.
    pub(super) fn after(&mut self, sequence: u64, waiting: PendingAnswer) {
        let place = self.by_record.partition_point(|(record, _)| *record <= sequence);
        self.by_record.insert(place, (sequence, waiting));
    }

    /// Holds an answer until a barrier that starts after this call succeeds. The answer has read the record `sequence`,
    /// which may be in flight.
    fn after_barrier(&mut self, sequence: u64, waiting: PendingAnswer) {
        self.next_barrier.push((sequence, waiting));
    }

    /// Takes the answers that the commit of `sequence` releases.
    pub(super) fn committed(&mut self, sequence: u64) -> impl Iterator<Item = PendingAnswer> {
        let count = self.by_record.partition_point(|(record, _)| *record <= sequence);
        self.by_record.drain(..count).map(|(_, waiting)| waiting)
    }

    /// Whether a barrier has to begin.
    pub(super) fn wants_barrier(&self) -> bool {
        self.under_way.is_none() && !self.next_barrier.is_empty()
    }

    /// Starts a barrier, which covers all answers that wait for one.
    pub(super) fn begin_barrier(&mut self, ticket: u64) {
        self.under_way = Some((ticket, std::mem::take(&mut self.next_barrier)));
    }

    /// Whether this is the barrier in flight.
    pub(super) fn awaits(&self, ticket: u64) -> bool {
        self.under_way.as_ref().is_some_and(|(under_way, _)| *under_way == ticket)
    }

    /// Takes the answers of the barrier that has just succeeded. Each may be released once the record that it read has
    /// committed.
    pub(super) fn barrier_held(&mut self) -> Vec<(u64, PendingAnswer)> {
        self.under_way.take().map_or_default(|(_, covered)| covered)
    }

    /// Takes all answers, each with the sequence number of the record that it waits for, if any.
    pub(super) fn drain(&mut self) -> Vec<(Option<u64>, PendingAnswer)> {
        let by_record = self.by_record.drain(..).map(|(sequence, it)| (Some(sequence), it));
        let under_way = self.under_way.take().map_or_default(|(_, covered)| covered);
        let by_barrier = under_way.into_iter().chain(self.next_barrier.drain(..));
        by_record.chain(by_barrier.map(|(_, it)| (None, it))).collect()
    }
}
