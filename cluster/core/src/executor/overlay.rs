//! Rows of records that are not committed yet.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use entity::transaction::Range;

/// Uncommitted rows by key. A row is dropped once its record has committed and no older read is still pending.
#[derive(Debug, Default)]
pub(super) struct Overlay {
    rows: BTreeMap<Bytes, OverlayRow>,
    /// Which keys each record wrote, oldest record first.
    written: VecDeque<(u64, Vec<Bytes>)>,
}

/// The uncommitted value of a row.
pub(super) enum UncommittedValue<'a> {
    /// The row was written with this value.
    Written(&'a Bytes),
    /// The row was removed.
    Removed,
}

#[derive(Clone, Debug)]
struct OverlayRow {
    sequence: u64,
    value: Option<Bytes>,
}

impl Overlay {
    /// Notes what the record of `sequence` writes.
    pub(super) fn write(&mut self, sequence: u64, key: Bytes, value: Option<Bytes>) {
        match self.written.back_mut() {
            Some((last, keys)) if *last == sequence => keys.push(key.clone()),
            _ => self.written.push_back((sequence, vec![key.clone()])),
        }
        self.rows.insert(key, OverlayRow { sequence, value });
    }

    /// The newest version of a row, if it is not committed.
    pub(super) fn get(&self, key: &[u8]) -> Option<UncommittedValue<'_>> {
        self.rows.get(key).map(|row| match &row.value {
            Some(value) => UncommittedValue::Written(value),
            None => UncommittedValue::Removed,
        })
    }

    /// The newest versions of uncommitted rows in a range.
    pub(super) fn range(&self, range: &Range) -> impl Iterator<Item = (&[u8], Option<&Bytes>)> {
        let bounds =
            (std::ops::Bound::Included(&range.from[..]), std::ops::Bound::Excluded(&range.to[..]));
        self.rows.range::<[u8], _>(bounds).map(|(key, row)| (&key[..], row.value.as_ref()))
    }

    /// A copy of the rows whose keys have a prefix, for reading.
    pub(super) fn copy_of(&self, prefix: &[u8]) -> Self {
        let rows = self.rows.range(Bytes::copy_from_slice(prefix)..);
        let rows = rows.take_while(|it| it.0.starts_with(prefix));
        Self { rows: rows.map(|it| (it.0.clone(), it.1.clone())).collect(), ..Self::default() }
    }

    /// Forgets the rows whose keys have a prefix. All of them have committed.
    pub(super) fn forget(&mut self, prefix: &[u8]) {
        self.rows.retain(|key, _| !key.starts_with(prefix));
    }

    /// Forgets the rows of all records up to `sequence`.
    pub(super) fn retire(&mut self, sequence: u64) {
        while self.written.front().is_some_and(|(first, _)| *first <= sequence) {
            let (_, keys) = self.written.pop_front().expect("just seen");
            for key in keys {
                if self.rows.get(&key).is_some_and(|row| row.sequence <= sequence) {
                    self.rows.remove(&key);
                }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}
