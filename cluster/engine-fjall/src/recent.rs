//! Newest changes of a group that are not in the tables yet.

use std::iter::once;
use std::mem::take;
use std::sync::Arc;

use bytes::Bytes;
use engine::RowChange;
use engine::keyspace::{Keyspace as KeyspaceId, KeyspaceSpan};
use entity::transaction::ScanOrder;

use crate::buffer::{KeyBounds, KeyHash, Memtable, newest};
use crate::gaps::KeyInterval;
use crate::merge::RowOrTombstone;
use crate::options::BUFFER_BYTES_MAX;

/// The unflushed changes of a group. All other rows are read from the tables.
#[derive(Debug, Default)]
pub(crate) struct UnflushedChanges {
    /// Sealed buffers, the newest first.
    full: Vec<Arc<Memtable>>,
    filling: Box<Memtable>,
    /// Whether the mark is newer than the stored one.
    is_marked: bool,
}

impl UnflushedChanges {
    pub(crate) fn gather(&mut self, changes: Vec<RowChange>) {
        self.is_marked = true;
        self.filling.gather(changes);
        if self.filling.bytes() >= BUFFER_BYTES_MAX {
            self.seal();
        }
    }

    /// Bytes of all changes gathered.
    pub(crate) fn bytes(&self) -> usize {
        self.filling.bytes() + self.full.iter().map(|it| it.bytes()).sum::<usize>()
    }

    /// Seals the current buffer, and returns all buffers, the newest first.
    pub(crate) fn seal(&mut self) -> &[Arc<Memtable>] {
        if self.filling.bytes() > 0 {
            self.full.insert(0, take(&mut *self.filling).seal());
        }
        &self.full
    }

    /// Seals and returns all buffers, the newest first, if any change or the mark is unflushed.
    pub(crate) fn unwritten(&mut self) -> Option<Vec<Arc<Memtable>>> {
        take(&mut self.is_marked).then(|| self.seal().to_vec())
    }

    /// Drops the oldest buffers, which have been flushed.
    pub(crate) fn written(&mut self, count: usize) {
        self.full.truncate(self.full.len().saturating_sub(count));
    }

    fn buffers(&self) -> impl Iterator<Item = &Memtable> {
        once(&*self.filling).chain(self.full.iter().map(|it| &**it))
    }

    /// The change of a row, if there is one.
    pub(crate) fn get(&self, key: &[u8]) -> Option<RowOrTombstone> {
        let hash = KeyHash::of(key);
        let row = self.buffers().filter(|it| it.may_have(hash)).find_map(|it| it.get(key))?;
        Some((Bytes::copy_from_slice(key), row.as_ref().map(copied)))
    }

    /// The changes within some keys, in this order.
    pub(crate) fn changes<'a>(
        &'a self,
        keyspaces: &'static [KeyspaceId],
        within: KeyBounds<'_>,
        order: ScanOrder,
    ) -> impl Iterator<Item = (&'a Bytes, Option<&'a Bytes>)> {
        newest(self.buffers(), keyspaces, within, order)
    }

    /// The changes of all keyspaces within an interval that is not empty.
    pub(crate) fn all_in<'a>(
        &'a self,
        keys: &KeyInterval,
    ) -> impl Iterator<Item = (&'a Bytes, Option<&'a Bytes>)> {
        self.changes(KeyspaceSpan::Both.keyspaces(), keys.within(), ScanOrder::Up)
    }
}

/// Copies a slice of a record, so that a reader that keeps it does not pin the whole record.
pub(crate) fn copied(part: &Bytes) -> Bytes {
    Bytes::copy_from_slice(part)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Rows of one entity: a head and items, which are kept apart.
    fn key(number: u64) -> Bytes {
        let part = if number.is_multiple_of(3) { 3 } else { 0 };
        Bytes::from(vec![0, 1, 0, 3, 0, part, u8::try_from(number).unwrap()])
    }

    #[test]
    fn buffers_are_read_as_if_they_were_one() {
        let (mut recent, mut expected) = (UnflushedChanges::default(), BTreeMap::new());
        let mut random = 7_u64;
        let mut next = |below: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (random >> 33) % below
        };
        for step in 0..3_000_u64 {
            let value = (next(3) > 0).then(|| Bytes::from(step.to_string()));
            let change = RowChange { key: key(next(40)), value };
            expected.insert(change.key.clone(), change.value.clone());
            recent.gather(vec![change]);
            match next(20) {
                0 => drop(recent.seal().len()),
                1 => {
                    // Flushed buffers are dropped, the oldest first.
                    let all = recent.unwritten().unwrap();
                    recent.written(all.len());
                    expected.clear();
                }
                _ => {}
            }
            let asked = key(next(40));
            assert_eq!(recent.get(&asked).map(|(_, row)| row), expected.get(&asked).cloned());
            let (from, to) = (key(next(40)).to_vec(), key(next(40)).to_vec());
            if from >= to {
                continue;
            }
            let order = if next(2) == 0 { ScanOrder::Up } else { ScanOrder::Down };
            let keys = KeyInterval { from: from.clone(), to: to.clone() };
            let within = expected.range(Bytes::from(from)..Bytes::from(to));
            let mut all: Vec<RowOrTombstone> =
                within.map(|(key, row)| (key.clone(), row.clone())).collect();
            if order == ScanOrder::Down {
                all.reverse();
            }
            let found = recent.changes(KeyspaceSpan::Both.keyspaces(), keys.within(), order);
            let found: Vec<_> = found.map(|(key, row)| (key.clone(), row.cloned())).collect();
            assert_eq!(found, all);
        }
    }
}
