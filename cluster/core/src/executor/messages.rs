//! Handling of messages from links, and of wake-ups.

use bytes::Bytes;
use entity::application::ApplicationError;
use entity::kind::APPLICATION_TAGS;
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::registry::Entry;
use entity::{Address, Caller, Id, Problem, Refusal, Time};

use super::control::LinkWaitReason;
use super::interface::ExecutorOutput;
use super::operate::is_for_shard;
use super::outbox::resend_after;
use super::queue::WorkItem;
use super::run::{CommandResult, CommandRun};
use super::shard::Executor;
use super::stored::{WakeUp, decode, encode};
use super::turns::AttemptResult;
use super::view::FetchedRows;
use crate::envelope::{DeadLetter, Parcel, Refused};
use crate::ledger::Ledger;
use crate::limits::{FINALIZE_GRACE, LET_THROUGH};
use crate::request::Failure;
use crate::slots::{META, ShardId, Slot};
use crate::storage;

/// A single message, unpacked from its envelope or its stored row.
pub(super) struct InboundMessage {
    pub(super) from: Address,
    pub(super) to: Address,
    pub(super) command: u16,
    pub(super) body: Bytes,
    pub(super) refused: Option<Refused>,
    /// Time of the record that sent it.
    pub(super) sent: Time,
}

impl InboundMessage {
    /// The message of a stored row. A timer is one from the entity to itself.
    pub(super) fn of(key: &Bytes, row: WakeUp) -> Self {
        Self {
            from: row.from.unwrap_or_else(|| row.to.clone()),
            to: row.to,
            command: row.command,
            body: row.body.into(),
            refused: row.refused,
            // The handler's time is never before the due time, even if the clock has been set back since.
            sent: storage::wake_up_at(key).expect("written by `accept`"),
        }
    }
}

impl Executor {
    /// Handles the next message of a link exactly once: whatever the handler returns, the record that holds its effects
    /// also advances the link.
    pub(super) fn message(
        &mut self,
        ledger: &mut dyn Ledger,
        from: ShardId,
        fetched: &FetchedRows,
    ) -> AttemptResult {
        let message = self.head_message(from);
        let caller = Caller::Entity(message.from.clone());
        let is_held = self.quarantines.holds(&message.to, Some(&message.from));
        let attempt = if is_for_shard(&message.from) && is_for_shard(&message.to) {
            self.next_time(message.sent);
            if let Err(awaited) = self.control(from, decode(&message.body)) {
                self.splits.waiting.insert(from, awaited);
                return AttemptResult::Done;
            }
            AttemptResult::Done
        } else if is_held && !self.has_parking_room(&message.to.key) {
            // The link must not block until an operator releases the entity.
            self.give_up(&message, &Failure::Quarantined.problem());
            AttemptResult::Done
        } else if self.needs_mailbox(from, &message) {
            self.load.count(&message.to, self.now);
            self.divert(from, message);
            return AttemptResult::Done;
        } else if is_held {
            let (key, row) = self.store_message(from, message);
            self.quarantines.park(key, row);
            return AttemptResult::Done;
        } else if self.has_key(&message.to.key) {
            self.load.count(&message.to, self.now);
            let may_wait = self.has_parking_room(&message.to.key);
            let Some(attempt) = self.handle(ledger, &message, &caller, fetched, may_wait) else {
                return self.message(ledger, from, fetched);
            };
            attempt
        } else {
            self.forward(from, message, &caller)
        };
        let AttemptResult::Done = attempt else { return attempt };
        self.advance_link(from);
        AttemptResult::Done
    }

    /// Advances a link by one message, in the open record.
    pub(super) fn advance_link(&mut self, from: ShardId) {
        self.inbox.advance(from);
        self.mailboxes.running.remove(&from);
        self.resume_links(LinkWaitReason::Link(from));
        if probe::mutant!(AckEarly) && from != self.setup.shard {
            let number = self.inbox.handled(from);
            self.outputs.push_back(ExecutorOutput::Acknowledge { to: from, number });
        }
        self.batch.commands += 1;
        if self.inbox.head(from).is_some() {
            self.queue.push(WorkItem::Link(from));
        } else {
            self.inbox.leave_line(from);
        }
    }

    /// Forwards a message to the shard that has taken over the slot of its receiver.
    fn forward(
        &mut self,
        link: ShardId,
        message: InboundMessage,
        caller: &Caller,
    ) -> AttemptResult {
        let InboundMessage { from, to, command, body, refused, sent } = message;
        // The shard's messages to itself were already sent to the child with the handover.
        let is_due = link != self.setup.shard;
        if is_due && !self.may_send(caller) {
            return AttemptResult::Postpone;
        }
        self.next_time(sent);
        if is_due {
            probe::sometimes!(MessageForwarded);
            let heir = self.setup.directory.heir(self.setup.shard, Slot::of(&to.key));
            let (kind, body, targets) = (to.kind, body.to_vec(), vec![to.key]);
            let parcel = Parcel { from, kind, command, body, targets, refused };
            self.batch.send_traced(heir, parcel, self.spans.context());
        }
        AttemptResult::Done
    }

    pub(super) fn head_message(&self, from: ShardId) -> InboundMessage {
        let (envelope, n) = self.inbox.head(from).expect("a link in line has a head");
        let (parcel, key) = envelope.message(n).expect("envelopes are never empty");
        InboundMessage {
            from: parcel.from.clone(),
            to: Address { kind: parcel.kind, key: key.to_vec() },
            command: parcel.command,
            body: Bytes::copy_from_slice(&parcel.body),
            refused: parcel.refused.clone(),
            sent: envelope.time,
        }
    }

    /// Handles a wake-up that is due, or the first message of a mailbox, exactly once: the record that holds the effects
    /// also removes it.
    pub(super) fn wake_up(
        &mut self,
        ledger: &mut dyn Ledger,
        key: &Bytes,
        fetched: &FetchedRows,
    ) -> AttemptResult {
        if self.set_aside(key) {
            self.spans.put_off(key, None);
            return AttemptResult::Done;
        }
        let row = self.due[key].clone();
        let caller = row.from.clone().map_or(Caller::Itself, Caller::Entity);
        let Some(attempt) =
            self.handle(ledger, &InboundMessage::of(key, row), &caller, fetched, true)
        else {
            return self.wake_up(ledger, key, fetched);
        };
        match attempt {
            AttemptResult::Done => {
                probe::sometimes!(WokenUp);
                self.take_due(key);
                self.batch.write(key.clone(), None);
                self.batch.commands += 1;
            }
            // A timer may wait for long, and the messages in its mailbox must not.
            AttemptResult::Postpone | AttemptResult::Hold if caller == Caller::Itself => {
                self.leave_mailbox(key, &self.due[key].clone());
            }
            AttemptResult::Postpone
            | AttemptResult::Hold
            | AttemptResult::Miss(_)
            | AttemptResult::Detached => {}
        }
        attempt
    }

    /// Drops, parks or defers a due row that must not run now. Returns whether it did.
    fn set_aside(&mut self, key: &Bytes) -> bool {
        let row = &self.due[key];
        if self.discarded.remove(key) {
            self.take_due(key);
        } else if self.quarantines.holds(&row.to, row.from.as_ref()) {
            let row = self.take_due(key);
            self.quarantines.park(key.clone(), row);
        } else {
            return self.wait_in_mailbox(key);
        }
        true
    }

    /// Runs the handler of a message. None if it has panicked or cannot run: the work is then retried, or parked.
    fn handle(
        &mut self,
        ledger: &dyn Ledger,
        message: &InboundMessage,
        caller: &Caller,
        fetched: &FetchedRows,
        may_wait: bool,
    ) -> Option<AttemptResult> {
        if let Some(problem) = self.why_undeliverable(message) {
            self.give_up(message, &problem);
            return Some(AttemptResult::Done);
        }
        let run = CommandRun {
            to: &message.to,
            place: self.entities.place(&message.to),
            caller,
            command: message.command,
            body: &message.body,
            after: message.sent,
        };
        match self.execute(ledger, &run, fetched) {
            CommandResult::Miss(want) => return Some(AttemptResult::Miss(want)),
            CommandResult::Detached => return Some(AttemptResult::Detached),
            CommandResult::Replied { effects, changed, time, .. } => {
                if !effects.messages.is_empty() && !self.may_send(caller) {
                    probe::sometimes!(Postponed);
                    return Some(AttemptResult::Postpone);
                }
                self.accept(&run, effects, changed, time);
            }
            CommandResult::Refused { refusal, .. } => {
                let command = self.command_entry(message).problem;
                let problem = command(&refusal).expect("encoded by the contract's entity");
                self.give_up(message, &problem);
            }
            CommandResult::Failed(Failure::Overloaded) => {
                self.is_backing_off = true;
                return Some(AttemptResult::Postpone);
            }
            CommandResult::Failed(Failure::Malformed) if self.is_application_upgrading() => {
                if matches!(caller, Caller::Itself) {
                    return Some(AttemptResult::Hold);
                }
                let since = message.sent.max(*self.release_missed_at.get_or_insert(self.now));
                if self.now < since + FINALIZE_GRACE {
                    self.is_backing_off = true;
                    return Some(AttemptResult::Postpone);
                }
                self.give_up(message, &entity::operation::not_finalized());
            }
            CommandResult::Panicked(text) => {
                return self.failed(message, &run, &Failure::Panicked, &text, may_wait);
            }
            CommandResult::Failed(failure) => {
                return self.failed(message, &run, &failure, "", may_wait);
            }
        }
        Some(AttemptResult::Done)
    }

    /// The problem of a message that this program has no handler for.
    fn why_undeliverable(&self, message: &InboundMessage) -> Option<Problem> {
        let kind = message.to.kind;
        let is_missing = self.setup.registry.kind(kind).is_none();
        // This leaves no dead letter, because a redrive would run a step that its saga has abandoned. So it is logged.
        if is_missing && message.refused.is_some() {
            tracing::warn!(
                code = "service_missing",
                from = self.show(&message.from),
                kind,
                "a message or saga step counts as refused, because the program lacks its kind; add that service"
            );
        }
        if is_missing && APPLICATION_TAGS.contains(&kind) {
            let (service, needed) = ("of the sender".into(), format!("the kind with id {kind}"));
            return Some(ApplicationError::ServiceMissing { service, needed }.problem());
        }
        (!self.is_understood(message)).then(|| Failure::Malformed.problem())
    }

    /// Keeps failed work that a corrected program could run, and treats any other as undeliverable.
    fn failed(
        &mut self,
        message: &InboundMessage,
        run: &CommandRun<'_>,
        failure: &Failure,
        panic: &str,
        may_wait: bool,
    ) -> Option<AttemptResult> {
        let may_wait = may_wait && self.setup.shard != META && !probe::mutant!(QuarantineDropsWork);
        // A sender that has asked for refusals gets one, like the caller of a request.
        if may_wait && *failure == Failure::Panicked && message.refused.is_none() {
            self.note_panic(run, panic);
        } else if may_wait && *failure == Failure::Unreadable {
            let cause = "cannot load the state: it is damaged, or its Default or upgrade panics";
            self.quarantine_for(run, cause);
        } else if may_wait && *failure == Failure::Quarantined {
            self.quarantine_partly(run, "is disabled until this node is restarted");
        } else {
            self.give_up(message, &failure.problem());
            return Some(AttemptResult::Done);
        }
        None
    }

    /// Requeues the work that waits for a shorter outbox or fewer wake-ups, when there is room or its pause is over.
    pub(super) fn resume_postponed(&mut self) {
        let Some(until) = self.postponed_until() else { return };
        if until > self.now && (self.is_outbox_full() || self.is_backing_off) {
            return;
        }
        self.let_through = if self.is_outbox_full() { LET_THROUGH } else { 0 };
        self.is_backing_off = false;
        self.queue.resume_postponed();
    }

    /// When postponed work is retried. A clock that was set back does not delay that.
    pub(super) fn postponed_until(&self) -> Option<Time> {
        self.queue.postponed_since().map(|it| it.min(self.now) + resend_after())
    }

    fn is_application_upgrading(&self) -> bool {
        self.setup
            .registry
            .catalog()
            .is_some_and(|it| it.release > self.setup.release.application())
    }

    fn is_outbox_full(&self) -> bool {
        self.outbox.bytes() > self.setup.knobs.outbox_bytes_hard
    }

    /// Whether a handler's messages may enter the outbox. A full outbox lets a few through, but none of wake-ups, which
    /// could fill it without end.
    fn may_send(&mut self, caller: &Caller) -> bool {
        if !self.is_outbox_full() {
            return true;
        }
        let is_let_through = self.let_through > 0
            && !matches!(caller, Caller::Itself)
            && !probe::mutant!(FullForEver);
        if is_let_through {
            probe::sometimes!(LetThrough);
            self.let_through -= 1;
        }
        is_let_through
    }

    fn is_understood(&self, message: &InboundMessage) -> bool {
        let key = &message.to.key;
        self.setup.registry.kind(message.to.kind).is_some_and(|family| {
            let is_key = key.len() <= ENTITY_KEY_BYTES_MAX && (family.is_key)(key);
            is_key && family.command(message.command).is_some()
        })
    }

    fn command_entry(&self, message: &InboundMessage) -> &Entry {
        let command = self.family(message.to.kind).command(message.command);
        command.expect("looked up before it ran")
    }

    /// Handles an undeliverable message: notifies its sender, if that asked for it; otherwise stores
    /// a dead letter.
    pub(super) fn give_up(&mut self, message: &InboundMessage, problem: &Problem) {
        self.spans.give_up(problem.class.code, message.refused.is_some());
        if let Some(refused) = &message.refused {
            probe::sometimes!(RefusalReturned);
            let parcel = Parcel {
                from: message.to.clone(),
                kind: message.from.kind,
                command: refused.command,
                body: refused.body.clone(),
                targets: vec![message.from.key.clone()],
                refused: None,
            };
            let to = self.setup.directory.shard_of(&message.from.key);
            self.batch.send_traced(to, parcel, self.spans.context());
            return;
        }
        if probe::mutant!(LetterDropped) {
            return;
        }
        probe::sometimes!(LetterDied);
        let at = self.next_time(message.sent);
        let letter = DeadLetter {
            from: message.from.clone(),
            to: message.to.clone(),
            command: message.command,
            body: message.body.to_vec(),
            at,
            code: problem.class.code.to_owned(),
            detail: problem.detail.clone(),
        };
        let id = Id::of_record(at, self.setup.shard.0, 0);
        self.write_row(storage::dead_letter(id), Some(encode(&letter, self.setup.release)));
        self.count_dead_letters(1);
    }

    pub(super) fn count_dead_letters(&mut self, change: i64) {
        self.counters.dead_letters = self.counters.dead_letters.saturating_add_signed(change);
        self.batch.write(storage::counters(), Some(encode(&self.counters, self.setup.release)));
    }
}
