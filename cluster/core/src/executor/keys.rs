//! Deduplication of commands with an `Idempotency-Key`. Their replies are stored as rows for a day.
//!
//! Each new key removes a few expired keys of its slot, so no background sweep is needed, and the expired keys never
//! exceed what was once allowed. A slot in which no key can have expired is not scanned, because that would double the
//! cost of a key.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use entity::registry::Outcome;
use entity::sealing::Sealer;
use entity::transaction::{Read, RowRequest};
use entity::{Id, Key, Time};

use super::commands::RepeatLookup;
use super::stored::KeyedReply;
use super::view::ShardReader;
use crate::limits::{IDEMPOTENCY_KEY_TTL, OUTSIDE_KEYS_MAX};
use crate::record::Write;
use crate::request::{Answer, Failure, FirstCommand, UNCOUNTED_PREFIX};
use crate::slots::Slot;
use crate::storage;

/// Expired keys that a new key removes. More than one, so that removal outpaces insertion.
const SWEPT: usize = 2;

/// The idempotency key of a request, with its scope and fingerprint.
pub(super) struct KeyedRequest<'a> {
    pub(super) slot: Slot,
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
    sweep: Vec<Write>,
    /// Earliest expiry of a key in the slot, if the scan has found it.
    none_expires_until: Option<Time>,
}

/// Earliest expiry of a key, for each slot that was scanned. Keys added later expire later.
#[derive(Debug, Default)]
pub(super) struct KeyExpiryCache(BTreeMap<Slot, Time>);

impl KeyExpiryCache {
    /// Whether no key of a slot can have expired.
    pub(super) fn has_none_expired(&self, slot: Slot, now: Time) -> bool {
        self.0.get(&slot).is_some_and(|until| now < *until)
    }

    /// Caches the earliest expiry that a lookup has found.
    pub(super) fn learn(&mut self, slot: Slot, usage: &IdempotencyKeyUsage) {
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
            Ok(it) => (it.at, Answer::Failure(Failure::KeyReused)),
            Err(at) => (at, Answer::Failure(Failure::Expired)),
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
        return Ok(RepeatLookup::Known(Answer::Failure(Failure::TooManyKeys)));
    }
    Ok(RepeatLookup::New(Some(usage)))
}

/// Only the attempt that stored a reply knows which command produced it. Any other attempt needs the stored checkpoint.
fn answer_to_repeat(stored: KeyedReply, checkpoint: &[u8]) -> Answer {
    if stored.checkpoint == checkpoint || probe::mutant!(ReplyOfOtherCommand) {
        return Answer::Outcome(stored.outcome);
    }
    let first = FirstCommand { checkpoint: stored.checkpoint, outcome: stored.outcome };
    Answer::Failure(Failure::Repeated(Box::new(first)))
}

/// What a key adds to the count of its account.
fn weight(key: &str) -> u32 {
    u32::from(!key.starts_with(UNCOUNTED_PREFIX))
}

impl IdempotencyKeyUsage {
    fn sweep(&mut self, key: Bytes) {
        self.sweep.push(Write { key, value: None });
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
        let Read::Ready(rows) = reader.scan(&oldest) else { return Err(RowRequest::Rows(oldest)) };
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
    pub(super) fn keep(self, used: &KeyedRequest<'_>, time: Time, outcome: &Outcome) -> Vec<Write> {
        let KeyedRequest { slot, account, key, fingerprint, checkpoint, sealer } = *used;
        let row_key = storage::reply_outside(slot, account, key);
        let reply = KeyedReply::encode(time, fingerprint, checkpoint, outcome);
        let reply = KeyedReply::seal(sealer, &row_key, reply);
        let mut writes = self.sweep;
        writes.push(Write { key: row_key, value: Some(reply) });
        let age = storage::reply_age(slot, time, account, key);
        writes.push(Write { key: age, value: Some(Bytes::new()) });
        writes.push(count_row(slot, account, self.count + weight(key)));
        writes
    }
}

/// Subtracts swept keys from a count. It saturates, because a deposed activation may read an inconsistent count; none
/// of its writes can commit.
fn left(count: u32, swept: u32) -> u32 {
    count.saturating_sub(swept)
}

fn count_row(slot: Slot, account: Id, count: u32) -> Write {
    let value = (count > 0).then(|| Bytes::copy_from_slice(&count.to_be_bytes()));
    Write { key: storage::reply_count(slot, account), value }
}

fn count(reader: &ShardReader<'_>, slot: Slot, account: Id) -> Result<u32, RowRequest> {
    let row = get(reader, &storage::reply_count(slot, account))?;
    Ok(row.map_or(0, |row| u32::from_bytes(&row).expect("written by `count_row`")))
}

fn get(reader: &ShardReader<'_>, key: &Bytes) -> Result<Option<Bytes>, RowRequest> {
    match reader.get(key) {
        Read::Ready(row) => Ok(row),
        Read::Miss => Err(RowRequest::Row(key.to_vec())),
    }
}
