//! Invariants of committed records.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cluster::envelope::DeadLetter;
use cluster::record::{Fence, Record, RowWrite};
use cluster::reply::InternalReply;
use cluster::slots::ShardId;
use cluster::storage::{self, RowClass};
use entity::limits::RECORD_BYTES_MAX;
use entity::{Data, Time, data};

use crate::finding::{Finding, Oracle};

/// Identifies a gateway's command: sender and sequence number.
pub type CommandName = (u64, u64);

/// Whether messages to a kind may become dead letters.
pub type AllowsDeadLetters = fn(u16) -> bool;

/// Checks the invariants of a shard's records.
#[derive(Clone, Debug, Default)]
pub struct RecordChecker {
    last: Fence,
    time: Time,
    /// The activation that executed each command.
    executed: BTreeMap<CommandName, u64>,
    /// Rows of replies under an `Idempotency-Key`: none is used again within a day.
    keys: BTreeSet<Bytes>,
    /// All rows of replies. A split may copy one twice; a second execution has another time.
    replies: BTreeSet<(Bytes, Bytes)>,
    /// Commands that an activation answered as having had no effect.
    disclaimed: BTreeSet<(CommandName, u64)>,
    /// Number of the last envelope to each shard.
    sent: BTreeMap<ShardId, u64>,
    /// When each envelope was sent: receiver, number.
    sent_at: BTreeMap<(ShardId, u64), Time>,
    /// Envelopes that records handled, at least in part, since the last call of [`RecordChecker::take_arrivals`].
    arrivals: Vec<EnvelopeHandling>,
    /// How far the link from each shard has been handled.
    handled: BTreeMap<ShardId, ObservedLinkIn>,
}

/// A record that handles an envelope, at least in part.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EnvelopeHandling {
    /// The sender.
    pub from: ShardId,
    /// Number of the envelope.
    pub number: u64,
    /// Time of the record.
    pub at: Time,
}

/// The layout of a [`RowClass::LinkIn`].
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub(super) struct ObservedLinkIn {
    pub(super) handled: u64,
    messages: u64,
}

impl RecordChecker {
    /// The newest fence.
    pub fn last(&self) -> Fence {
        self.last
    }

    /// How many commands have been executed.
    pub fn executed(&self) -> usize {
        self.executed.len()
    }

    /// Whether a reply under an `Idempotency-Key` has been stored, by the key of its row.
    pub fn has_reply(&self, key: &Bytes) -> bool {
        self.keys.contains(key)
    }

    /// The keys of the rows of those replies.
    pub fn replies(&self) -> impl Iterator<Item = &Bytes> {
        self.keys.iter()
    }

    /// A new activation has begun.
    pub fn claimed(&mut self, activation: u64) {
        self.last = self.last.max(Fence { activation, sequence: 0 });
    }

    /// Takes the envelopes that were handled since the last call.
    pub fn take_arrivals(&mut self) -> Vec<EnvelopeHandling> {
        std::mem::take(&mut self.arrivals)
    }

    /// When an envelope was sent.
    pub fn sent_at(&self, to: ShardId, number: u64) -> Option<Time> {
        self.sent_at.get(&(to, number)).copied()
    }

    /// Checks a committed record.
    pub fn record(
        &mut self,
        record: &Record,
        allows_dead_letters: AllowsDeadLetters,
    ) -> Result<(), Finding> {
        let Record { fence, time, writes } = record;
        let is_next = if fence.activation == self.last.activation {
            fence.sequence == self.last.sequence + 1
        } else {
            fence.activation > self.last.activation && fence.sequence == 1
        };
        Oracle::Order.checks(is_next, || format!("{fence:?} follows {:?}", self.last))?;
        Oracle::Order.checks(*time > self.time, || format!("{fence:?}: its time does not rise"))?;
        let bytes = record.bytes();
        Oracle::Order
            .checks(bytes <= RECORD_BYTES_MAX, || format!("{fence:?} has {bytes} bytes"))?;
        (self.last, self.time) = (*fence, *time);
        writes.iter().try_for_each(|write| self.write(*fence, write, allows_dead_letters))
    }

    /// An activation answered a client that a command, which it got once, had no effect.
    ///
    /// # Errors
    ///
    /// If it had an effect.
    pub fn disclaim(&mut self, name: CommandName, activation: u64) -> Result<(), Finding> {
        self.disclaimed.insert((name, activation));
        let executed = self.executed.get(&name) == Some(&activation);
        Oracle::Once
            .checks(!executed, || format!("command {name:?} was executed and then disclaimed"))
    }

    /// An activation received a command again, so its earlier "no effect" no longer holds.
    pub fn retract(&mut self, name: CommandName, activation: u64) {
        self.disclaimed.remove(&(name, activation));
    }

    fn write(
        &mut self,
        fence: Fence,
        write: &RowWrite,
        allows_dead_letters: AllowsDeadLetters,
    ) -> Result<(), Finding> {
        let (key, Some(value)) = (&write.key, &write.value) else { return Ok(()) };
        let class = storage::class_of(key);
        let is = |it: RowClass| class == Some(it as u8);
        let is_reply = is(RowClass::RepliesInside) || is(RowClass::ReplyOutside);
        if is_reply && !self.replies.insert((key.clone(), value.clone())) {
            Ok(())
        } else if is(RowClass::RepliesInside) {
            let mut replies =
                InternalReply::all_of(value).ok_or_else(|| unreadable(key))?.into_iter();
            replies.try_for_each(|it| self.execute((it.sender, it.number), fence.activation))
        } else if is(RowClass::ReplyOutside) {
            let is_new = self.keys.insert(key.clone());
            Oracle::Once
                .checks(is_new, || format!("a command under a key was executed twice: {key:02x?}"))
        } else if is(RowClass::Outbox) {
            let (to, number) = storage::outbox_of(key).ok_or_else(|| unreadable(key))?;
            self.sent_at.insert((to, number), self.time);
            let last = self.sent.insert(to, number).unwrap_or(0);
            Oracle::Links.checks(number == last + 1, || {
                format!("envelope {number} to shard {} follows {last}", to.0)
            })
        } else if is(RowClass::LinkIn) {
            let from = storage::link_of(key).ok_or_else(|| unreadable(key))?;
            let position = ObservedLinkIn::decode(value).or(Err(unreadable(key)))?;
            let number = position.handled + u64::from(position.messages > 0);
            self.arrivals.push(EnvelopeHandling { from, number, at: self.time });
            let before = self.handled.insert(from, position);
            let rises = before.is_none_or(|before| before < position);
            Oracle::Links.checks(rises, || {
                format!("the link from shard {} goes back to {position:?}", from.0)
            })
        } else if is(RowClass::DeadLetter) {
            let letter = DeadLetter::decode(value).or(Err(unreadable(key)))?;
            let is_expected = allows_dead_letters(letter.to.kind);
            Oracle::Letters.checks(is_expected, || format!("a dead letter: {letter:?}"))
        } else {
            Ok(())
        }
    }

    fn execute(&mut self, name: CommandName, activation: u64) -> Result<(), Finding> {
        let before = self.executed.insert(name, activation);
        Oracle::Once.checks(before.is_none(), || format!("command {name:?} was executed twice"))?;
        let disclaimed = self.disclaimed.contains(&(name, activation));
        Oracle::Once
            .checks(!disclaimed, || format!("command {name:?} was disclaimed and then executed"))
    }
}

fn unreadable(key: &Bytes) -> Finding {
    Oracle::Order.finds(format!("a row that nobody can read: {key:02x?}"))
}
