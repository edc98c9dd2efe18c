//! Cache of the rows of a shard. It also knows between which keys there are none, so it serves absences and ranges.
//! It is never older than the last commit.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use cluster::record::Record;
use entity::transaction::{Range, RowReadResult, ScanOrder};

use crate::port::FdbRow;

/// Overhead of an entry besides its key and row, in bytes.
const ENTRY_BYTES: usize = 160;

/// Rows, evicted by the clock algorithm.
#[derive(Default)]
pub(crate) struct FdbRowCache {
    entries: BTreeMap<Bytes, FdbCacheEntry>,
    bytes: usize,
    /// The key at which eviction resumes.
    hand: Bytes,
}

struct FdbCacheEntry {
    /// A miss only marks where a known gap ends.
    row: RowReadResult<Option<Bytes>>,
    /// Whether it is known that no row lies between this entry and the next.
    is_gap_empty: bool,
    is_used: bool,
}

impl FdbRowCache {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn get(&mut self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        match self.entries.range_mut::<[u8], _>((Unbounded, Included(key))).next_back() {
            Some((at, entry)) if at == key => entry.read(),
            Some((_, entry)) if entry.is_gap_empty => RowReadResult::Ready(None),
            Some(_) | None => RowReadResult::Miss,
        }
    }

    pub(crate) fn scan(
        &mut self,
        Range { from, to, order, limit }: &Range,
    ) -> RowReadResult<Vec<FdbRow>> {
        let mut rows = Vec::new();
        if from >= to || *limit == 0 {
            return RowReadResult::Ready(rows);
        }
        // Whether the cache proves that no row lies between the start of the range and its first entry.
        let is_start_known = self.entries.contains_key(&from[..]) || self.is_in_empty_gap(from);
        let mut entries =
            self.entries.range_mut::<[u8], _>((Included(&from[..]), Excluded(&to[..])));
        let mut is_known = is_start_known;
        while let Some((key, entry)) =
            if *order == ScanOrder::Up { entries.next() } else { entries.next_back() }
        {
            let is_reached = if *order == ScanOrder::Up { is_known } else { entry.is_gap_empty };
            let (true, RowReadResult::Ready(row)) = (is_reached, entry.read()) else {
                return RowReadResult::Miss;
            };
            rows.extend(row.map(|it| (key.clone(), it)));
            if rows.len() == *limit {
                return RowReadResult::Ready(rows);
            }
            is_known = if *order == ScanOrder::Up { entry.is_gap_empty } else { is_start_known };
        }
        if is_known { RowReadResult::Ready(rows) } else { RowReadResult::Miss }
    }

    /// Applies a committed record.
    pub(crate) fn apply(&mut self, record: &Record) {
        for write in &record.writes {
            let is_in_gap = self.is_in_empty_gap(&write.key);
            let is_gap_empty = self.remove(&write.key).map_or(is_in_gap, |it| it.is_gap_empty);
            if write.value.is_some() || !is_in_gap || !is_gap_empty {
                self.insert(
                    write.key.clone(),
                    RowReadResult::Ready(write.value.clone()),
                    is_gap_empty,
                );
            }
        }
    }

    /// Caches the complete contents of the range `from..to`.
    pub(crate) fn fill(&mut self, from: &[u8], to: &[u8], rows: &[FdbRow]) {
        if from >= to {
            return;
        }
        if !self.entries.contains_key(to) && !self.is_in_empty_gap(to) {
            self.insert(Bytes::copy_from_slice(to), RowReadResult::Miss, false);
        }
        while let Some((old, _)) =
            self.entries.range::<[u8], _>((Included(from), Excluded(to))).next()
        {
            self.remove(&old.clone());
        }
        if !self.is_in_empty_gap(from) {
            self.insert(Bytes::copy_from_slice(from), RowReadResult::Ready(None), true);
        }
        for (key, row) in rows {
            self.insert(key.clone(), RowReadResult::Ready(Some(row.clone())), true);
        }
    }

    /// Evicts entries that have not been read since the hand passed them.
    pub(crate) fn trim(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max {
            let mut behind =
                self.entries.range_mut::<[u8], _>((Included(&self.hand[..]), Unbounded));
            let unused = behind
                .find_map(|(key, it)| (!std::mem::take(&mut it.is_used)).then(|| key.clone()));
            self.hand = unused.clone().unwrap_or_default();
            let Some(key) = unused else { continue };
            self.remove(&key);
            if let Some((_, before)) = self.entries.range_mut(..key).next_back() {
                before.is_gap_empty = false;
            }
        }
    }

    /// Whether the gap behind the entry before a key is known to be empty.
    fn is_in_empty_gap(&self, key: &[u8]) -> bool {
        let before = self.entries.range::<[u8], _>((Unbounded, Excluded(key))).next_back();
        before.is_some_and(|it| it.1.is_gap_empty)
    }

    fn insert(&mut self, key: Bytes, row: RowReadResult<Option<Bytes>>, is_gap_empty: bool) {
        let (entry, key_bytes) = (FdbCacheEntry { row, is_gap_empty, is_used: false }, key.len());
        self.bytes += key_bytes + entry.bytes();
        self.bytes -= self.entries.insert(key, entry).map_or(0, |old| key_bytes + old.bytes());
    }

    fn remove(&mut self, key: &[u8]) -> Option<FdbCacheEntry> {
        self.entries.remove(key).inspect(|old| self.bytes -= key.len() + old.bytes())
    }
}

impl FdbCacheEntry {
    fn read(&mut self) -> RowReadResult<Option<Bytes>> {
        self.is_used = true;
        self.row.clone()
    }

    fn bytes(&self) -> usize {
        ENTRY_BYTES + if let RowReadResult::Ready(Some(row)) = &self.row { row.len() } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use cluster::record::{Fence, RowWrite};
    use entity::Time;
    use workload::chance::Rng;

    use super::*;

    #[test]
    fn it_tells_the_truth_or_misses() {
        let (mut chance, mut cache) = (Rng::of(1, "cache"), FdbRowCache::default());
        let (mut truth, mut hits) = (BTreeMap::<Bytes, Bytes>::new(), 0);
        for step in 0..50_000_u32 {
            let [from, to] = [(); 2].map(|()| Bytes::from(vec![chance.below(24).to_le_bytes()[0]]));
            let mut rows: Vec<FdbRow> =
                truth.clone().into_iter().filter(|it| (&from..&to).contains(&&it.0)).collect();
            match chance.below(10) {
                0..3 => {
                    let value = chance.flips().then(|| Bytes::from(step.to_string()));
                    truth.remove(&from);
                    truth.extend(value.clone().map(|it| (from.clone(), it)));
                    let writes = vec![RowWrite { key: from, value }];
                    cache.apply(&Record { fence: Fence::default(), time: Time(0), writes });
                }
                3 => {
                    cache.fill(&from, &to, &rows);
                    let range =
                        Range { from: from.into(), to: to.into(), order: ScanOrder::Up, limit: 99 };
                    assert_eq!(cache.scan(&range), RowReadResult::Ready(rows));
                }
                4 => {
                    let bytes_max = chance.index(60 * ENTRY_BYTES);
                    cache.trim(bytes_max);
                    assert!(cache.bytes() <= bytes_max);
                }
                _ => {
                    let row = cache.get(&from);
                    assert!(
                        [RowReadResult::Miss, RowReadResult::Ready(truth.get(&from).cloned())]
                            .contains(&row)
                    );
                    let (order, limit) =
                        (*chance.pick(&[ScanOrder::Up, ScanOrder::Down]), 1 + chance.index(6));
                    if order == ScanOrder::Down {
                        rows.reverse();
                    }
                    rows.truncate(limit);
                    let found =
                        cache.scan(&Range { from: from.into(), to: to.into(), order, limit });
                    hits += usize::from(found != RowReadResult::Miss && !rows.is_empty());
                    assert!(
                        [RowReadResult::Miss, RowReadResult::Ready(rows)].contains(&found),
                        "step {step}"
                    );
                }
            }
        }
        assert!(hits > 2_000, "{hits}");
    }
}
