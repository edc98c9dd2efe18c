//! Scans within a transaction: its writes on top of the stored rows.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;

use crate::transaction::{Effects, Order, Range, Read, RowRequest, RowSource};

/// Writes that one read of stored rows is merged with, beyond the number of rows that are wanted.
const WINDOW_WRITES: usize = 32;

/// Ranges in which a transaction has removed all rows: first key and end. None touches another.
///
/// Without them, a loop that removes the first row of a table would pass all earlier removals each time.
#[derive(Clone, Debug, Default)]
pub struct EmptyRanges(RefCell<BTreeMap<Vec<u8>, Vec<u8>>>);

/// Reads a range, or returns the stored rows that must be fetched first.
pub(crate) fn scan(
    state: &dyn RowSource,
    effects: &Effects,
    mut rest: Range,
) -> Result<Vec<(Bytes, Bytes)>, RowRequest> {
    let (mut rows, order) = (Vec::new(), rest.order);
    loop {
        effects.gaps.skip(&mut rest);
        if rest.from >= rest.to || rest.limit == 0 {
            return Ok(rows);
        }
        let (written, limit) = (first_writes(effects, &rest), rest.limit);
        let last = written.get(limit + WINDOW_WRITES - 1);
        // Each removal in this transaction may hide a stored row, so the limit is raised by the number of writes.
        let mut window = Range { limit: limit + written.len(), ..rest };
        let next = last.map(|(key, _)| match order {
            Order::Up => (after(key), std::mem::replace(&mut window.to, after(key))),
            Order::Down => (std::mem::replace(&mut window.from, key.to_vec()), key.to_vec()),
        });
        let Read::Ready(stored) = state.scan(&window) else { return Err(RowRequest::Rows(window)) };
        let begins_with_removal = matches!(written.first(), Some((_, None)));
        let mut found = overlay(stored, written.into_iter(), order, limit);
        if begins_with_removal {
            match (found.first(), order) {
                (Some((key, _)), Order::Up) => window.to = key.to_vec(),
                (Some((key, _)), Order::Down) => window.from = after(key),
                (None, _) => {}
            }
            effects.gaps.add(window.from, window.to);
        }
        let limit = limit - found.len();
        rows.append(&mut found);
        let Some((from, to)) = next else { return Ok(rows) };
        rest = Range { from, to, order, limit };
    }
}

fn first_writes<'a>(effects: &'a Effects, range: &Range) -> Vec<(&'a [u8], Option<&'a Bytes>)> {
    let written = effects.rows.range::<Vec<u8>, _>(&range.from..&range.to);
    let written = written.map(|(key, row)| (&key[..], row.as_ref()));
    // Writes after the first `limit` written rows cannot be part of the result.
    let (mut rows, count) = (0, range.limit + WINDOW_WRITES);
    let is_needed = |(_, row): &(_, Option<&Bytes>)| {
        rows += usize::from(row.is_some());
        rows <= range.limit
    };
    match range.order {
        Order::Up => written.take(count).take_while(is_needed).collect(),
        Order::Down => written.rev().take(count).take_while(is_needed).collect(),
    }
}

fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl EmptyRanges {
    /// Notes that a key has a row.
    pub(crate) fn split_at(&mut self, key: &[u8]) {
        let before = self.0.get_mut().range_mut::<[u8], _>((Unbounded, Included(key))).next_back();
        if let Some((_, end)) = before.filter(|it| key < &it.1[..]) {
            let end = std::mem::replace(end, key.to_vec());
            self.add(after(key), end);
        }
    }

    fn add(&self, mut from: Vec<u8>, mut to: Vec<u8>) {
        let mut gaps = self.0.borrow_mut();
        while let Some((first, end)) = gaps.range::<Vec<u8>, _>(..=&to).next_back()
            && *end >= from
        {
            let first = first.clone();
            to = to.max(gaps.remove(&first).expect("just seen"));
            from = from.min(first);
        }
        gaps.insert(from, to);
    }

    /// Moves the side of a range that is read first out of its gap.
    fn skip(&self, range: &mut Range) {
        let gaps = self.0.borrow();
        let bound = match range.order {
            Order::Up => Included(&range.from),
            Order::Down => Excluded(&range.to),
        };
        match (gaps.range::<Vec<u8>, _>((Unbounded, bound)).next_back(), range.order) {
            (Some((_, end)), Order::Up) if *end > range.from => range.from.clone_from(end),
            (Some((first, end)), Order::Down) if *end >= range.to => range.to.clone_from(first),
            _ => {}
        }
    }
}

/// Lays newer rows over those of a base, which is in `order`: `None` hides a row.
pub fn overlay<'a>(
    base: Vec<(Bytes, Bytes)>,
    newer: impl Iterator<Item = (&'a [u8], Option<&'a Bytes>)>,
    order: Order,
    limit: usize,
) -> Vec<(Bytes, Bytes)> {
    let mut newer = newer.peekable();
    if newer.peek().is_none() {
        let mut rows = base;
        rows.truncate(limit);
        return rows;
    }
    let mut rows: BTreeMap<Bytes, Bytes> = base.into_iter().collect();
    for (key, row) in newer {
        match row {
            Some(row) => rows.insert(Bytes::copy_from_slice(key), row.clone()),
            None => rows.remove(key),
        };
    }
    match order {
        Order::Up => rows.into_iter().take(limit).collect(),
        Order::Down => rows.into_iter().rev().take(limit).collect(),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Rows, and how many scans have read.
    struct Rows(BTreeMap<Bytes, Bytes>, Cell<usize>);

    impl RowSource for Rows {
        fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
            Read::Ready(self.0.get(key).cloned())
        }

        fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
            let rows = self.0.range(Bytes::from(range.from.clone())..Bytes::from(range.to.clone()));
            let rows = rows.map(|it| (it.0.clone(), it.1.clone()));
            let rows: Vec<_> = match range.order {
                Order::Up => rows.take(range.limit).collect(),
                Order::Down => rows.rev().take(range.limit).collect(),
            };
            self.1.update(|it| it + rows.len());
            Read::Ready(rows)
        }
    }

    fn key(number: usize) -> Vec<u8> {
        number.to_be_bytes().into()
    }

    fn rows(count: usize) -> Rows {
        Rows((0..count).map(|it| (key(2 * it).into(), Bytes::new())).collect(), Cell::new(0))
    }

    #[test]
    fn scans_see_the_writes_of_their_transaction() {
        let (stored, mut model, mut effects) = (rows(256), rows(256), Effects::default());
        for step in 0..10_000 {
            let [at, from, count, limit, choice, ..] =
                crate::digest::sha256(&key(step)).map(usize::from);
            let (at, row) = (key(at), (choice < 16).then(|| Bytes::from(key(step))));
            model.0.remove(&at[..]);
            if let Some(row) = &row {
                effects.gaps.split_at(&at);
                model.0.insert(at.clone().into(), row.clone());
            }
            effects.rows.insert(at, row);
            let order = [Order::Up, Order::Down][choice % 2];
            let range = Range { from: key(from), to: key(from + count), order, limit: limit % 9 };
            assert_eq!(Ok(model.scan(&range)), scan(&stored, &effects, range).map(Read::Ready));
        }
    }

    #[test]
    fn removing_the_first_row_in_a_loop_takes_linear_time() {
        for order in [Order::Up, Order::Down] {
            let (stored, mut effects) = (rows(1_000), Effects::default());
            let range = Range { from: key(0), to: key(usize::MAX), order, limit: 1 };
            while let Some((key, _)) = scan(&stored, &effects, range.clone()).unwrap().pop() {
                effects.rows.insert(key.into(), None);
            }
            assert_eq!(effects.rows.len(), 1_000);
            assert!(stored.1.get() <= 2_000, "{:?}", stored.1);
        }
    }
}
