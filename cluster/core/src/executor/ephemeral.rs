//! Rows of an ephemeral entity: hash tables, and an ordered index that only insertions and removals touch.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher};
use std::ops::Bound::{Excluded, Included};
use std::sync::Arc;

use bytes::Bytes;
use entity::transaction::{Order, Range, Read, RowSource};
use hashbrown::HashTable;

/// Number of hash tables. A table is resized in one go on the shard's thread, so each holds only a share of the rows.
const TABLES: usize = 32;

/// All rows of an entity. No result depends on the order of hashes.
pub(super) struct EphemeralRows {
    /// Keeps clients from choosing keys that collide.
    seed: u64,
    /// Empty before the first row.
    tables: Vec<HashTable<EphemeralRow>>,
    keys: BTreeSet<Arc<[u8]>>,
}

struct EphemeralRow {
    hash: u64,
    key: Arc<[u8]>,
    value: Bytes,
}

impl EphemeralRows {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, tables: Vec::new(), keys: BTreeSet::new() }
    }

    pub(super) fn write(&mut self, key: &[u8], value: Option<Bytes>) {
        let Some(value) = value else { return drop(self.remove(key)) };
        let (table, hash) = self.place(key);
        self.tables.resize_with(TABLES, HashTable::new);
        if let Some(row) = self.tables[table].find_mut(hash, |it| *it.key == *key) {
            row.value = value;
        } else {
            let key = Arc::from(key);
            self.keys.insert(Arc::clone(&key));
            self.tables[table].insert_unique(hash, EphemeralRow { hash, key, value }, |it| it.hash);
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Option<Bytes> {
        let (table, hash) = self.place(key);
        let table = self.tables.get_mut(table)?;
        let (row, _) = table.find_entry(hash, |it| *it.key == *key).ok()?.remove();
        if table.len() < table.capacity() / 8 {
            table.shrink_to(2 * table.len(), |it| it.hash);
        }
        self.keys.remove(key);
        Some(row.value)
    }

    /// Takes the rows out, in the order of their keys.
    pub(super) fn into_writes(mut self) -> impl Iterator<Item = (Vec<u8>, Option<Bytes>)> {
        std::mem::take(&mut self.keys).into_iter().map(move |key| (key.to_vec(), self.remove(&key)))
    }

    fn find(&self, key: &[u8]) -> Option<Bytes> {
        let (table, hash) = self.place(key);
        self.tables.get(table)?.find(hash, |it| *it.key == *key).map(|it| it.value.clone())
    }

    /// The table and the hash of a key.
    fn place(&self, key: &[u8]) -> (usize, u64) {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.seed);
        hasher.write(key);
        let hash = hasher.finish();
        // A table uses the lowest and the highest bits itself.
        (usize::from(hash.to_le_bytes()[5]) % TABLES, hash)
    }
}

impl RowSource for EphemeralRows {
    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        Read::Ready(self.find(key))
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        let keys = self.keys.range::<[u8], _>((Included(&range.from[..]), Excluded(&range.to[..])));
        let rows =
            keys.map(|key| (Bytes::copy_from_slice(key), self.find(key).expect("it is indexed")));
        Read::Ready(match range.order {
            Order::Up => rows.take(range.limit).collect(),
            Order::Down => rows.rev().take(range.limit).collect(),
        })
    }
}
