//! Items of lists, by position. Pushes space them evenly, so an index is a position; after a change in the middle a list is
//! sparse, and an index is a rank. [`ScanOrder::Up`] is the left end.

use entity::transaction::ScanOrder;

use crate::stores::blob::ChunkedBytes;
use crate::stores::partition::ordered::{ElementRow, GAP, OrderedCollection, VisibleRows};
use crate::stores::partition::rows::{Collection, Element, ElementPosition};
use crate::stores::partition::tx::Tx;

/// Position of the first push.
const MIDDLE: u128 = 1 << 127;

/// Least room between items that have been spread.
const SPREAD_GAP_MIN: u128 = 1 << 32;

pub(super) fn push(tx: &mut Tx<'_>, list: &mut Collection, end: ScanOrder, value: ChunkedBytes) {
    extend(tx, list, end, [value]);
}

/// Pushes values, one after the other.
pub(super) fn extend(
    tx: &mut Tx<'_>,
    list: &mut Collection,
    end: ScanOrder,
    values: impl IntoIterator<Item = ChunkedBytes>,
) {
    list.is_sparse &= list.count > 0;
    tx.edit(list, |tx, list| {
        for value in values {
            let at = match end {
                _ if list.it.count == 0 => MIDDLE,
                ScanOrder::Up => list.it.low.0 - GAP,
                ScanOrder::Down => list.it.high.0 + GAP,
            };
            put(tx, list, at, value);
        }
    });
}

fn put(tx: &mut Tx<'_>, list: &mut OrderedCollection, at: u128, value: ChunkedBytes) {
    list.insert(tx, &list.it.item(ElementPosition(at)), &Element { value, ..Element::default() });
}

/// Reads a list from one end.
pub(super) fn cursor(tx: &mut Tx<'_>, list: &Collection, end: ScanOrder) -> VisibleRows {
    VisibleRows::new(tx, list, list.bounds(), end, 4)
}

/// So many items from an index on, from left to right. They have to be there.
pub(super) fn items(tx: &mut Tx<'_>, list: &Collection, start: u64, count: u64) -> Vec<ElementRow> {
    tx.rows_at(list, ScanOrder::Up, (start, count))
}

/// Inserts an item behind the one at a position. Where there is no room, as few of the following
/// items as possible are spread.
pub(super) fn insert(
    tx: &mut Tx<'_>,
    list: &mut OrderedCollection,
    before: ElementPosition,
    value: ChunkedBytes,
) {
    list.it.is_sparse = true;
    let behind = list.it.items(ElementPosition(before.0 + 1), list.it.high);
    let mut following = VisibleRows::new(tx, &list.it, behind, ScanOrder::Up, 1);
    let (mut values, mut least) = (vec![value], 1);
    let gap = loop {
        let Some(row) = following.next(tx) else { break GAP };
        let gap = (row.0.position().0 - before.0) / (values.len() as u128 + 1);
        if gap >= least {
            break gap;
        }
        list.remove(tx, &row, None);
        values.push(row.1.value);
        least = SPREAD_GAP_MIN;
    };
    for (value, index) in values.into_iter().zip(1..) {
        put(tx, list, before.0 + index * gap, value);
    }
}
