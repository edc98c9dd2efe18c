//! Memtable: rows in memory that are not flushed yet, with a Bloom filter.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, keyspace_of};
use engine::{ApplyBatch, RowChange};
use entity::transaction::ScanOrder;
use itertools::{Either, Itertools};
use xxhash_rust::xxh3::xxh3_64;

/// Overhead of a change besides its key and value, in bytes.
const CHANGE_BYTES: usize = 64;

/// A memtable: the last change of each of some rows of a group. Changes are sorted on insert: sorting a full buffer at
/// once would stall its group for 20 ms.
#[derive(Debug, Default)]
pub(crate) struct Memtable {
    state: MemtableRows,
    streams: MemtableRows,
    bytes: usize,
    /// Key hashes for the filter, until it is sealed. Keys are hashed while they are in the processor's cache.
    hashes: Vec<KeyHash>,
    /// None until it is sealed.
    filter: Option<MemtableBloomFilter>,
}

type MemtableRows = BTreeMap<RowKey, Option<Bytes>>;

/// The bounds of a key range.
pub(crate) type KeyBounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// A key, and its first bytes as a number with the same order: most comparisons end there, without a cache miss for the
/// rest.
#[derive(Debug, Eq, Ord, PartialEq, PartialOrd)]
struct RowKey {
    first: u128,
    all: Bytes,
}

impl From<Bytes> for RowKey {
    fn from(all: Bytes) -> Self {
        let mut first = [0; size_of::<u128>()];
        let count = all.len().min(first.len());
        first[..count].copy_from_slice(&all[..count]);
        Self { first: u128::from_be_bytes(first), all }
    }
}

impl RowKey {
    /// A key for look-ups.
    fn of(key: &[u8]) -> Self {
        Bytes::copy_from_slice(key).into()
    }
}

impl Memtable {
    pub(crate) fn gather(&mut self, changes: Vec<RowChange>) {
        for change in changes {
            self.bytes += change_bytes(&change);
            let rows = match keyspace_of(&change.key) {
                KeyspaceId::State => &mut self.state,
                KeyspaceId::Streams => &mut self.streams,
            };
            self.hashes.push(KeyHash::of(&change.key));
            rows.insert(change.key.into(), change.value);
        }
    }

    /// Makes the buffer immutable, and builds its filter.
    pub(crate) fn seal(mut self) -> Arc<Self> {
        self.filter = Some(MemtableBloomFilter::of(&take(&mut self.hashes)));
        Arc::new(self)
    }

    /// Bytes of all changes, including those that were overwritten.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// False if the buffer certainly has no change of the row.
    pub(crate) fn may_have(&self, key: KeyHash) -> bool {
        self.filter.as_ref().is_none_or(|it| it.may_have(key))
    }

    /// The buffered change of a row, if there is one.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.rows(keyspace_of(key)).get(&RowKey::of(key))
    }

    fn rows(&self, keyspace: KeyspaceId) -> &MemtableRows {
        match keyspace {
            KeyspaceId::State => &self.state,
            KeyspaceId::Streams => &self.streams,
        }
    }
}

/// Merges the changes within a range from several buffers, newest first; the newest change of a key wins.
pub(crate) fn newest<'a>(
    buffers: impl Iterator<Item = &'a Memtable>,
    keyspaces: &'static [KeyspaceId],
    (from, to): KeyBounds<'_>,
    order: ScanOrder,
) -> impl Iterator<Item = (&'a Bytes, Option<&'a Bytes>)> {
    let range = (from.map(RowKey::of), to.map(RowKey::of));
    let rows = buffers.flat_map(|buffer| keyspaces.iter().map(|keyspace| buffer.rows(*keyspace)));
    let rows = rows.filter(|rows| !rows.is_empty()).enumerate().map(|(age, rows)| {
        let rows = rows.range::<RowKey, _>((range.start_bound(), range.end_bound()));
        let rows = match order {
            ScanOrder::Up => Either::Left(rows),
            ScanOrder::Down => Either::Right(rows.rev()),
        };
        rows.map(move |(key, row)| (key, age, row))
    });
    let comes_first = move |one: &(&RowKey, usize, _), other: &(&RowKey, usize, _)| {
        let by_key = match order {
            ScanOrder::Up => one.0.cmp(other.0),
            ScanOrder::Down => other.0.cmp(one.0),
        };
        by_key.then(one.1.cmp(&other.1)).is_lt()
    };
    let rows = rows.kmerge_by(comes_first).dedup_by(|one, other| one.0 == other.0);
    rows.map(|(key, _, row)| (&key.all, row.as_ref()))
}

/// The accounted size of a batch, in bytes.
pub(crate) fn applied_bytes(applied: &ApplyBatch) -> usize {
    3 * applied.detail.len() + applied.changes.iter().map(change_bytes).sum::<usize>()
}

fn change_bytes(change: &RowChange) -> usize {
    change.key.len() + change.value.as_ref().map_or(0, Bytes::len) + CHANGE_BYTES
}

// Bloom filter of a full buffer. Without it, a read of a row that is old or absent would search every buffer.

/// Keys for each word of 64 bits. With four bits for a key, under 1 % of the other keys pass.
const WORD_KEYS: usize = 4;

#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyHash(u64);

/// A blocked Bloom filter. The bits of a key are in one word, so a query is one access to memory.
#[derive(Debug)]
pub(crate) struct MemtableBloomFilter(Vec<u64>);

impl KeyHash {
    pub(crate) fn of(key: &[u8]) -> Self {
        Self(xxh3_64(key))
    }

    /// The index of its word in a filter of `words`, and its bit mask.
    fn place(self, words: usize) -> (usize, u64) {
        let bit = |from: u32| 1_u64 << ((self.0 >> from) % 64);
        ((self.0 >> 32) as usize % words, bit(0) | bit(6) | bit(12) | bit(18))
    }
}

impl MemtableBloomFilter {
    pub(crate) fn of(keys: &[KeyHash]) -> Self {
        let mut words = vec![0; keys.len() / WORD_KEYS + 1];
        for key in keys {
            let (word, bits) = key.place(words.len());
            words[word] |= bits;
        }
        Self(words)
    }

    pub(crate) fn may_have(&self, key: KeyHash) -> bool {
        let (word, bits) = key.place(self.0.len());
        self.0[word] & bits == bits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_of_its_keys_pass_and_few_others() {
        let keys: Vec<_> = (0..40_000_u32).map(|it| KeyHash::of(&it.to_be_bytes())).collect();
        for count in [0, 1, 5, 20_000] {
            let (own, others) = keys.split_at(count);
            let filter = MemtableBloomFilter::of(own);
            assert!(own.iter().all(|it| filter.may_have(*it)), "of {count}");
            let passed = others.iter().filter(|it| filter.may_have(**it)).count();
            assert!(passed < others.len() / 100, "{passed} pass a filter of {count}");
        }
    }
}
