//! Row cache: what the handlers of durable entities read again and again, so that they need not search overlay and ledger.
//!
//! It holds stream lengths, the first rows of scanned tables, and a few keys that have no row, all in their newest
//! version, committed or not. It cannot become stale, because rows change in only three ways:
//!
//! - The effects of a handler are [written through](RowCache::write).
//! - Any other write of this activation, such as by a journal, resealing or a split, passes
//!   [`OpenRecord::write`](super::commit::OpenRecord::write), and [drops](Executor::drop_overwritten_rows) all that is
//!   cached of its entity.
//! - A failed commit, another leader, a migration or a restore ends the activation, and the cache with it.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;
use entity::EntityAddress;
use entity::transaction::{EntityRowType, Range, RowReadResult, RowSource, ScanOrder};

use super::entities::EntityHash;
use super::shard::Executor;
use crate::limits::{CACHED_ABSENT_KEYS_MAX, CACHED_TABLE_BYTES_MAX};

/// Approximate memory of an entity in the cache besides its key and rows, in bytes.
const ENTITY_OVERHEAD_BYTES: usize = 256;

/// Approximate memory of a cached row besides its key and value, in bytes.
const ROW_OVERHEAD_BYTES: usize = 128;

/// The cached rows of a shard.
pub(super) struct RowCache {
    /// Of entities with the same hash only one is cached.
    entities: BTreeMap<EntityHash, Box<EntityRows>>,
    bytes: usize,
    bytes_max: usize,
    /// The clock hand: the hash that was evicted last.
    hand: EntityHash,
    /// In simulations: the record that was open when a cached read first differed from the rows.
    differed_in: Option<u64>,
}

/// The rows of a durable entity, read through the cache.
pub(super) struct ReadThroughRows<'a> {
    pub(super) cache: RefCell<&'a mut RowCache>,
    /// The rows behind the cache.
    pub(super) rows: &'a dyn RowSource,
    pub(super) place: EntityHash,
    pub(super) entity: &'a EntityAddress,
    /// Sequence number of the open record.
    pub(super) sequence: u64,
}

/// The cached rows of one entity. Keys begin with a [`EntityRowType`].
struct EntityRows {
    address: EntityAddress,
    /// Stream lengths, keyed by stream tag.
    lengths: Vec<(u8, Option<Bytes>)>,
    /// Keys without a row, the oldest first.
    absent: VecDeque<Vec<u8>>,
    tables: Vec<TablePrefix>,
}

/// All rows from the start of a table to before `end`.
struct TablePrefix {
    start: [u8; 2],
    end: Vec<u8>,
    /// In the order of their keys.
    rows: Vec<(Bytes, Bytes)>,
    bytes: usize,
}

impl Executor {
    /// Drops the cached rows of the entities that the open record has written without their handlers.
    pub(super) fn drop_overwritten_rows(&mut self) {
        for address in self.batch.overwritten.drain(..) {
            if !probe::mutant!(OverwrittenRowsCached) {
                self.row_cache.remove(self.entities.place(&address));
            }
        }
    }
}

impl RowCache {
    pub(super) fn new(bytes_max: usize) -> Self {
        let (entities, bytes, hand, differed_in) = Default::default();
        Self { entities, bytes, bytes_max, hand, differed_in }
    }

    /// Applies the rows that a handler has written.
    pub(super) fn write(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
        rows: &BTreeMap<Vec<u8>, Option<Bytes>>,
    ) {
        self.change(place, address, |cached| {
            for (key, row) in rows {
                cached.write(key, row.as_ref());
            }
        });
    }

    /// Evicts entities until at most `bytes_max` are left. The order of hashes is as good as a random one, so a working
    /// set above the limit still gets its share of hits.
    pub(super) fn evict(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max {
            let behind = self.entities.range((Excluded(self.hand), Unbounded));
            self.hand = *behind.chain(&self.entities).next().expect("the bytes are theirs").0;
            self.remove(self.hand);
        }
    }

    /// Fails a simulation if a cached read has differed from the rows before the record `sequence` was proposed. Until a
    /// commit shows that the activation was current, the ledger may have had the rows of its successor.
    pub(super) fn check_committed(&self, sequence: u64) {
        let is_stale = self.differed_in.is_some_and(|it| it <= sequence);
        probe::bound!("stale reads of the row cache", u64::from(is_stale), 0u64);
    }

    fn of(&self, place: EntityHash, address: &EntityAddress) -> Option<&EntityRows> {
        self.entities.get(&place).map(|it| &**it).filter(|it| it.address == *address)
    }

    /// Changes the rows of an entity, and adds it first if it is not cached.
    fn fill(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
        fill: impl FnOnce(&mut EntityRows),
    ) {
        if self.of(place, address).is_none() {
            self.remove(place);
            let (lengths, absent, tables) = Default::default();
            let cached = EntityRows { address: address.clone(), lengths, absent, tables };
            self.bytes += cached.bytes();
            self.entities.insert(place, Box::new(cached));
        }
        self.change(place, address, fill);
    }

    /// Changes the rows of an entity, if it is cached.
    fn change(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
        change: impl FnOnce(&mut EntityRows),
    ) {
        if let Some(cached) = self.entities.get_mut(&place).filter(|it| it.address == *address) {
            self.bytes -= cached.bytes();
            change(cached);
            self.bytes += cached.bytes();
            self.evict(self.bytes_max);
        }
    }

    pub(super) fn remove(&mut self, place: EntityHash) {
        self.bytes -= self.entities.remove(&place).map_or(0, |it| it.bytes());
    }
}

impl ReadThroughRows<'_> {
    /// Reads from the cache. Simulations compare each hit with the rows behind it.
    fn look_up<T: PartialEq>(
        &self,
        cached: impl FnOnce(&EntityRows) -> RowReadResult<T>,
        stored: impl FnOnce() -> RowReadResult<T>,
    ) -> RowReadResult<T> {
        let mut cache = self.cache.borrow_mut();
        let found = cache.of(self.place, self.entity).map_or(RowReadResult::Miss, cached);
        if probe::IS_SIMULATED
            && let RowReadResult::Ready(hit) = &found
            && matches!(stored(), RowReadResult::Ready(it) if it != *hit)
        {
            cache.differed_in.get_or_insert(self.sequence);
        }
        found
    }

    fn fill(&self, fill: impl FnOnce(&mut EntityRows)) {
        self.cache.borrow_mut().fill(self.place, self.entity, fill);
    }
}

impl RowSource for ReadThroughRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        if let hit @ RowReadResult::Ready(_) = self.look_up(|it| it.get(key), || self.rows.get(key))
        {
            return hit;
        }
        let read = self.rows.get(key);
        match (&read, stream_of(key)) {
            (RowReadResult::Ready(length), Some(stream)) => {
                // A copy, because a slice of a record would keep all of it in memory.
                self.fill(|it| {
                    it.set_length(stream, length.as_deref().map(Bytes::copy_from_slice));
                });
            }
            (RowReadResult::Ready(None), None) => self.fill(|it| it.add_absent(key)),
            (RowReadResult::Ready(Some(_)), None) | (RowReadResult::Miss, _) => {}
        }
        read
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        if let hit @ RowReadResult::Ready(_) =
            self.look_up(|it| it.scan(range), || self.rows.scan(range))
        {
            return hit;
        }
        let read = self.rows.scan(range);
        if let RowReadResult::Ready(rows) = &read
            && let Some(table) = TablePrefix::of_scan(range, rows)
        {
            self.fill(|it| {
                it.tables.retain(|other| other.start != table.start);
                it.tables.push(table);
            });
        }
        read
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.rows.prefetch(keys);
    }
}

impl EntityRows {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        if let Some(stream) = stream_of(key) {
            let found = self.lengths.iter().find(|it| it.0 == stream);
            found.map_or(RowReadResult::Miss, |it| RowReadResult::Ready(it.1.clone()))
        } else if let Some(table) = self.tables.iter().find(|it| it.covers(key)) {
            RowReadResult::Ready(table.find(key).ok().map(|at| table.rows[at].1.clone()))
        } else if self.absent.iter().any(|it| it == key) {
            RowReadResult::Ready(None)
        } else {
            RowReadResult::Miss
        }
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let table = self.tables.iter().find(|it| it.covers(&range.from));
        table.map_or(RowReadResult::Miss, |it| it.scan(range))
    }

    fn write(&mut self, key: &[u8], row: Option<&Bytes>) {
        if let Some(stream) = stream_of(key) {
            return self.set_length(stream, row.cloned());
        }
        if row.is_some() {
            self.absent.retain(|it| it != key);
        }
        self.tables.retain_mut(|table| {
            table.write(key, row);
            table.bytes <= CACHED_TABLE_BYTES_MAX
        });
    }

    fn set_length(&mut self, stream: u8, length: Option<Bytes>) {
        if let Some(known) = self.lengths.iter_mut().find(|it| it.0 == stream) {
            known.1 = length;
        } else {
            // Most entities have one stream.
            self.lengths.reserve_exact(1);
            self.lengths.push((stream, length));
        }
    }

    fn add_absent(&mut self, key: &[u8]) {
        if self.absent.len() == CACHED_ABSENT_KEYS_MAX {
            self.absent.pop_front();
        }
        self.absent.push_back(key.to_vec());
    }

    fn bytes(&self) -> usize {
        let lengths = self.lengths.len() * ROW_OVERHEAD_BYTES;
        let absent: usize = self.absent.iter().map(|it| row_bytes(it, &[])).sum();
        let tables: usize = self.tables.iter().map(|it| it.bytes).sum();
        ENTITY_OVERHEAD_BYTES + self.address.key.len() + lengths + absent + tables
    }
}

impl TablePrefix {
    /// Copies the result of a scan, if that has begun at the start of a table and is small.
    fn of_scan(range: &Range, rows: &[(Bytes, Bytes)]) -> Option<Self> {
        let start = <[u8; 2]>::try_from(&range.from[..]).ok()?;
        if start[0] != EntityRowType::Row as u8 || range.order != ScanOrder::Up {
            return None;
        }
        // A scan that has reached its limit proves nothing about the keys after its last row.
        let is_whole = rows.len() < range.limit;
        let end = if is_whole { range.to.clone() } else { [&rows.last()?.0[..], &[0]].concat() };
        let bytes =
            row_bytes(&end, &[]) + rows.iter().map(|it| row_bytes(&it.0, &it.1)).sum::<usize>();
        (bytes <= CACHED_TABLE_BYTES_MAX).then(|| {
            let copy = Bytes::copy_from_slice;
            let rows = rows.iter().map(|(key, row)| (copy(key), copy(row))).collect();
            Self { start, end, rows, bytes }
        })
    }

    fn covers(&self, key: &[u8]) -> bool {
        (&self.start[..]..&self.end[..]).contains(&key)
    }

    /// The index of a row, or the one at which it would be.
    fn find(&self, key: &[u8]) -> Result<usize, usize> {
        self.rows.binary_search_by(|it| it.0[..].cmp(key))
    }

    /// Reads a range whose first key it covers.
    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let rows = &self.rows[self.rows.partition_point(|it| it.0 < range.from)..];
        let rows = rows[..rows.partition_point(|it| it.0 < range.to)].iter();
        let is_whole = range.to <= self.end;
        match range.order {
            ScanOrder::Up if is_whole || rows.len() >= range.limit => {
                RowReadResult::Ready(rows.take(range.limit).cloned().collect())
            }
            ScanOrder::Down if is_whole => {
                RowReadResult::Ready(rows.rev().take(range.limit).cloned().collect())
            }
            ScanOrder::Up | ScanOrder::Down => RowReadResult::Miss,
        }
    }

    fn write(&mut self, key: &[u8], row: Option<&Bytes>) {
        if !self.covers(key) {
            return;
        }
        let found = self.find(key);
        self.bytes += row.map_or(0, |it| row_bytes(key, it));
        self.bytes -= found.map_or(0, |at| row_bytes(key, &self.rows[at].1));
        match (found, row) {
            (Ok(at), Some(row)) => self.rows[at].1 = row.clone(),
            (Err(at), Some(row)) => {
                self.rows.insert(at, (Bytes::copy_from_slice(key), row.clone()));
            }
            (Ok(at), None) => {
                self.rows.remove(at);
                // Spare capacity is not counted.
                if self.rows.len() < self.rows.capacity() / 4 {
                    self.rows.shrink_to_fit();
                }
            }
            (Err(_), None) => {}
        }
    }
}

/// The tag of the stream whose length has this key.
fn stream_of(key: &[u8]) -> Option<u8> {
    let [part, stream] = <[u8; 2]>::try_from(key).ok()?;
    (part == EntityRowType::Stream as u8).then_some(stream)
}

fn row_bytes(key: &[u8], row: &[u8]) -> usize {
    ROW_OVERHEAD_BYTES + key.len() + row.len()
}

#[cfg(test)]
mod tests {
    use entity::digest::sha256;

    use super::*;
    use crate::executor::entities::{EntityCache, EphemeralRows};

    fn read<T>(
        cache: &mut RowCache,
        rows: &EphemeralRows,
        entity: &EntityAddress,
        read: impl FnOnce(&dyn RowSource) -> T,
    ) -> T {
        let place = EntityCache::new(1).place(entity);
        read(&ReadThroughRows { cache: RefCell::new(cache), rows, place, entity, sequence: 1 })
    }

    #[test]
    fn cached_reads_are_those_of_the_rows() {
        let (mut cache, mut rows) = (RowCache::new(usize::MAX), EphemeralRows::new(1));
        let entity = &EntityAddress { kind: 1, key: vec![7] };
        let place = EntityCache::new(1).place(entity);
        for step in 0..10_000_u32 {
            let [tag, at, from, to, limit, choice, size, ..] = sha256(&step.to_be_bytes());
            let tag = tag % 2;
            let key = |number: u8| match number % 12 {
                0 => vec![EntityRowType::Stream as u8, tag],
                1..=3 => vec![EntityRowType::Row as u8, tag],
                it => vec![EntityRowType::Row as u8, tag, it],
            };
            let bytes = if size == 0 { CACHED_TABLE_BYTES_MAX } else { 1 };
            let row = (choice % 3 > 0).then(|| Bytes::from(vec![choice; bytes]));
            rows.write(&key(at), row.clone());
            cache.write(place, entity, &BTreeMap::from([(key(at), row)]));
            cache.evict(if size % 16 == 1 { 0 } else { usize::MAX });

            let (from, to) = (key(from), key(to));
            assert_eq!(read(&mut cache, &rows, entity, |it| it.get(&to)), rows.get(&to));
            if from < to && from[0] == EntityRowType::Row as u8 {
                let to = to.min(vec![EntityRowType::Row as u8, tag + 1]);
                let order = if choice % 4 == 0 { ScanOrder::Down } else { ScanOrder::Up };
                let range = Range { from, to, order, limit: usize::from(limit % 10) };
                assert_eq!(
                    read(&mut cache, &rows, entity, |it| it.scan(&range)),
                    rows.scan(&range)
                );
            }
        }
        assert_eq!(cache.differed_in, None);
    }

    #[test]
    fn it_stays_within_its_budget() {
        let (mut cache, mut rows) = (RowCache::new(10_000), EphemeralRows::new(1));
        rows.write(&[1, 1, 1], Some(vec![0; 1_000].into()));
        let range = Range { from: vec![1, 1], to: vec![1, 2], order: ScanOrder::Up, limit: 9 };
        for number in 0..100_u8 {
            let entity = EntityAddress { kind: 1, key: vec![number] };
            read(&mut cache, &rows, &entity, |it| it.scan(&range));
        }
        assert!((8_000..=10_000).contains(&cache.bytes));
        cache.evict(0);
        assert!(cache.entities.is_empty());
    }
}
