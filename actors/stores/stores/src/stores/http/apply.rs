//! Handlers of a partition for keys over HTTP: reads, changes, and its part in a two-phase commit.

use data_encoding::BASE64;
use entity::Key;
use entity::builtin::prelude::*;

use crate::stores::blob::{Binary, INLINE_BYTES_MAX};
use crate::stores::http::change::{AppliedKeyWrites, ConditionalWrites, KeyAction, WrittenKey};
use crate::stores::http::coordinator::{Finish, Finished, Prepare, Vote, coordinator_of};
use crate::stores::partition::rows::{
    Cx, ID_BYTES, KeyContents, KeyRecord, Locks, Prepared, RawRowKey, StorePartition, mix, short,
};
use crate::stores::partition::tx::{TurnInterrupt, Tx};
use crate::stores::store::StoreMemoryBudget;
use crate::stores::types::{ENTRY_BYTES_MAX, KeyError, WATCH_KEYS_MAX};

/// A page of entries ends above this, in bytes: the pages of all partitions of a store may be in one message.
const PAGE_BYTES: usize = 300_000;

/// Makes a change within one partition.
#[data]
pub struct Apply {
    pub change: ConditionalWrites,
    /// The memory of the partition, if it is volatile.
    pub budget: Option<StoreMemoryBudget>,
}

/// As [`Apply`], for a change that only deletes. It is taken on a nearly full disk.
#[data(release = 5)]
pub struct ApplyDeletion(pub Apply);

/// Reads the entry of a key. The key has at most 512 bytes.
#[data]
pub struct FindEntry(pub String);

/// A key with its value.
#[data(json)]
pub struct KeyEntry {
    /// Its name, at most 24,000 bytes.
    pub key: String,
    /// Its value, if that is UTF-8. A list has neither this nor `value_base64` for a value above 24,000 bytes, and for a
    /// key that holds no string.
    pub value: Option<String>,
    /// Its value, if that is not UTF-8: at most 700,000 bytes before they are encoded.
    pub value_base64: Option<String>,
    /// Rises with each change, also across deletions.
    pub version: u64,
    /// When it expires.
    pub expires_at: Option<Time>,
}

/// Runs a turn, and turns an interrupt into a refusal.
fn turn<T>(
    tx: &mut Tx<'_>,
    work: impl FnOnce(&mut Tx<'_>) -> Result<T, KeyError>,
) -> Result<T, KeyError> {
    if tx.head.is_dropped {
        return Err(KeyError::Dropped);
    }
    TurnInterrupt::catch(|| work(tx)).unwrap_or_else(|interrupt| match interrupt {
        TurnInterrupt::Writes => Err(KeyError::Expired),
        TurnInterrupt::Locked => Err(KeyError::Locked),
        TurnInterrupt::ChunkLost
        | TurnInterrupt::TooLarge(_)
        | TurnInterrupt::TooSlow
        | TurnInterrupt::ScriptMemory
        | TurnInterrupt::Defect => {
            panic!("a change is within all limits, but has met {interrupt:?}")
        }
    })
}

impl ConditionalWrites {
    pub(super) fn is_deletion(&self) -> bool {
        self.writes.iter().all(|it| it.1 == KeyAction::Delete)
    }

    fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.conditions
            .iter()
            .map(|it| &it.key)
            .chain(self.writes.iter().map(|it| &it.0))
            .map(String::as_bytes)
    }

    fn check(&self, tx: &mut Tx<'_>) -> Result<(), KeyError> {
        if self.keys().any(|it| tx.is_locked(it)) {
            return Err(KeyError::Locked);
        }
        for condition in &self.conditions {
            let version = tx.entry(condition.key.as_bytes()).record.map_or(0, |it| it.version);
            if version != condition.version {
                return Err(KeyError::Condition { key: condition.key.clone(), version });
            }
        }
        Ok(())
    }

    fn write(self, tx: &mut Tx<'_>) -> AppliedKeyWrites {
        let write = |(key, action): (String, KeyAction)| {
            let (entry, now) = (tx.entry(key.as_bytes()), tx.now);
            let (value, ttl_ms, version) = match (action, entry.record.clone()) {
                (KeyAction::Put(value, ttl_ms), _) => {
                    (KeyContents::String(tx.store(&value.0)), ttl_ms, tx.next_id())
                }
                (KeyAction::Renew(ttl_ms), Some(old)) => (old.value, Some(ttl_ms), old.version),
                (KeyAction::Renew(_) | KeyAction::Delete, _) => {
                    tx.delete(entry);
                    return WrittenKey { key, version: 0, expires_at: None };
                }
            };
            let expires_at = ttl_ms.map(|it| now.saturating_add(it));
            tx.write(entry, value, expires_at, version);
            WrittenKey { key, version, expires_at: expires_at.map(time) }
        };
        AppliedKeyWrites { written: self.writes.into_iter().map(write).collect() }
    }
}

fn time(milliseconds: u64) -> Time {
    Time(milliseconds.saturating_mul(1_000)).min(Time::MAX)
}

#[handlers(apply)]
impl StorePartition {
    #[command(10)]
    fn apply(&mut self, apply: Apply, cx: &mut Context) -> Result<AppliedKeyWrites, KeyError> {
        let seed = cx.entropy();
        apply.run(&mut Tx::command(self, cx, seed))
    }

    #[command(13, frees_space)]
    fn apply_deletion(
        &mut self,
        deletion: ApplyDeletion,
        cx: &mut Context,
    ) -> Result<AppliedKeyWrites, KeyError> {
        if !deletion.0.change.is_deletion() {
            return Err(KeyError::Full);
        }
        let seed = cx.entropy();
        let mut tx = Tx::command(self, cx, seed);
        tx.free_space_soon();
        deletion.0.run(&mut tx)
    }

    #[command(11)]
    fn prepare(&mut self, Prepare { id, change }: Prepare, cx: &mut Context) {
        let mut tx = Tx::command(self, cx, 0);
        let refusal = turn(&mut tx, |tx| change.check(tx)).err();
        if refusal.is_none() {
            change
                .keys()
                .for_each(|it| tx.cx().put::<Locks>(&RawRowKey(short(it).into_owned()), &id));
            tx.cx().put::<Prepared>(&RawRowKey(id.to_bytes()), &change);
            tx.head.prepared += 1;
        }
        tx.finish(0);
        cx.send(&coordinator_of(id), &Vote { id, refusal });
    }

    #[command(12)]
    fn finish(&mut self, finish: Finish, cx: &mut Context) {
        let applied = self.end_prepared(&finish, cx);
        cx.send(&coordinator_of(finish.id), &Finished { id: finish.id, applied });
    }

    #[query(4)]
    fn find_entry(&self, FindEntry(key): FindEntry, cx: &Context) -> Result<KeyEntry, KeyError> {
        turn(&mut Tx::query(&mut self.clone(), cx, 0), |tx| {
            let record = tx.entry(key.as_bytes()).record.ok_or(KeyError::Unknown)?;
            if record.value.string_bytes().ok_or(KeyError::Type)? > ENTRY_BYTES_MAX {
                return Err(KeyError::EntrySize);
            }
            Ok(show(key.as_bytes(), &record, tx.string(&record.value)))
        })
    }

    /// Reads keys in the order of their names.
    #[query(5)]
    fn page_entries(
        &self,
        cx: &Context,
        /// At most 512 bytes.
        prefix: String,
        /// The cursor of the first one.
        from: Binary,
        /// How many at most.
        limit: u32,
    ) -> Result<Page<(Binary, KeyEntry), Binary>, KeyError> {
        turn(&mut Tx::query(&mut self.clone(), cx, 0), |tx| {
            let mut keys = tx.keys_from(prefix.as_bytes(), &from.0);
            let (mut entries, mut bytes) = (Vec::new(), 0);
            while let Some((key, record)) = keys.next(tx) {
                let cursor = Binary(key.0[ID_BYTES..].to_vec());
                if entries.len() == limit as usize || bytes > PAGE_BYTES || tx.is_long() {
                    return Ok(Page { items: entries, next: Some(cursor) });
                }
                let is_short = record.value.string_bytes().is_some_and(|it| it <= INLINE_BYTES_MAX);
                let value = if is_short { tx.string(&record.value) } else { None };
                if !record.has_expired(tx.now) {
                    bytes += 3 * record.name(&key).len() + 2 * value.as_ref().map_or(0, Vec::len);
                    entries.push((cursor, show(record.name(&key), &record, value)));
                }
            }
            Ok(Page { items: entries, next: None })
        })
    }

    /// Reads a number that changes when a key does, or one of the keys with a prefix.
    #[query(6)]
    fn fingerprint(
        &self,
        cx: &Context,
        /// The key or the prefix, at most 512 bytes.
        name: String,
        is_prefix: bool,
    ) -> Result<u64, KeyError> {
        turn(&mut Tx::query(&mut self.clone(), cx, 0), |tx| {
            let (mut keys, mut sum) = (tx.keys_from(name.as_bytes(), b""), 0_u64);
            for _ in 0..=WATCH_KEYS_MAX {
                let next =
                    keys.next(tx).filter(|(key, it)| is_prefix || it.name(key) == name.as_bytes());
                let Some((_, record)) = next else { return Ok(sum) };
                sum = sum.wrapping_add(if record.has_expired(tx.now) {
                    0
                } else {
                    mix(record.version)
                });
            }
            Err(KeyError::WatchSize)
        })
    }
}

impl Apply {
    fn run(self, tx: &mut Tx<'_>) -> Result<AppliedKeyWrites, KeyError> {
        let Self { change, budget } = self;
        tx.head.budget = budget;
        turn(tx, |tx| {
            tx.make_room();
            if tx.is_full && change.writes.iter().any(|it| matches!(it.1, KeyAction::Put(..))) {
                return Err(KeyError::Full);
            }
            change.check(tx)?;
            let applied = change.write(tx);
            tx.finish(0);
            Ok(applied)
        })
    }
}

impl StorePartition {
    /// Commits or aborts a transaction, if it is prepared here.
    pub(crate) fn end_prepared(&mut self, finish: &Finish, cx: &mut Cx<'_>) -> AppliedKeyWrites {
        let Finish { id, is_committed } = *finish;
        let (mut tx, key) = (Tx::command(self, cx, 0), RawRowKey(id.to_bytes()));
        let mut applied = AppliedKeyWrites::default();
        if let Some(change) = tx.get::<Prepared>(&key) {
            change
                .keys()
                .for_each(|it| tx.cx().remove::<Locks>(&RawRowKey(short(it).into_owned())));
            tx.cx().remove::<Prepared>(&key);
            tx.head.prepared -= 1;
            if is_committed {
                // Only a store that is deleted refuses.
                applied = turn(&mut tx, |tx| Ok(change.write(tx))).unwrap_or_default();
            }
        }
        tx.finish(0);
        applied
    }
}

fn show(key: &[u8], record: &KeyRecord, value: Option<Vec<u8>>) -> KeyEntry {
    let text = value.map(String::from_utf8);
    let value_base64 =
        text.as_ref().and_then(|it| it.as_ref().err()).map(|it| BASE64.encode(it.as_bytes()));
    let (key, value) = (String::from_utf8_lossy(key).into_owned(), text.and_then(Result::ok));
    KeyEntry {
        key,
        value,
        value_base64,
        version: record.version,
        expires_at: record.expires_at.map(time),
    }
}
