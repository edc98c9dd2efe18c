//! The commands that every entity handles: calls and their outcomes, named timers, and expiry.
//!
//! They wrap the commands of services, so links, mailboxes, splits, quarantines and backups treat them as any other
//! message or wake-up. A call whose handler panics therefore waits for a corrected program, and is no refusal.
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]

use std::panic::resume_unwind;
use std::time::Duration;

use bytes::Bytes;

use crate::active::caught;
use crate::call::{CallOutcome, EncodedCommand, ReplyAddress};
use crate::limits::{OUTCOME_BYTES_MAX, SCAN_ROWS_MAX};
use crate::registry::{EncodedOutcome, EntityActivation, HandlerResult, UndecodableRequest};
use crate::transaction::{
    EntityRowType, HandlerEffects, ScanOrder, Transaction, TransactionLimit, TransactionScope,
};
use crate::{Caller, Data, Id, Problem, Release, Time, data};

/// A command that every entity handles.
#[data(json, release = 5)]
pub enum SystemCommand {
    /// Runs a command, and sends its outcome to the sender.
    Call { command: EncodedCommand, then: EncodedCommand },
    /// Runs a query, and sends its outcome to the sender.
    Ask { query: EncodedCommand, then: EncodedCommand },
    /// Runs the continuation of a call.
    Reply { then: EncodedCommand, outcome: CallOutcome },
    /// Runs the command of a named timer, unless that was cancelled or replaced.
    Timer { name: String, id: Id, command: EncodedCommand },
    /// Deletes the entity, unless a later command has postponed that.
    Expire { id: Id },
    /// Does what follows every command, without one: for entities that were stored before their kind got an expiry or an
    /// index.
    Refresh,
}

impl SystemCommand {
    /// Its tag, which no service can use.
    pub const TAG: u16 = u16::MAX;

    /// The request that it wraps, and whether that is a query.
    pub fn into_request(self) -> Option<(EncodedCommand, bool)> {
        match self {
            Self::Call { command, .. }
            | Self::Reply { then: command, .. }
            | Self::Timer { command, .. } => Some((command, false)),
            Self::Ask { query, .. } => Some((query, true)),
            Self::Expire { .. } | Self::Refresh => None,
        }
    }

    /// Encodes it. The previous release of roost lacks it, so the handler is refused until the cluster is finalized.
    pub(crate) fn body(&self, release: Release) -> Bytes {
        if !release.is_finalized() {
            resume_unwind(Box::new(UndecodableRequest));
        }
        self.encoded(release)
    }
}

/// The second byte of the key of an [`EntityRowType::System`] row.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum SystemRow {
    /// A [`TimerRow`], by its name.
    Timer = 0,
    /// The [`TimerRow`] of the entity's expiry.
    Expiry = 1,
    /// The entry that was last sent to an index of actors, by the name of that.
    Published = 2,
    /// How far the index of a table is filled, by its tag.
    Filled = 3,
}

impl SystemRow {
    pub(crate) fn key(self, rest: &[u8]) -> Vec<u8> {
        [&[EntityRowType::System as u8, self as u8], rest].concat()
    }
}

/// The wake-up that is valid for a timer. Any other one with its name does nothing.
#[data]
struct TimerRow {
    at: Time,
    id: Id,
}

/// The work of one transaction on a typed entity.
#[derive(Clone, Copy)]
pub(crate) enum EntityWork<'a> {
    Command(u16, &'a [u8]),
    Delete,
    Refresh,
}

/// An entity in memory, as system commands need it. Their code is then compiled once, and not for each kind.
pub(crate) trait Transact: EntityActivation {
    fn transact(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut HandlerEffects,
        work: EntityWork<'_>,
    ) -> HandlerResult;

    /// The problem of a refusal that one of its handlers has just encoded.
    fn problem(&self, tag: u16, is_query: bool, refusal: &[u8]) -> Problem;
}

/// Handles a system command.
pub(crate) fn run(
    entity: &dyn Transact,
    scope: &TransactionScope<'_>,
    effects: &mut HandlerEffects,
    body: &[u8],
) -> HandlerResult {
    let Ok(command) = SystemCommand::decode(body) else { return HandlerResult::Malformed };
    match command {
        SystemCommand::Call { command, then } => {
            call(entity, scope, effects, &command, false, then)
        }
        SystemCommand::Ask { query, then } => call(entity, scope, effects, &query, true, then),
        SystemCommand::Reply { then, outcome } => {
            effects.outcome = Some(outcome);
            entity.transact(scope, effects, EntityWork::Command(then.tag, &then.body))
        }
        SystemCommand::Timer { name, id, command } => {
            let work = EntityWork::Command(command.tag, &command.body);
            fire(entity, scope, effects, &SystemRow::Timer.key(name.as_bytes()), id, work)
        }
        SystemCommand::Expire { id } => {
            fire(entity, scope, effects, &SystemRow::Expiry.key(&[]), id, EntityWork::Delete)
        }
        SystemCommand::Refresh => entity.transact(scope, effects, EntityWork::Refresh),
    }
}

/// Runs a request, and sends its outcome in the same transaction.
fn call(
    entity: &dyn Transact,
    scope: &TransactionScope<'_>,
    effects: &mut HandlerEffects,
    request: &EncodedCommand,
    is_query: bool,
    then: EncodedCommand,
) -> HandlerResult {
    let Caller::Entity(to) = scope.caller.clone() else { return HandlerResult::Malformed };
    let (address, untouched) = (ReplyAddress { to, then }, effects.clone());
    let mut ran = if is_query {
        entity.ask(scope, request.tag, &request.body)
    } else {
        entity.transact(scope, effects, EntityWork::Command(request.tag, &request.body))
    };
    if let HandlerResult::Done { outcome: EncodedOutcome::Reply(reply), .. } = &ran {
        match send(scope, effects, &address, &CallOutcome::Reply { bytes: reply.to_vec() }) {
            HandlerResult::Done { .. } => return ran,
            unsent @ (HandlerResult::Miss(_)
            | HandlerResult::Limit(_)
            | HandlerResult::Panicked(_)
            | HandlerResult::Malformed) => ran = unsent,
        }
    }
    let outcome = match ran {
        HandlerResult::Done { outcome, .. } => {
            let refusal = outcome.bytes();
            let problem = entity.problem(request.tag, is_query, refusal).into();
            let refusal = (refusal.len() <= OUTCOME_BYTES_MAX / 2).then(|| refusal.to_vec());
            CallOutcome::Failed { problem, refusal }
        }
        HandlerResult::Limit(limit) => CallOutcome::failed(
            limit.class().because("The call has reached a limit, and has changed nothing."),
        ),
        HandlerResult::Miss(_) | HandlerResult::Panicked(_) | HandlerResult::Malformed => {
            return ran;
        }
    };
    *effects = untouched;
    send(scope, effects, &address, &outcome)
}

fn send(
    scope: &TransactionScope<'_>,
    effects: &mut HandlerEffects,
    address: &ReplyAddress,
    outcome: &CallOutcome,
) -> HandlerResult {
    if outcome.bytes() > OUTCOME_BYTES_MAX {
        return HandlerResult::Limit(TransactionLimit::ReplyBytes);
    }
    without_handler(&mut || {
        Transaction::new(scope, effects).send_outcome(address.clone(), outcome.clone());
    })
}

/// Does the work of a timer, if the wake-up is still the valid one. A wake-up that was due already stays in its queue
/// when its timer is cancelled.
fn fire(
    entity: &dyn Transact,
    scope: &TransactionScope<'_>,
    effects: &mut HandlerEffects,
    key: &[u8],
    id: Id,
    work: EntityWork<'_>,
) -> HandlerResult {
    let mut is_valid = false;
    let checked = without_handler(&mut || {
        let mut transaction = Transaction::new(scope, effects);
        is_valid = transaction.timer(key).is_some_and(|it| it.id == id)
            || probe::mutant!(CancelledTimerFires);
        if is_valid {
            transaction.put(key.to_vec(), None);
        }
    });
    if is_valid && matches!(checked, HandlerResult::Done { .. }) {
        entity.transact(scope, effects, work)
    } else {
        checked
    }
}

fn without_handler(work: &mut dyn FnMut()) -> HandlerResult {
    caught(usize::MAX, &mut || {
        work();
        Ok(no_reply())
    })
}

pub(crate) fn no_reply() -> EncodedOutcome {
    EncodedOutcome::Reply(().encoded(Release::NEWEST))
}

impl Transaction<'_> {
    pub(crate) fn send_system(&mut self, kind: u16, key: Vec<u8>, command: &SystemCommand) {
        let body = command.body(self.release());
        self.send(kind, SystemCommand::TAG, body, &mut std::iter::once(key), None);
    }

    pub(crate) fn send_outcome(&mut self, address: ReplyAddress, outcome: CallOutcome) {
        let ReplyAddress { to, then } = address;
        self.send_system(to.kind, to.key, &SystemCommand::Reply { then, outcome });
    }

    fn timer(&self, key: &[u8]) -> Option<TimerRow> {
        self.get(key).map(|it| TimerRow::decode(&it).expect("written by `set_timer`"))
    }

    pub(crate) fn timer_at(&self, key: &[u8]) -> Option<Time> {
        self.timer(key).map(|it| it.at)
    }

    pub(crate) fn set_timer(
        &mut self,
        key: Vec<u8>,
        at: Time,
        command: impl FnOnce(Id) -> SystemCommand,
    ) {
        self.cancel_timer(&key);
        let (id, release) = (self.id(), self.release());
        self.wake_at(at, Some(id), SystemCommand::TAG, command(id).body(release));
        self.put(key, Some(TimerRow { at, id }.encoded(release)));
    }

    /// Returns whether the timer was set.
    pub(crate) fn cancel_timer(&mut self, key: &[u8]) -> bool {
        let Some(TimerRow { at, id }) = self.timer(key) else { return false };
        self.cancel_wake_up(at, id);
        self.put(key.to_vec(), None);
        true
    }

    /// Postpones the expiry. The previous release of roost would not know its wake-up.
    pub(crate) fn expire_after(&mut self, idle: Duration) {
        if self.release().is_finalized() {
            let at = self.now() + idle;
            self.set_timer(SystemRow::Expiry.key(&[]), at, |id| SystemCommand::Expire { id });
        }
    }

    /// Whether the entity exists and has no expiry. The offsets of streams do not count, because they outlast a deletion.
    pub(crate) fn lacks_expiry(&self, has_head: bool) -> bool {
        let has_rows = |part: EntityRowType| {
            !self.scan(vec![part as u8], vec![part as u8 + 1], ScanOrder::Up, 1).is_empty()
        };
        let parts = [EntityRowType::Row, EntityRowType::Item, EntityRowType::System];
        self.timer(&SystemRow::Expiry.key(&[])).is_none()
            && (has_head || parts.into_iter().any(has_rows))
    }

    /// Removes all rows, items and named timers, except the items of one stream. The offsets of streams stay, because a
    /// subscriber would discard items whose offsets it has seen.
    pub(crate) fn remove_all(&mut self, kept_stream: Option<u8>) {
        self.allow_bulk();
        for part in [EntityRowType::Row, EntityRowType::Item, EntityRowType::System] {
            let (mut from, to) = (vec![part as u8], vec![part as u8 + 1]);
            loop {
                let rows = self.scan(from.clone(), to.clone(), ScanOrder::Up, SCAN_ROWS_MAX);
                for (key, _) in &rows {
                    let is_timer =
                        part == EntityRowType::System && key[1] <= SystemRow::Expiry as u8;
                    if is_timer {
                        self.cancel_timer(key);
                    } else if part != EntityRowType::Item || Some(key[1]) != kept_stream {
                        self.put(key.to_vec(), None);
                    }
                }
                let Some((last, _)) = rows.get(SCAN_ROWS_MAX - 1) else { break };
                from = [last, &[0][..]].concat();
            }
        }
    }
}
