//! The entity that stores a part of an index, and knows whether all shards have filled it.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;

use crate::transaction::ScanOrder;
use crate::{Context, Data, Key, actor, data, refusals, tables};

/// Parts of each index, which spread its writes over shards. Stored entries depend on the number, so it never changes.
const PARTS: u32 = 16;

refusals! {
    /// Why an index is not read.
    pub IndexError {
        Filling => 503 "index_filling" "The index lacks entries so far. It fills itself once the upgrade that adds it is finalized. Try again later.",
        Cursor => 422 "index_cursor_invalid" "The cursor is not the `next` of a page. Leave it out to get the first page.",
    }
}

/// The progress of the backfill. An entity whose key is that of an actor stores nothing, and only relays.
#[data(release = 5)]
#[derive(Default)]
pub(crate) struct IndexPart {
    /// The [`Index::SINCE`](super::Index::SINCE) that the other fields refer to.
    since: u16,
    is_filled: bool,
    /// The shards that were scanned, until all were.
    scanned: BTreeSet<u32>,
    shard_count: u32,
}

/// An entry of an index. Once it is sent, the key of its actor follows its own, which makes it unique.
#[data(release = 5)]
pub(crate) struct EncodedEntry {
    pub(super) key: Vec<u8>,
    pub(super) summary: Vec<u8>,
}

/// Replaces the entry of one actor.
#[data(release = 5)]
pub(crate) struct UpdateEntry {
    pub(super) removed: Option<Vec<u8>>,
    pub(super) added: Option<EncodedEntry>,
}

/// All actors of a shard have sent their entries.
#[data(release = 5)]
pub(crate) struct NoteScan {
    pub(super) since: u16,
    pub(super) shard: u32,
    pub(super) shard_count: u32,
}

/// Sends a note to all parts of an index.
#[data(release = 5)]
pub(crate) struct RelayScan {
    pub(super) index: String,
    pub(super) note: NoteScan,
}

/// Reads the entries between two stored keys of [`Entries`].
#[data(release = 5)]
pub(crate) struct ReadEntries {
    pub(super) since: u16,
    pub(super) from: Vec<u8>,
    pub(super) to: Vec<u8>,
    pub(super) is_descending: bool,
    pub(super) limit: u32,
}

/// Lists the shards that have yet to be scanned.
#[data(release = 5)]
pub(crate) struct ListUnscanned {
    pub(super) since: u16,
    pub(super) shard_count: u32,
}

tables! {
    1: pub(crate) Entries "entries": RawKey => Vec<u8>;
}

#[actor("indexes.part", key = RawKey, tables(Entries))]
impl IndexPart {
    #[command(1, frees_space)]
    fn update_entry(&mut self, update: UpdateEntry, cx: &mut Context) {
        if let Some(key) = update.removed {
            cx.remove::<Entries>(&RawKey(key));
        }
        if let Some(EncodedEntry { key, summary }) = update.added {
            cx.put::<Entries>(&RawKey(key), &summary);
        }
    }

    #[command(2)]
    fn note_scan(&mut self, note: NoteScan) {
        if note.since > self.since {
            *self = Self { since: note.since, ..Self::default() };
        }
        if note.since < self.since || self.is_filled {
            return;
        }
        // After a split, a note with the earlier count may arrive last.
        self.shard_count = self.shard_count.max(note.shard_count);
        self.scanned.insert(note.shard);
        if (0..self.shard_count).all(|it| self.scanned.contains(&it)) {
            *self = Self { since: self.since, is_filled: true, ..Self::default() };
        }
    }

    #[command(3)]
    fn relay_scan(&mut self, relay: RelayScan, cx: &mut Context) {
        cx.send_many(parts(&relay.index), &relay.note);
    }

    #[query(1)]
    fn read_entries(
        &self,
        read: ReadEntries,
        cx: &Context,
    ) -> Result<Vec<EncodedEntry>, IndexError> {
        let is_filled = self.is_filled && self.since == read.since;
        if !is_filled && !cx.transaction.settings().are_indexes_filled {
            return Err(IndexError::Filling);
        }
        let order = if read.is_descending { ScanOrder::Down } else { ScanOrder::Up };
        let rows = cx.transaction.scan(read.from, read.to, order, read.limit as usize);
        let entries = rows.iter().map(|(key, row)| EncodedEntry {
            key: key[2..].to_vec(),
            summary: Data::decode(row).expect("written by `update_entry`"),
        });
        Ok(entries.collect())
    }

    #[query(2)]
    fn list_unscanned(&self, list: ListUnscanned) -> Vec<u32> {
        let is_scanned = |shard: &u32| {
            self.since > list.since
                || self.since == list.since && (self.is_filled || self.scanned.contains(shard))
        };
        (0..list.shard_count.max(self.shard_count)).filter(|it| !is_scanned(it)).collect()
    }
}

/// The name of an index among those of all kinds.
pub(super) fn index_name(kind: &str, index: &str) -> String {
    format!("{kind}/{index}")
}

pub(super) fn parts(index: &str) -> impl Iterator<Item = RawKey> {
    (0..PARTS).map(move |it| RawKey(part_key(index, it)))
}

/// The key of an actor's part. It is always the same one, so the actor's changes arrive in order.
pub(super) fn part_of(index: &str, actor: &[u8]) -> Vec<u8> {
    part_key(index, crc32c::crc32c(actor) % PARTS)
}

fn part_key(index: &str, number: u32) -> Vec<u8> {
    format!("{index}/{number}").into_bytes()
}

/// A key that is encoded already. It takes all remaining bytes, so it cannot be the first half of a pair.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct RawKey(pub(super) Vec<u8>);

impl Key for RawKey {
    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.0);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self(std::mem::take(from).to_vec()))
    }
}

impl fmt::Display for RawKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.escape_ascii())
    }
}

impl FromStr for RawKey {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.into()))
    }
}
