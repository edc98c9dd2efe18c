//! Items of lists, by position. Pushes space them evenly, so an index is a position; after a change in the middle a list is
//! sparse, and an index is found by a scan from the nearer end. [`Order::Up`] is the left end.

use entity::transaction::Order;

use super::args::size;
use crate::stores::api::Blob;
use crate::stores::partition::rows::{Collection, Element, Elements, Position};
use crate::stores::partition::tx::{Cursor, Tx};

/// Between the positions of two pushes: room for 64 insertions at one place.
const GAP: u128 = 1 << 64;

/// Position of the first push.
const MIDDLE: u128 = 1 << 127;

/// Least room between items that have been spread.
const SPREAD_GAP_MIN: u128 = 1 << 32;

pub(super) type Item = (Position, Element);

pub(super) fn push(tx: &mut Tx<'_>, list: &mut Collection, end: Order, value: Blob) {
    let at = match end {
        _ if list.count == 0 => {
            (list.low, list.high, list.is_sparse) = (Position(MIDDLE), Position(MIDDLE), false);
            list.low
        }
        Order::Up => Position(list.low.0 - GAP),
        Order::Down => Position(list.high.0 + GAP),
    };
    put(tx, list, at, value);
}

fn put(tx: &mut Tx<'_>, list: &mut Collection, at: Position, value: Blob) {
    tx.insert::<Elements>(&list.item(at), &Element { value, ..Element::default() });
    (list.low, list.high, list.count) = (list.low.min(at), list.high.max(at), list.count + 1);
}

/// Reads a list from one end.
pub(super) fn cursor(list: &Collection, end: Order, rows: usize) -> Cursor<Elements> {
    Cursor::new(list.items(list.low, list.high), end, rows)
}

/// So many items from an index on, from left to right. They have to be there.
pub(super) fn items(tx: &mut Tx<'_>, list: &Collection, start: u64, count: u64) -> Vec<Item> {
    let behind = list.count - start - count;
    let rows = if count == 0 {
        Vec::new()
    } else if !list.is_sparse {
        let first = Position(list.low.0 + u128::from(start) * GAP);
        if count == 1 {
            return Vec::from_iter(tx.get::<Elements>(&list.item(first)).map(|it| (first, it)));
        }
        tx.scan::<Elements>(list.items(first, list.high), Order::Up, size(count))
    } else if start <= behind {
        tx.scan::<Elements>(list.items(list.low, list.high), Order::Up, size(start + count))
            .split_off(size(start))
    } else {
        let rows =
            tx.scan::<Elements>(list.items(list.low, list.high), Order::Down, size(behind + count));
        rows.into_iter().rev().take(size(count)).collect()
    };
    rows.into_iter().map(|(key, element)| (key.position(), element)).collect()
}

/// Removes at most so many items from an end, and yields them from that end on.
pub(super) fn pop(tx: &mut Tx<'_>, list: &mut Collection, end: Order, count: u64) -> Vec<Item> {
    let count = count.min(list.count);
    let mut popped = items(tx, list, if end == Order::Up { 0 } else { list.count - count }, count);
    if end == Order::Down {
        popped.reverse();
    }
    for item in &popped {
        remove(tx, list, item, Some(end));
    }
    popped
}

/// Removes an item, which is known to be at an end or not.
pub(super) fn remove(
    tx: &mut Tx<'_>,
    list: &mut Collection,
    (at, element): &Item,
    end: Option<Order>,
) {
    tx.remove::<Elements>(&list.item(*at), element);
    list.count -= 1;
    let step = if list.is_sparse { 1 } else { GAP };
    if *at == list.low || end == Some(Order::Up) {
        list.low = Position(at.0 + step);
    } else if *at == list.high || end == Some(Order::Down) {
        list.high = Position(at.0 - step);
    } else {
        list.is_sparse = true;
    }
}

/// Inserts an item behind the one at a position. Where there is no room, as few of the following
/// items as possible are spread.
pub(super) fn insert(tx: &mut Tx<'_>, list: &mut Collection, before: Position, value: Blob) {
    list.is_sparse = true;
    let mut following =
        Cursor::<Elements>::new(list.items(Position(before.0 + 1), list.high), Order::Up, 1);
    let (mut values, mut least) = (vec![value], 1);
    let gap = loop {
        let Some((key, element)) = following.next(tx) else { break GAP };
        let gap = (key.position().0 - before.0) / (values.len() as u128 + 1);
        if gap >= least {
            break gap;
        }
        remove(tx, list, &(key.position(), element.clone()), None);
        values.push(element.value);
        least = SPREAD_GAP_MIN;
    };
    for (value, index) in values.into_iter().zip(1..) {
        put(tx, list, Position(before.0 + index * gap), value);
    }
}
