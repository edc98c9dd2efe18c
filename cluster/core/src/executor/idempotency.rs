//! Deduplication of commands. The first part covers internal commands, which each sender numbers.
//!
//! All their replies are in memory, so a lookup reads no rows. A reply is kept until its sender acknowledges it, or
//! until a repeat would be too old to be executed. Each sender's acknowledged number is stored with the removals, so
//! that the next activation does not take a delayed repeat for a new command.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use entity::registry::EncodedOutcome;
use entity::sealing::Sealer;
use entity::transaction::{RowReadResult, RowRequest};
use entity::{Id, Key, Time};

use crate::executor::commands::RepeatLookup;
use crate::executor::stored::KeyedReply;
use crate::executor::view::ShardReader;
use crate::limits::{
    COMMAND_AGE_MAX, IDEMPOTENCY_KEY_TTL, INSIDE_KEPT, OUTSIDE_KEYS_MAX, SENDER_WINDOW, SKEW_MAX,
};
use crate::record::RowWrite;
use crate::reply::InternalReply;
use crate::request::{FirstCommand, ShardFailure, ShardResponse, UNCOUNTED_PREFIX};
use crate::slots::HashSlot;
use crate::storage;

/// Replies by sender and number.
#[derive(Debug, Default)]
pub(super) struct ReplyCache {
    senders: BTreeMap<u64, SenderReplies>,
    /// When each reply was made, oldest first.
    by_age: VecDeque<(Time, u64, u64)>,
    /// The number of replies in each row that may still be requested.
    rows: BTreeMap<Time, usize>,
    /// Senders that acknowledged more than is stored.
    acknowledged: BTreeSet<u64>,
    /// Rows whose replies are all obsolete, to be removed by the next record.
    removals: Vec<Bytes>,
}

#[derive(Debug, Default)]
struct SenderReplies {
    acknowledged: u64,
    /// Time of the sender's last command, by the shard's clock.
    heard: Time,
    /// Replies from number `acknowledged + 1` on.
    replies: VecDeque<Option<CachedReply>>,
}

#[derive(Clone, Debug)]
struct CachedReply {
    outcome: EncodedOutcome,
    storage: ReplyLocation,
}

/// Where a reply is kept.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum ReplyLocation {
    /// In the row whose key is this time.
    Row(Time),
    Memory,
    /// In memory, until its volatile entity is saved.
    Volatile,
}

/// Result of checking a command for a repeat.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum ReplyLookup {
    /// The command is new: execute it.
    New,
    /// It was handled, with this outcome.
    Handled(EncodedOutcome),
    /// It may have been handled, but its outcome is forgotten.
    Forgotten,
    /// The sender has too many commands that it has not acknowledged.
    TooMany,
}

impl ReplyCache {
    /// Looks up a command by its sender and number.
    pub(super) fn look_up(&self, sender: u64, number: u64, birth: Time, now: Time) -> ReplyLookup {
        let acknowledged = self.senders.get(&sender).map_or(0, |sender| sender.acknowledged);
        if number <= acknowledged {
            probe::sometimes!(TwinTooLate);
            return ReplyLookup::Forgotten;
        }
        if let Some(Some(kept)) = self.find(sender, number) {
            probe::sometimes!(TwinAnswered);
            return ReplyLookup::Handled(kept.outcome.clone());
        }
        if probe::mutant!(HighestCounts)
            && let Some(outcome) = self.highest(sender, number)
        {
            return ReplyLookup::Handled(outcome);
        }
        if now > birth + COMMAND_AGE_MAX || birth > now + SKEW_MAX {
            return ReplyLookup::Forgotten;
        }
        if number - acknowledged > probe::knob!(SenderWindow, SENDER_WINDOW) {
            ReplyLookup::TooMany
        } else {
            ReplyLookup::New
        }
    }

    fn find(&self, sender: u64, number: u64) -> Option<&Option<CachedReply>> {
        let sender = self.senders.get(&sender)?;
        let index = number.checked_sub(sender.acknowledged + 1)?;
        sender.replies.get(usize::try_from(index).ok()?)
    }

    /// The reply to a later command of the same sender. Only a mutant uses it.
    fn highest(&self, sender: u64, number: u64) -> Option<EncodedOutcome> {
        let kept = self.senders.get(&sender)?;
        let later = usize::try_from(number.checked_sub(kept.acknowledged)?).ok()?;
        kept.replies.iter().skip(later).flatten().last().map(|it| it.outcome.clone())
    }

    /// Caches a reply, and remembers where it is stored.
    pub(super) fn keep(&mut self, reply: InternalReply, storage: ReplyLocation) {
        let InternalReply { sender, number, at, outcome } = reply;
        let kept = self.senders.entry(sender).or_default();
        let index = number - kept.acknowledged - 1;
        let index = usize::try_from(index).expect("within the window");
        if kept.replies.len() <= index {
            kept.replies.resize(index + 1, None);
        }
        kept.replies[index] = Some(CachedReply { outcome, storage });
        kept.heard = at;
        self.by_age.push_back((at, sender, number));
        if let ReplyLocation::Row(row) = storage {
            *self.rows.entry(row).or_default() += 1;
        }
    }

    /// The replies of volatile entities that are in memory only.
    pub(super) fn unsaved(&self) -> Vec<InternalReply> {
        let mut replies = Vec::new();
        for (&sender, of) in &self.senders {
            for (number, kept) in (of.acknowledged + 1..).zip(&of.replies) {
                if let Some(CachedReply { outcome, storage: ReplyLocation::Volatile }) = kept {
                    replies.push(InternalReply {
                        sender,
                        number,
                        at: of.heard,
                        outcome: outcome.clone(),
                    });
                }
            }
        }
        replies
    }

    /// Drops the replies up to `number`, which the sender has received.
    pub(super) fn acknowledge(&mut self, sender: u64, number: u64, now: Time) {
        if number == 0 {
            return;
        }
        let kept = self.senders.entry(sender).or_default();
        kept.heard = now;
        if number <= kept.acknowledged {
            return;
        }
        let count = usize::try_from(number - kept.acknowledged).unwrap_or(usize::MAX);
        let known: Vec<_> = kept.replies.drain(..count.min(kept.replies.len())).collect();
        kept.acknowledged = number;
        self.acknowledged.insert(sender);
        for kept in known.into_iter().flatten() {
            self.release(&kept);
        }
    }

    /// Drops a reply. Its row is removed with the last reply in it.
    fn release(&mut self, kept: &CachedReply) {
        let ReplyLocation::Row(row) = kept.storage else { return };
        let Entry::Occupied(mut needed) = self.rows.entry(row) else { return };
        *needed.get_mut() -= 1;
        if *needed.get() == 0 {
            needed.remove();
            self.removals.push(storage::replies_inside(row));
        }
    }

    /// Drops the replies whose commands are too old to be executed again, and the senders that have been silent as
    /// long.
    ///
    /// Returns whether anything was dropped. The shard's time must then advance to `now`, so that an expired command
    /// cannot become valid again under another clock.
    #[must_use]
    pub(super) fn expire(&mut self, now: Time) -> bool {
        let mut has_expired = false;
        let kept =
            if probe::mutant!(RepliesShortlived) { Duration::from_secs(1) } else { INSIDE_KEPT };
        while self.by_age.front().is_some_and(|(at, ..)| now.since(*at) > kept) {
            let (_, sender, number) = self.by_age.pop_front().expect("just seen");
            has_expired = true;
            self.forget(sender, number);
            let Some(kept) = self.senders.get(&sender) else { continue };
            let is_silent = now.since(kept.heard) > INSIDE_KEPT;
            if is_silent && kept.replies.iter().all(Option::is_none) {
                self.senders.remove(&sender);
                self.acknowledged.remove(&sender);
                self.removals.push(storage::acknowledged(sender));
            }
        }
        has_expired
    }

    fn forget(&mut self, sender: u64, number: u64) {
        let Some(kept) = self.senders.get_mut(&sender) else { return };
        let Some(index) = number.checked_sub(kept.acknowledged + 1) else { return };
        let index = usize::try_from(index).expect("within the window");
        if let Some(kept) = kept.replies.get_mut(index).and_then(Option::take) {
            self.release(&kept);
        }
    }

    /// How many rows could be removed.
    pub(super) fn removals(&self) -> usize {
        self.removals.len()
    }

    /// The writes for the next record: at most `limit` removals, and the acknowledged numbers of senders.
    pub(super) fn take_removals(&mut self, limit: usize) -> Vec<RowWrite> {
        let count = limit.min(self.removals.len());
        let removed = self.removals.drain(..count).map(|key| RowWrite { key, value: None });
        let mut writes: Vec<_> = removed.collect();
        for sender in std::mem::take(&mut self.acknowledged) {
            let value =
                Some(Bytes::copy_from_slice(&self.senders[&sender].acknowledged.to_be_bytes()));
            writes.push(RowWrite { key: storage::acknowledged(sender), value });
        }
        writes
    }

    /// Loads a sender's acknowledged number at takeover, before its replies.
    pub(super) fn load_acknowledged(&mut self, sender: u64, row: &[u8], now: Time) {
        let acknowledged = u64::from_bytes(row).expect("written by `take_removals`");
        let kept = self.senders.entry(sender).or_default();
        (kept.acknowledged, kept.heard) = (acknowledged, now);
        // The acknowledged number expires like a reply.
        self.by_age.push_back((now, sender, acknowledged));
    }

    /// Loads a row of replies at takeover.
    pub(super) fn load(&mut self, row: Time, replies: &Bytes) {
        let replies = InternalReply::all_of(replies).expect("written by the executor");
        let is_needed = |it: &InternalReply| {
            it.number > self.senders.get(&it.sender).map_or(0, |kept| kept.acknowledged)
        };
        let needed: Vec<_> = replies.into_iter().filter(is_needed).collect();
        if needed.is_empty() {
            self.removals.push(storage::replies_inside(row));
        }
        for reply in needed {
            self.keep(reply, ReplyLocation::Row(row));
        }
    }

    /// Sorts the replies by age after loading, oldest first.
    pub(super) fn sort_by_age(&mut self) {
        self.by_age.make_contiguous().sort_unstable();
    }
}

// Deduplication of commands with an `Idempotency-Key`. Their replies are stored as rows for a day.
//
// Each new key removes a few expired keys of its slot, so no background sweep is needed, and the expired keys never
// exceed what was once allowed. A slot in which no key can have expired is not scanned, because that would double the
// cost of a key.

/// Expired keys that a new key removes. More than one, so that removal outpaces insertion.
const SWEPT: usize = 2;

/// The idempotency key of a request, with its scope and fingerprint.
pub(super) struct KeyedRequest<'a> {
    pub(super) slot: HashSlot,
    pub(super) account: Id,
    pub(super) key: &'a str,
    pub(super) fingerprint: &'a [u8],
    pub(super) checkpoint: &'a [u8],
    pub(super) sealer: &'a Sealer,
}

/// The bookkeeping for a new idempotency key, besides storing the reply.
#[derive(Debug)]
pub(super) struct IdempotencyKeyUsage {
    /// Number of the account's keys, without this one.
    count: u32,
    /// Writes that remove expired keys and update the counts of their accounts.
    sweep: Vec<RowWrite>,
    /// A time before which no key of the slot expires, if the scan has found one.
    none_expires_until: Option<Time>,
}

/// For each slot that was scanned, a time before which none of its keys expires. Keys added later expire later.
#[derive(Debug, Default)]
pub(super) struct KeyExpiryCache(BTreeMap<HashSlot, Time>);

impl KeyExpiryCache {
    /// Whether no key of a slot can have expired.
    fn has_none_expired(&self, slot: HashSlot, now: Time) -> bool {
        self.0.get(&slot).is_some_and(|until| now < *until)
    }

    /// Caches the earliest expiry that a lookup has found.
    pub(super) fn learn(&mut self, slot: HashSlot, usage: &IdempotencyKeyUsage) {
        if let Some(until) = usage.none_expires_until {
            self.0.insert(slot, until);
        }
    }
}

/// Looks up an idempotency key. The error names the rows that must be fetched first.
pub(super) fn look_up(
    reader: &ShardReader<'_>,
    key_expiry: &KeyExpiryCache,
    used: &KeyedRequest<'_>,
    now: Time,
) -> Result<RepeatLookup, RowRequest> {
    let KeyedRequest { slot, account, key, fingerprint, checkpoint, sealer } = *used;
    let mut usage = IdempotencyKeyUsage { count: 0, sweep: Vec::new(), none_expires_until: None };
    let mut swept_own = 0;
    let row_key = storage::reply_outside(slot, account, key);
    if let Some(row) = get(reader, &row_key)? {
        let reply = KeyedReply::open(sealer, &row_key, &row);
        let (at, answer) = match reply.map(|it| KeyedReply::decode(&it).expect("written by `keep`"))
        {
            Ok(it) if it.fingerprint == fingerprint => (it.at, answer_to_repeat(it, checkpoint)),
            Ok(it) => (it.at, ShardResponse::Failure(ShardFailure::KeyReused)),
            Err(at) => (at, ShardResponse::Failure(ShardFailure::Expired)),
        };
        let ttl = if probe::mutant!(KeysShortlived) {
            Duration::from_secs(1)
        } else {
            IDEMPOTENCY_KEY_TTL
        };
        if now.since(at) < ttl {
            probe::sometimes!(KeyAnswered);
            return Ok(RepeatLookup::Known(answer));
        }
        // The expired key is reused: remove its old index entry, or a sweep would delete the new reply.
        usage.sweep(storage::reply_age(slot, at, account, key));
        swept_own += weight(key);
    }
    if !key_expiry.has_none_expired(slot, now) {
        swept_own += usage.sweep_oldest(reader, used, now)?;
    }
    usage.count = left(count(reader, slot, account)?, swept_own);
    // A refused command sweeps nothing. So a key that sweeps is accepted above the limit, or expired uncounted rows
    // could block the sweep for ever.
    if usage.count >= OUTSIDE_KEYS_MAX && weight(key) > 0 && usage.sweep.is_empty() {
        return Ok(RepeatLookup::Known(ShardResponse::Failure(ShardFailure::TooManyKeys)));
    }
    Ok(RepeatLookup::New(Some(usage)))
}

/// Only the attempt that stored a reply knows which command produced it. Any other attempt needs the stored checkpoint.
fn answer_to_repeat(stored: KeyedReply, checkpoint: &[u8]) -> ShardResponse {
    if stored.checkpoint == checkpoint || probe::mutant!(ReplyOfOtherCommand) {
        return ShardResponse::Outcome(stored.outcome);
    }
    let first = FirstCommand { checkpoint: stored.checkpoint, outcome: stored.outcome };
    ShardResponse::Failure(ShardFailure::Repeated(Box::new(first)))
}

/// The contribution of a key to its account's count.
fn weight(key: &str) -> u32 {
    u32::from(!key.starts_with(UNCOUNTED_PREFIX))
}

impl IdempotencyKeyUsage {
    fn sweep(&mut self, key: Bytes) {
        self.sweep.push(RowWrite { key, value: None });
    }

    /// Sweeps out expired keys of the slot, and returns how many of them were the account's own.
    fn sweep_oldest(
        &mut self,
        reader: &ShardReader<'_>,
        used: &KeyedRequest<'_>,
        now: Time,
    ) -> Result<u32, RowRequest> {
        let slot = used.slot;
        let mut swept = BTreeMap::<Id, u32>::new();
        let oldest = storage::oldest_replies(slot, probe::knob!(SweptKeys, SWEPT));
        let RowReadResult::Ready(rows) = reader.scan(&oldest) else {
            return Err(RowRequest::Rows(oldest));
        };
        if rows.is_empty() {
            self.none_expires_until = Some(now + IDEMPOTENCY_KEY_TTL);
        }
        for (age, _) in rows {
            let (at, (account, key)) = storage::reply_age_of(&age).expect("written by `keep`");
            if now.since(at) < IDEMPOTENCY_KEY_TTL {
                self.none_expires_until = Some(at + IDEMPOTENCY_KEY_TTL);
                break;
            }
            if (account, &*key) != (used.account, used.key) {
                self.sweep(age);
                self.sweep(storage::reply_outside(slot, account, &key));
                *swept.entry(account).or_default() += weight(&key);
            }
        }
        let own = swept.remove(&used.account).unwrap_or_default();
        for (account, swept) in swept {
            let left = left(count(reader, slot, account)?, swept);
            self.sweep.push(count_row(slot, account, left));
        }
        Ok(own)
    }

    /// Returns the writes that store a reply, with those of the sweep.
    pub(super) fn keep(
        self,
        used: &KeyedRequest<'_>,
        time: Time,
        outcome: &EncodedOutcome,
    ) -> Vec<RowWrite> {
        let KeyedRequest { slot, account, key, fingerprint, checkpoint, sealer } = *used;
        let row_key = storage::reply_outside(slot, account, key);
        let reply = KeyedReply::encode(time, fingerprint, checkpoint, outcome);
        let reply = KeyedReply::seal(sealer, &row_key, reply);
        let mut writes = self.sweep;
        writes.push(RowWrite { key: row_key, value: Some(reply) });
        let age = storage::reply_age(slot, time, account, key);
        writes.push(RowWrite { key: age, value: Some(Bytes::new()) });
        writes.push(count_row(slot, account, self.count + weight(key)));
        writes
    }
}

/// Subtracts swept keys from a count. It saturates, because a deposed activation may read an inconsistent count; none
/// of its writes can commit.
fn left(count: u32, swept: u32) -> u32 {
    count.saturating_sub(swept)
}

fn count_row(slot: HashSlot, account: Id, count: u32) -> RowWrite {
    let value = (count > 0).then(|| Bytes::copy_from_slice(&count.to_be_bytes()));
    RowWrite { key: storage::reply_count(slot, account), value }
}

fn count(reader: &ShardReader<'_>, slot: HashSlot, account: Id) -> Result<u32, RowRequest> {
    let row = get(reader, &storage::reply_count(slot, account))?;
    Ok(row.map_or(0, |row| u32::from_bytes(&row).expect("written by `count_row`")))
}

fn get(reader: &ShardReader<'_>, key: &Bytes) -> Result<Option<Bytes>, RowRequest> {
    match reader.get(key) {
        RowReadResult::Ready(row) => Ok(row),
        RowReadResult::Miss => Err(RowRequest::Row(key.to_vec())),
    }
}
