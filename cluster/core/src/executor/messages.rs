//! Handling of messages from links and of wake-ups, and the mailboxes of slow entities.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::sync::Arc;

use bytes::Bytes;
use entity::application::ApplicationError;
use entity::kind::APPLICATION_TAGS;
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::registry::RequestDescriptor;
use entity::{Caller, EntityAddress, Id, Problem, Refusal, Time};

use super::interface::ExecutorOutput;
use super::links::{InboundEnvelope, resend_after};
use super::operator::is_for_shard;
use super::run::{CommandResult, CommandRun};
use super::scheduler::{AttemptResult, WorkItem};
use super::shard::Executor;
use super::split::LinkWaitReason;
use super::stored::{StoredWakeUp, decode, encode};
use super::view::FetchedRows;
use crate::envelope::{DeadLetter, Parcel, RefusalCommand};
use crate::ledger::Ledger;
use crate::limits::{FINALIZE_GRACE, LET_THROUGH};
use crate::operator::{MessageLocations, TrackMessages};
use crate::request::ShardFailure;
use crate::slots::{HashSlot, META, ShardId};
use crate::storage;

/// A single message, borrowed from its envelope or its stored row.
pub(super) struct InboundMessage<'a> {
    pub(super) from: &'a EntityAddress,
    pub(super) to: &'a EntityAddress,
    pub(super) command: u16,
    pub(super) body: &'a [u8],
    pub(super) refused: Option<&'a RefusalCommand>,
    /// Time of the record that sent it.
    pub(super) sent: Time,
}

impl<'a> InboundMessage<'a> {
    /// The message of a stored row. A timer is one from the entity to itself.
    pub(super) fn of(key: &Bytes, row: &'a StoredWakeUp) -> Self {
        Self {
            from: row.from.as_ref().unwrap_or(&row.to),
            to: &row.to,
            command: row.command,
            body: &row.body,
            refused: row.refused.as_ref(),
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
        let (envelope, n) = self.link_head(from);
        let (message, caller) = (&envelope.message(n), envelope.caller(n));
        let is_held = self.quarantines.holds(message.to, Some(message.from));
        let attempt = if is_for_shard(message.from) && is_for_shard(message.to) {
            self.next_time(message.sent);
            if let Err(awaited) = self.control(from, decode(message.body)) {
                self.splits.waiting.insert(from, awaited);
                return AttemptResult::Done;
            }
            AttemptResult::Done
        } else if is_held && !self.has_parking_room(&message.to.key) {
            // The link must not block until an operator releases the entity.
            self.give_up(message, &ShardFailure::Quarantined.problem());
            AttemptResult::Done
        } else if self.needs_mailbox(from, message.to) {
            self.load.count(message.to, self.now);
            self.divert(from, message);
            return AttemptResult::Done;
        } else if is_held {
            let (key, row) = self.store_message(from, message);
            self.quarantines.park(key, row);
            return AttemptResult::Done;
        } else if self.has_key(&message.to.key) {
            self.load.count(message.to, self.now);
            let may_wait = self.has_parking_room(&message.to.key);
            let Some(attempt) = self.handle(ledger, message, caller, fetched, may_wait) else {
                return self.message(ledger, from, fetched);
            };
            attempt
        } else {
            self.forward(from, message, caller)
        };
        let AttemptResult::Done = attempt else { return attempt };
        self.advance_link(from);
        AttemptResult::Done
    }

    /// Advances a link by one message, in the open record.
    fn advance_link(&mut self, from: ShardId) {
        self.inbox.advance(from);
        self.mailboxes.running.remove(&from);
        self.resume_links(LinkWaitReason::Link(from));
        if probe::mutant!(AckEarly) && from != self.setup.shard {
            let number = self.inbox.handled(from);
            self.outputs.push_back(ExecutorOutput::Acknowledge { to: from, number });
        }
        self.batch.commands += 1;
        self.batch.messages += 1;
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
        message: &InboundMessage<'_>,
        caller: &Caller,
    ) -> AttemptResult {
        let InboundMessage { from, to, command, body, refused, sent } = *message;
        // The shard's messages to itself were already sent to the child with the handover.
        let is_due = link != self.setup.shard;
        if is_due && !self.may_send(caller) {
            return AttemptResult::Postpone;
        }
        self.next_time(sent);
        if is_due {
            probe::sometimes!(MessageForwarded);
            let heir = self.setup.directory.heir(self.setup.shard, HashSlot::of(&to.key));
            let (kind, body, targets) = (to.kind, body.to_vec(), vec![to.key.clone()]);
            let (from, refused) = (from.clone(), refused.cloned());
            let parcel = Parcel { from, kind, command, body, targets, refused };
            self.batch.send_traced(heir, parcel, self.spans.context());
        }
        AttemptResult::Done
    }

    /// The next message of a link: its envelope, and its index in that.
    fn link_head(&self, from: ShardId) -> (Arc<InboundEnvelope>, usize) {
        let (envelope, n) = self.inbox.head(from).expect("a link in line has a head");
        (Arc::clone(envelope), n)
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
            self.spans.defer_trace(key, None);
            return AttemptResult::Done;
        }
        let row = self.due[key].clone();
        let caller = row.from.clone().map_or(Caller::Itself, Caller::Entity);
        let Some(attempt) =
            self.handle(ledger, &InboundMessage::of(key, &row), &caller, fetched, true)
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
            // A postponed timer may wait long, and must not block the messages in its mailbox.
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
        message: &InboundMessage<'_>,
        caller: &Caller,
        fetched: &FetchedRows,
        may_wait: bool,
    ) -> Option<AttemptResult> {
        if let Some(problem) = self.why_undeliverable(message) {
            self.give_up(message, &problem);
            return Some(AttemptResult::Done);
        }
        let run = CommandRun {
            to: message.to,
            place: self.entities.place(message.to),
            caller,
            command: message.command,
            body: message.body,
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
            CommandResult::Failed(ShardFailure::Overloaded) => {
                self.is_backing_off = true;
                return Some(AttemptResult::Postpone);
            }
            CommandResult::Failed(ShardFailure::Malformed) if self.is_application_upgrading() => {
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
                return self.failed(message, &run, &ShardFailure::Panicked, &text, may_wait);
            }
            CommandResult::Failed(failure) => {
                return self.failed(message, &run, &failure, "", may_wait);
            }
        }
        Some(AttemptResult::Done)
    }

    /// The problem of a message that this program has no handler for.
    fn why_undeliverable(&self, message: &InboundMessage<'_>) -> Option<Problem> {
        let kind = message.to.kind;
        let is_missing = self.setup.registry.kind(kind).is_none();
        // This leaves no dead letter, because a redrive would run a step that its saga has abandoned. So it is logged.
        if is_missing && message.refused.is_some() {
            tracing::warn!(
                code = "service_missing",
                from = self.show(message.from),
                kind,
                "a message or saga step counts as refused, because the program lacks its kind; add that service"
            );
        }
        if is_missing && APPLICATION_TAGS.contains(&kind) {
            let (service, needed) = ("of the sender".into(), format!("the kind with id {kind}"));
            return Some(ApplicationError::ServiceMissing { service, needed }.problem());
        }
        (!self.is_understood(message)).then(|| ShardFailure::Malformed.problem())
    }

    /// Keeps failed work that a corrected program could run, and treats any other as undeliverable.
    fn failed(
        &mut self,
        message: &InboundMessage<'_>,
        run: &CommandRun<'_>,
        failure: &ShardFailure,
        panic: &str,
        may_wait: bool,
    ) -> Option<AttemptResult> {
        let may_wait = may_wait && self.setup.shard != META && !probe::mutant!(QuarantineDropsWork);
        // A sender that has requested refusals gets one, like the caller of a request.
        if may_wait && *failure == ShardFailure::Panicked && message.refused.is_none() {
            self.note_panic(run, panic);
        } else if may_wait && *failure == ShardFailure::Unreadable {
            let cause = "cannot load the state: it is damaged, or its Default or upgrade panics";
            self.quarantine_for(run, cause);
        } else if may_wait && *failure == ShardFailure::Quarantined {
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

    fn is_understood(&self, message: &InboundMessage<'_>) -> bool {
        let key = &message.to.key;
        self.setup.registry.kind(message.to.kind).is_some_and(|descriptor| {
            let is_key = key.len() <= ENTITY_KEY_BYTES_MAX && (descriptor.is_key)(key);
            is_key && descriptor.command(message.command).is_some()
        })
    }

    fn command_entry(&self, message: &InboundMessage<'_>) -> &RequestDescriptor {
        let command = self.descriptor(message.to.kind).wrapped(message.command, message.body);
        command.expect("it has run").0
    }

    /// Handles an undeliverable message: notifies its sender, if that requested refusals; otherwise stores a dead letter.
    pub(super) fn give_up(&mut self, message: &InboundMessage<'_>, problem: &Problem) {
        self.spans.give_up(problem.class.code, message.refused.is_some());
        if let Some(refused) = message.refused {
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

// Mailboxes: messages to a slow entity are moved off their link, which avoids head-of-line blocking.
//
// The record that advances the link stores the message among the wake-ups of its slot, and the record that handles it
// removes it. So it survives failovers, splits and backups. Entities with the same key share a mailbox, because sagas
// rely on the order of their messages. After a [quarantine](super::quarantine) a mailbox also orders the timers that
// have waited.

/// Approximate memory of a message besides its bodies, in bytes.
const OVERHEAD_BYTES: usize = 256;

/// The mailboxes of a shard.
#[derive(Default)]
pub(super) struct EntityMailboxes {
    /// Keyed by the receiver's entity key.
    lines: BTreeMap<Vec<u8>, EntityMailbox>,
    bytes: usize,
    /// The links that have waited for mailbox space. Each may add one message, even if another link took the space
    /// first.
    waited: BTreeSet<ShardId>,
    /// Links whose next message ran detached while the mailboxes were full.
    pub(super) running: BTreeSet<ShardId>,
}

/// One mailbox. The keys of its rows sort by time.
struct EntityMailbox {
    /// Key of its first row, which is kept among the due wake-ups.
    first: Bytes,
    rest: BTreeMap<Bytes, StoredWakeUp>,
    /// Whether timers that become due are appended to it, so that they do not overtake older ones.
    takes_timers: bool,
}

impl EntityMailboxes {
    /// The number of mailboxes. None is empty.
    pub(super) fn count(&self) -> usize {
        self.lines.len()
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.lines.contains_key(key)
    }

    pub(super) fn messages(&self) -> usize {
        self.lines.values().map(|it| 1 + it.rest.len()).sum()
    }

    /// The rows of a mailbox after the first one.
    pub(super) fn line(
        &self,
        key: &[u8],
    ) -> impl Iterator<Item = (&Bytes, &StoredWakeUp)> + use<'_> {
        self.lines.get(key).into_iter().flat_map(|it| &it.rest)
    }
}

impl Executor {
    /// Whether a message of a link to this receiver has to go through a mailbox.
    pub(super) fn needs_mailbox(&self, link: ShardId, to: &EntityAddress) -> bool {
        let has_one = self.mailboxes.lines.contains_key(&to.key)
            && !is_for_shard(to)
            && !probe::mutant!(MailboxOvertaken);
        // A message that has run from its link is older than any in the mailbox.
        (has_one || self.queue.is_slow(to) && !probe::mutant!(SlowEntityHoldsLink))
            && !self.mailboxes.running.contains(&link)
    }

    /// Whether the mailboxes have space for another message.
    fn has_mailbox_room(&self) -> bool {
        !probe::mutant!(SlowEntityHoldsLink)
            && self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft
    }

    /// Moves the next message of a link to its mailbox. Without room the link waits, which slows its senders.
    fn divert(&mut self, link: ShardId, message: &InboundMessage<'_>) {
        if !self.mailboxes.waited.remove(&link) && !self.has_mailbox_room() {
            self.mailboxes.waited.insert(link);
            self.splits.waiting.insert(link, LinkWaitReason::Mailbox);
        } else if let Some(work) = self.move_to_mailbox(link, message) {
            self.queue.push(work);
        }
    }

    /// The next message of a link has begun a detached run. Returns the work that will take its result.
    pub(super) fn release_link(&mut self, link: ShardId) -> WorkItem {
        if self.has_mailbox_room() && !self.mailboxes.running.contains(&link) {
            let (envelope, n) = self.link_head(link);
            let first = self.move_to_mailbox(link, &envelope.message(n));
            return first.expect("or it would not have run");
        }
        self.mailboxes.running.insert(link);
        WorkItem::Link(link)
    }

    /// Returns the work for the message, if it is the first one in its mailbox.
    fn move_to_mailbox(&mut self, link: ShardId, message: &InboundMessage<'_>) -> Option<WorkItem> {
        let (key, row) = self.store_message(link, message);
        self.add_to_mailbox(key, row)
    }

    /// Stores the next message of a link among the wake-ups, and advances the link.
    fn store_message(
        &mut self,
        link: ShardId,
        message: &InboundMessage<'_>,
    ) -> (Bytes, StoredWakeUp) {
        let InboundMessage { from, to, command, body, refused, sent } = *message;
        let at = self.next_time(sent);
        let key =
            storage::wake_up(HashSlot::of(&to.key), at, Id::of_record(at, self.setup.shard.0, 0));
        let (to, from, refused) = (to.clone(), Some(from.clone()), refused.cloned());
        let row = StoredWakeUp { to, command, body: body.into(), from, refused };
        self.batch.write(key.clone(), Some(encode(&row, self.setup.release)));
        self.spans.defer_trace(&key, self.inbox.head(link).and_then(|(it, n)| it.trace(n)));
        self.advance_link(link);
        (key, row)
    }

    /// After loading: takes the messages out of the wake-ups, and with them the due timers of released entities.
    pub(super) fn load_mailboxes(&mut self) {
        let (quarantines, now, is_paused) = (&self.quarantines, self.now, self.holds_wake_ups);
        let rows = self.wake_ups.extract(|at, it| {
            it.from.is_some() || at <= now && !is_paused && quarantines.was_released(&it.to)
        });
        for (key, row) in rows {
            if let Some(work) = self.add_to_mailbox(key, row) {
                self.queue.push(work);
            }
        }
    }

    /// Puts rows that were parked into the mailbox of their key.
    pub(super) fn refill_mailbox(&mut self, of: &[u8], rows: BTreeMap<Bytes, StoredWakeUp>) {
        for (key, row) in rows {
            if let Some(work) = self.add_to_mailbox(key, row) {
                self.queue.push(work);
            }
        }
        self.mailboxes.lines.get_mut(of).expect("something was parked").takes_timers = true;
    }

    /// Puts a due row into its mailbox if older work waits there. Returns whether it has.
    fn wait_in_mailbox(&mut self, key: &Bytes) -> bool {
        let has_to_wait = self.mailboxes.lines.get(&self.due[key].to.key).is_some_and(|line| {
            if line.first == *key {
                line.rest.keys().next().is_some_and(|it| it < key)
            } else {
                line.takes_timers
            }
        });
        if has_to_wait {
            let row = self.take_due(key);
            let first = self.add_to_mailbox(key.clone(), row);
            assert!(first.is_none(), "older work is first");
        }
        has_to_wait
    }

    /// Takes a row out of those that are due.
    fn take_due(&mut self, key: &Bytes) -> StoredWakeUp {
        let row = self.due.remove(key).expect("it stands in line");
        self.leave_mailbox(key, &row);
        row
    }

    /// If a row is the first of its mailbox, schedules the next one.
    fn leave_mailbox(&mut self, key: &Bytes, row: &StoredWakeUp) {
        let line = self.mailboxes.lines.get_mut(&row.to.key);
        let Some(line) = line.filter(|it| it.first == *key) else { return };
        self.mailboxes.bytes -= bytes_of(row);
        if let Some((key, next)) = line.rest.pop_first() {
            line.first = key.clone();
            // It goes to the entity's own queue: in the shard's queue, a mailbox would drain more slowly than its links
            // fill it.
            self.queue.push_to(&next.to, WorkItem::WakeUp(key.clone()), self.flight.committed);
            self.due.insert(key, next);
        } else {
            self.mailboxes.lines.remove(&row.to.key);
        }
        if self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft {
            self.resume_links(LinkWaitReason::Mailbox);
        }
    }

    fn add_to_mailbox(&mut self, key: Bytes, row: StoredWakeUp) -> Option<WorkItem> {
        self.mailboxes.bytes += bytes_of(&row);
        if let Some(line) = self.mailboxes.lines.get_mut(&row.to.key) {
            line.takes_timers |= row.from.is_none();
            line.rest.insert(key, row);
            return None;
        }
        let line = EntityMailbox {
            first: key.clone(),
            rest: BTreeMap::new(),
            takes_timers: row.from.is_none(),
        };
        self.mailboxes.lines.insert(row.to.key.clone(), line);
        self.due.insert(key.clone(), row);
        Some(WorkItem::WakeUp(key))
    }
}

/// The memory of a message, in bytes. Timers count as zero, since their number has its own limit.
pub(super) fn bytes_of(row: &StoredWakeUp) -> usize {
    let refused = row.refused.as_ref().map_or(0, |it| it.body.len());
    if row.from.is_some() { OVERHEAD_BYTES + row.body.len() + refused } else { 0 }
}

// Tracking of the messages that a shard has sent to one key, until they are handled.
//
// An acknowledged message may have been forwarded after a split, or moved to a mailbox. So the caller visits each shard
// that has had the slot, in the order of the splits, and waits there for the envelopes that it finds at first.

impl Executor {
    pub(super) fn track(&self, TrackMessages { key, previous }: TrackMessages) -> MessageLocations {
        let (own, directory, slot) = (self.setup.shard, &self.setup.directory, HashSlot::of(&key));
        // For a shard that has never had the slot, this is the first one that has.
        let heir = |of: &ShardId| (*of != directory.shard(slot)).then(|| directory.heir(*of, slot));
        let next = heir(&own);
        // A handover moves the messages of the shard's link to itself into new envelopes.
        let mut envelopes = if let Some(previous) = previous.filter(|it| it.next == next) {
            previous.envelopes
        } else {
            let last = self.outbox.unacknowledged();
            let receivers = successors(next.or(Some(own)), heir);
            receivers.filter_map(|to| Some((to, *last.get(&to)?))).collect()
        };
        envelopes.retain(|(to, number)| !self.outbox.is_acknowledged(*to, *number));
        MessageLocations { envelopes, has_mailbox: self.mailboxes.contains(&key), next }
    }
}
