//! Gaps: key intervals that are known to hold no row, so that scans skip the tombstones in them.

use std::collections::BTreeMap;
use std::iter::from_fn;
use std::ops::Bound::{Excluded, Included, Unbounded};

use entity::transaction::ScanOrder;

use crate::buffer::KeyBounds;

/// Most gaps in one set. Bounds its memory; a scan finds an evicted gap again.
const GAPS_MAX: usize = 1_024;

/// The half-open key range `from..to`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct KeyInterval {
    pub(crate) from: Vec<u8>,
    pub(crate) to: Vec<u8>,
}

/// A set of intervals that do not touch each other: the end of each, by its start.
#[derive(Clone, Debug, Default)]
pub(crate) struct EmptyIntervals(BTreeMap<Vec<u8>, Vec<u8>>);

impl KeyInterval {
    pub(crate) fn is_empty(&self) -> bool {
        self.from >= self.to
    }

    pub(crate) fn within(&self) -> KeyBounds<'_> {
        (Included(&self.from), Excluded(&self.to))
    }

    /// Its keys between two keys that are adjacent in this order. A missing key means that end of the interval.
    pub(crate) fn between(
        &self,
        order: ScanOrder,
        passed: Option<&[u8]>,
        next: Option<&[u8]>,
    ) -> Self {
        let (low, high) = match order {
            ScanOrder::Up => (passed, next),
            ScanOrder::Down => (next, passed),
        };
        let from = low.map_or_else(|| self.from.clone(), successor);
        Self { from, to: high.unwrap_or(&self.to).to_vec() }
    }

    /// Its keys in this order up to `last`, which is included.
    pub(crate) fn through(&self, order: ScanOrder, last: &[u8]) -> Self {
        match order {
            ScanOrder::Up => Self { from: self.from.clone(), to: successor(last) },
            ScanOrder::Down => Self { from: last.to_vec(), to: self.to.clone() },
        }
    }
}

/// The smallest key above this one.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl EmptyIntervals {
    /// Adds a gap, and merges it with those that it touches.
    pub(crate) fn insert(&mut self, mut gap: KeyInterval) {
        while let Some((from, to)) = self.last_from(&gap.to).filter(|(_, to)| **to >= gap.from) {
            let (from, to) = (from.clone(), to.clone());
            self.0.remove(&from);
            gap = KeyInterval { from: gap.from.min(from), to: gap.to.max(to) };
        }
        if self.0.len() == GAPS_MAX {
            let neighbour = self.last_from(&gap.from).or_else(|| self.0.last_key_value());
            let neighbour = neighbour.expect("it is full").0.clone();
            self.0.remove(&neighbour);
        }
        self.0.insert(gap.from, gap.to);
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.last_from(key).is_some_and(|(_, to)| *key < to[..])
    }

    /// Removes the gap that has this key, and returns its parts below and above the key.
    pub(crate) fn split(&mut self, key: &[u8]) -> Option<[KeyInterval; 2]> {
        let from = self.last_from(key).filter(|(_, to)| *key < to[..])?.0.clone();
        let to = self.0.remove(&from)?;
        Some([KeyInterval { from, to: key.to_vec() }, KeyInterval { from: successor(key), to }])
    }

    /// The parts of an interval that are in no gap, in this order.
    pub(crate) fn around(
        &self,
        mut rest: KeyInterval,
        order: ScanOrder,
    ) -> impl Iterator<Item = KeyInterval> {
        let next = move || {
            if rest.is_empty() {
                return None;
            }
            let mut part = rest.clone();
            match (order, self.first_in(&rest, order)) {
                (_, None) => rest.to.clear(),
                (ScanOrder::Up, Some((from, to))) => {
                    (part.to, rest.from) = (from.clone(), to.clone());
                }
                (ScanOrder::Down, Some((from, to))) => {
                    (part.from, rest.to) = (to.clone(), from.clone());
                }
            }
            Some(part)
        };
        from_fn(next).filter(|it| !it.is_empty())
    }

    /// The first gap in this order that overlaps an interval, which is not empty.
    fn first_in(&self, keys: &KeyInterval, order: ScanOrder) -> Option<(&Vec<u8>, &Vec<u8>)> {
        let overlaps = |(_, to): &(&Vec<u8>, &Vec<u8>)| **to > keys.from;
        let at_start = self.last_from(&keys.from).filter(overlaps);
        let mut inside = self.0.range::<[u8], _>(keys.within());
        match order {
            ScanOrder::Up => at_start.or_else(|| inside.next()),
            ScanOrder::Down => inside.next_back().or(at_start),
        }
    }

    /// The last gap that starts at this key or before it.
    fn last_from(&self, key: &[u8]) -> Option<(&Vec<u8>, &Vec<u8>)> {
        self.0.range::<[u8], _>((Unbounded, Included(key))).next_back()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(from: u8, to: u8) -> KeyInterval {
        KeyInterval { from: vec![from], to: vec![to] }
    }

    #[test]
    fn gaps_are_merged_and_skipped_in_both_orders() {
        let mut gaps = EmptyIntervals::default();
        for gap in [keys(1, 3), keys(5, 6), keys(7, 8), keys(6, 7), keys(12, 20)] {
            gaps.insert(gap);
        }
        let around = |order| gaps.around(keys(2, 15), order).collect::<Vec<_>>();
        assert_eq!(around(ScanOrder::Up), [keys(3, 5), keys(8, 12)]);
        assert_eq!(around(ScanOrder::Down), [keys(8, 12), keys(3, 5)]);
        assert_eq!(gaps.split(&[8]), None);
        let above = KeyInterval { from: vec![6, 0], to: vec![8] };
        assert_eq!(gaps.split(&[6]), Some([keys(5, 6), above]));
    }

    #[test]
    fn a_full_set_evicts_a_gap() {
        let mut gaps = EmptyIntervals::default();
        for number in 0..2 * GAPS_MAX {
            let from = number.to_be_bytes().to_vec();
            gaps.insert(KeyInterval { to: successor(&from), from });
        }
        assert_eq!(gaps.0.len(), GAPS_MAX);
    }
}
