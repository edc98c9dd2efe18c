//! Merge iterator over two sorted sources of rows.

use std::cmp::Ordering;

use bytes::Bytes;
use engine::EngineRow;
use entity::transaction::ScanOrder;
use itertools::Itertools;

/// A row, or its removal.
pub(crate) type RowOrTombstone = (Bytes, Option<Bytes>);

/// Merges two sources that are sorted in this order. For equal keys `newer` wins. An error is returned as soon as it is
/// met.
pub(crate) fn merged(
    order: ScanOrder,
    newer: impl Iterator<Item = fjall::Result<RowOrTombstone>>,
    stored: impl Iterator<Item = fjall::Result<RowOrTombstone>>,
) -> impl Iterator<Item = fjall::Result<RowOrTombstone>> {
    let compare = move |one: &fjall::Result<RowOrTombstone>,
                        other: &fjall::Result<RowOrTombstone>| {
        let (Ok((one, _)), Ok((other, _))) = (one, other) else {
            return if one.is_err() { Ordering::Less } else { Ordering::Greater };
        };
        match order {
            ScanOrder::Up => one.cmp(other),
            ScanOrder::Down => other.cmp(one),
        }
    };
    newer.merge_join_by(stored, compare).map(|both| both.reduce(|newer, _| newer))
}

/// Filters out tombstones.
pub(crate) fn present(change: fjall::Result<RowOrTombstone>) -> Option<fjall::Result<EngineRow>> {
    change.map(|(key, value)| value.map(|value| (key, value))).transpose()
}
