//! Handling of one request, from its id to its answer.

use entity::limits::{BODY_BYTES_MAX, ENTITY_KEY_BYTES_MAX};
use entity::registry::{Family, Outcome, Ran};
use entity::transaction::Want;
use entity::{Address, Durability, Key, Time};

use super::interface::Admission;
use super::journals::Stage;
use super::keys::{Use, Used};
use super::operate::{Missing, is_for_shard, is_understood};
use super::replies::{Known, Storage};
use super::run::{Executed, Run, absolute};
use super::shard::{Executor, Phase};
use super::stored::QuarantineState;
use super::turns::Attempt;
use super::view::{Committed, FetchedRows, Reader};
use super::waiting::Waiting;
use crate::ledger::Ledger;
use crate::limits::KEY_BYTES_MAX;
use crate::reply::{self, Reply};
use crate::request::{Answer, CHECKPOINT_BYTES_MAX, Failure, Request, RequestId, Verb};
use crate::slots::{ShardId, Slot};

impl Executor {
    /// Admission control: checks the shard's phase and load, and the request's size and tag.
    pub(super) fn admit(&self, request: &Request) -> Result<(), Failure> {
        if !matches!(self.phase, Phase::Serving) || !self.has_shard_of(&request.to) {
            return Err(Failure::Moved);
        }
        let is_command = matches!(request.verb, Verb::Command(_));
        let knobs = &self.setup.knobs;
        let is_full = is_command && self.outbox.bytes() > knobs.outbox_bytes_soft;
        let has_no_room = !self.queue.has_room_for(request, knobs.queue_max);
        probe::sometimes!(OutboxFull, is_full);
        probe::sometimes!(QueueFull, has_no_room);
        if is_full || has_no_room || probe::buggify!(RequestRefused) {
            return Err(Failure::Overloaded);
        }
        within("entity's name", request.to.key.len(), ENTITY_KEY_BYTES_MAX)?;
        within("body", request.body.len(), BODY_BYTES_MAX)?;
        if let Verb::Command(id @ RequestId::Outside { key, .. }) = &request.verb {
            within("Idempotency-Key", key.len(), KEY_BYTES_MAX)?;
            within("request", id.checkpoint().len(), CHECKPOINT_BYTES_MAX)?;
        }
        if is_for_shard(&request.to) {
            return if is_understood(request) { Ok(()) } else { Err(Failure::Malformed) };
        }
        let family = self.setup.registry.kind(request.to.kind).ok_or(Failure::Malformed)?;
        if self.is_inspection(request) && (family.is_key)(&request.to.key) {
            return Ok(());
        }
        let known =
            if is_command { family.command(request.tag) } else { family.query(request.tag) };
        let known = known.filter(|_| (family.is_key)(&request.to.key));
        let known = known.ok_or(Failure::Malformed)?;
        let is_keyed = matches!(request.verb, Verb::Command(RequestId::Outside { .. }));
        match self.admission {
            Admission::None if is_command => Err(Failure::Overloaded),
            // A repeat needs no space, so a command with an idempotency key is refused only after its lookup.
            Admission::Freeing if !known.frees_space && !is_keyed => {
                probe::sometimes!(StorageFullReported);
                Err(Failure::StorageFull)
            }
            Admission::All | Admission::None | Admission::Freeing => Ok(()),
        }
    }

    /// Whether the disk is too full for a command that has been admitted.
    fn lacks_space_for(&self, request: &Request) -> bool {
        matches!(self.admission, Admission::Freeing)
            && !is_for_shard(&request.to)
            && self.family(request.to.kind).command(request.tag).is_some_and(|it| !it.frees_space)
    }

    fn has_shard_of(&self, address: &Address) -> bool {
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
        request: &Request,
        id: &RequestId,
        fetched: &FetchedRows,
    ) -> Attempt {
        let slot = Slot::of(&request.to.key);
        let usage = match self.look_up(ledger, slot, id, fetched) {
            Ok(LookedUp::New(Some(_))) if self.lacks_space_for(request) => {
                return self.settle(ticket, Answer::Failure(Failure::StorageFull));
            }
            Ok(LookedUp::New(usage)) => usage,
            Ok(LookedUp::Known(
                answer @ (Answer::Outcome(_) | Answer::Failure(Failure::Repeated(_))),
            )) => {
                // The record of the first attempt may still be in flight.
                return self.settle_effect(ticket, answer);
            }
            Ok(LookedUp::Known(answer)) => return self.settle(ticket, answer),
            Err(want) => return Attempt::Miss(want),
        };
        let (outcome, time) = match self.effect(ledger, request, fetched) {
            Ok(done) => done,
            Err(Missing::Row(want)) => return Attempt::Miss(want),
            Err(Missing::Detached) => return Attempt::Detached,
            Err(Missing::Failure(failure)) => {
                return self.settle(ticket, Answer::Failure(failure));
            }
        };
        self.keep_reply(request, id, usage, time, &outcome);
        self.settle_effect(ticket, Answer::Outcome(outcome))
    }

    /// Executes a new command, and adds its effects to the open record.
    fn effect(
        &mut self,
        ledger: &dyn Ledger,
        request: &Request,
        fetched: &FetchedRows,
    ) -> Result<(Outcome, Time), Missing> {
        if is_for_shard(&request.to) {
            let outcome = self.obey(ledger, request, fetched)?;
            return Ok((outcome, self.next_time(Time::default())));
        }
        let run = Run {
            to: &request.to,
            place: self.entities.place(&request.to),
            caller: &request.caller,
            command: request.tag,
            body: &request.body,
            after: Time::default(),
        };
        if self.journals.open.get(run.to).is_some_and(|it| matches!(it.stage, Stage::Refused)) {
            return Err(Missing::Failure(Failure::StorageFull));
        }
        match self.execute(ledger, &run, fetched) {
            Executed::Miss(want) => Err(Missing::Row(want)),
            Executed::Detached => {
                let known = self.family(run.to.kind).command(run.command);
                let is_refusable = known.is_some_and(|it| !it.frees_space);
                if let Some(journal) = self.journals.open.get_mut(run.to) {
                    journal.is_refusable = is_refusable;
                }
                Err(Missing::Detached)
            }
            Executed::Panicked(_) => Err(Missing::Failure(Failure::Panicked)),
            Executed::Failed(failure) => Err(Missing::Failure(failure)),
            Executed::Refused { refusal, time } => Ok((Outcome::Refusal(refusal), time)),
            Executed::Replied { reply, time, effects, changed } => {
                self.accept(&run, effects, changed, time);
                Ok((Outcome::Reply(reply), time))
            }
        }
    }

    /// Looks up whether a command was handled before.
    fn look_up(
        &mut self,
        ledger: &dyn Ledger,
        slot: Slot,
        id: &RequestId,
        fetched: &FetchedRows,
    ) -> Result<LookedUp, Want> {
        let (now, sealer) = (self.time.max(self.now), &self.setup.registry.settings.sealer);
        match id {
            RequestId::Inside { sender, number, birth, acknowledged } => {
                self.replies.acknowledge(*sender, *acknowledged, now);
                Ok(match self.replies.look_up(*sender, *number, *birth, now) {
                    Known::New => LookedUp::New(None),
                    Known::Handled(outcome) => LookedUp::Known(
                        reply::open(sealer, outcome)
                            .map_or(Answer::Failure(Failure::Expired), Answer::Outcome),
                    ),
                    Known::Forgotten => LookedUp::Known(Answer::Failure(Failure::Expired)),
                    Known::TooMany => LookedUp::Known(Answer::Failure(Failure::Overloaded)),
                })
            }
            RequestId::Outside { account, key, fingerprint, .. } => {
                let (reader, checkpoint) = (self.reader(ledger, fetched), id.checkpoint());
                let used = Used { slot, account: *account, key, fingerprint, checkpoint, sealer };
                super::keys::look_up(&reader, &self.key_expiry, &used, now)
            }
        }
    }

    fn keep_reply(
        &mut self,
        request: &Request,
        id: &RequestId,
        usage: Option<Use>,
        time: Time,
        outcome: &Outcome,
    ) {
        match id {
            RequestId::Inside { sender, number, .. } => {
                let (sender, number) = (*sender, *number);
                let is_ephemeral = !is_for_shard(&request.to)
                    && self.durability(&request.to) == Durability::Ephemeral;
                let mut reply = Reply { sender, number, at: time, outcome: outcome.clone() };
                // Such replies are not stored: an ephemeral entity loses its state too, and the child of a split gets
                // its reply rows from the parent.
                if is_ephemeral || self.is_being_filled() {
                    let storage = if self.is_volatile(&request.to) {
                        Storage::Volatile
                    } else {
                        Storage::Memory
                    };
                    return self.replies.keep(reply, storage);
                }
                if self.setup.registry.kind(request.to.kind).is_some_and(Family::has_credentials) {
                    reply.outcome = reply::seal(self.sealer(), reply.outcome);
                }
                let row = self.batch.reply(&reply);
                self.replies.keep(reply, Storage::Row(row));
            }
            RequestId::Outside { account, key, fingerprint, .. } => {
                let slot = Slot::of(&request.to.key);
                let usage = usage.expect("looked up before it ran");
                self.key_expiry.learn(slot, &usage);
                let (sealer, checkpoint) = (self.sealer(), id.checkpoint());
                let used = Used { slot, account: *account, key, fingerprint, checkpoint, sealer };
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
        request: &Request,
        fetched: &FetchedRows,
    ) -> Attempt {
        let answered = if is_for_shard(&request.to) {
            self.report(ledger, request, fetched)
        } else {
            self.ask_entity(ledger, request, fetched)
        };
        match answered {
            Ok(outcome) => self.settle(ticket, Answer::Outcome(outcome)),
            Err(Missing::Row(want)) => Attempt::Miss(want),
            Err(Missing::Detached) => Attempt::Detached,
            Err(Missing::Failure(failure)) => self.settle(ticket, Answer::Failure(failure)),
        }
    }

    fn ask_entity(
        &mut self,
        ledger: &dyn Ledger,
        request: &Request,
        fetched: &FetchedRows,
    ) -> Result<Outcome, Missing> {
        let time = self.time.max(self.now);
        let run = Run {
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
            return Err(Missing::Failure(Failure::Quarantined));
        }
        self.bring_in(ledger, &run, fetched, true)?;
        match self.run_handler(ledger, &run, fetched, time, true).ok_or(Missing::Detached)?.0 {
            Ran::Done { outcome, .. } => Ok(outcome),
            Ran::Miss(want) => Err(Missing::Row(absolute(&request.to, want))),
            Ran::Limit(limit) => Err(Missing::Failure(Failure::Limit(limit))),
            Ran::Panicked(_) => Err(Missing::Failure(Failure::Panicked)),
            Ran::Malformed => Err(Missing::Failure(Failure::Malformed)),
        }
    }

    pub(super) fn reader<'a>(
        &'a self,
        ledger: &'a dyn Ledger,
        fetched: &'a FetchedRows,
    ) -> Reader<'a> {
        Reader { overlay: &self.overlay, fetched, committed: Committed::Ledger(ledger) }
    }

    pub(super) fn family(&self, kind: u16) -> &Family {
        self.setup.registry.kind(kind).expect("checked when the command arrived")
    }

    pub(super) fn durability(&self, address: &Address) -> Durability {
        self.family(address.kind).durability(&address.key)
    }

    /// Advances the hybrid logical clock: later than the last command and than `after`, and not before the node's
    /// clock.
    pub(super) fn next_time(&mut self, after: Time) -> Time {
        let least = if probe::mutant!(ClockBelieved) { self.sealed } else { self.time.max(after) };
        self.time = self.now.max(Time(least.0 + 1));
        self.time
    }

    /// Releases an answer that reports no effect, once all state that it read is durable.
    pub(super) fn settle(&mut self, ticket: u64, answer: Answer) -> Attempt {
        let waiting = Waiting { ticket, answer, effect: false };
        self.hold(waiting);
        Attempt::Done
    }

    /// Releases an answer once its effect is durable.
    fn settle_effect(&mut self, ticket: u64, answer: Answer) -> Attempt {
        let is_refusal = matches!(answer, Answer::Outcome(Outcome::Refusal(_)));
        if is_refusal && probe::mutant!(RefusalEarly) {
            self.answer(ticket, answer);
            return Attempt::Done;
        }
        let waiting = Waiting { ticket, answer, effect: true };
        self.hold(waiting);
        Attempt::Done
    }

    /// Delays an answer until all state that it read is durable. A record already in flight does not prove leadership:
    /// it may have been replicated before the request arrived, and another activation may have begun since. Such an
    /// answer needs a barrier as well.
    pub(super) fn hold(&mut self, waiting: Waiting) {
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
pub(super) enum LookedUp {
    /// The command is new. Holds the bookkeeping of its idempotency key, if it has one.
    New(Option<Use>),
    /// The command is not executed, and gets this answer.
    Known(Answer),
}

fn within(what: &'static str, bytes: usize, bytes_max: usize) -> Result<(), Failure> {
    if bytes > bytes_max { Err(Failure::TooLong { what, bytes_max }) } else { Ok(()) }
}
