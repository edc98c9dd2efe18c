//! Ranges of keys, and the iterator over the rows of a table.

use std::marker::PhantomData;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::ops::RangeBounds;

use bytes::Bytes;

use crate::context::prefix_end;
use crate::limits::SCAN_ROWS_MAX;
use crate::transaction::{EntityRowType, ScanOrder, Transaction};
use crate::{Context, Entity, Key, Table};

/// Rows of an iterator's first scan. Each further scan reads twice as many, so that a short read stays cheap.
const FIRST_SCAN_ROWS: usize = 32;

/// The keys of a table or an index to read, and their order.
#[derive(Clone, Debug)]
pub struct KeyRange<K> {
    /// Each bound stands for all keys that begin with its bytes.
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
    order: ScanOrder,
    key: PhantomData<fn() -> K>,
}

/// A key that begins with a `P`: a `P` itself, or a pair whose first half is one.
#[diagnostic::on_unimplemented(message = "the key `{Self}` does not begin with `{P}`")]
pub trait StartsWith<P> {}

impl<K> StartsWith<K> for K {}

impl<P, K> StartsWith<P> for (P, K) {}

impl<K: Key> KeyRange<K> {
    /// All keys.
    pub fn all() -> Self {
        Self::new(Unbounded, Unbounded)
    }

    /// One key, or all pairs with this first half.
    pub fn of<P: Key>(prefix: &P) -> Self
    where
        K: StartsWith<P>,
    {
        Self::new(Included(prefix.to_bytes()), Included(prefix.to_bytes()))
    }

    /// A range of keys, or of the first halves of pairs, such as `3..=7` or `today..`.
    pub fn within<P: Key>(range: impl RangeBounds<P>) -> Self
    where
        K: StartsWith<P>,
    {
        Self::new(range.start_bound().map(P::to_bytes), range.end_bound().map(P::to_bytes))
    }

    /// Begins with the largest key.
    #[must_use]
    pub fn descending(self) -> Self {
        Self { order: ScanOrder::Down, ..self }
    }

    fn new(from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Self {
        Self { from, to, order: ScanOrder::Up, key: PhantomData }
    }

    /// The stored keys of this range in a table.
    pub(crate) fn into_table(self, tag: u8) -> RowRange {
        let table = [EntityRowType::Row as u8, tag];
        let stored = |key: &[u8]| [&table[..], key].concat();
        let from = match &self.from {
            Included(key) => stored(key),
            Excluded(key) => prefix_end(&stored(key)),
            Unbounded => table.to_vec(),
        };
        let to = match &self.to {
            Included(key) => prefix_end(&stored(key)),
            Excluded(key) => stored(key),
            Unbounded => prefix_end(&table),
        };
        RowRange { from, to, order: self.order }
    }
}

/// The stored keys from `from` to before `to`.
pub(crate) struct RowRange {
    pub(crate) from: Vec<u8>,
    pub(crate) to: Vec<u8>,
    pub(crate) order: ScanOrder,
}

impl RowRange {
    pub(crate) fn of_table(tag: u8) -> Self {
        KeyRange::<()>::all().into_table(tag)
    }

    /// Continues behind a key. The range never grows, because a client may have made the key up.
    pub(crate) fn skip_to(&mut self, key: &[u8]) {
        match self.order {
            ScanOrder::Up if key >= &self.from[..] => self.from = [key, &[0]].concat(),
            ScanOrder::Down if key < &self.to[..] => self.to = key.to_vec(),
            ScanOrder::Up | ScanOrder::Down => {}
        }
    }

    /// Sorts items of this range by their keys, in its order.
    pub(crate) fn sort<T>(&self, items: &mut [T], key: fn(&T) -> &[u8]) {
        items.sort_by(|one, other| key(one).cmp(key(other)));
        if self.order == ScanOrder::Down {
            items.reverse();
        }
    }
}

impl Transaction<'_> {
    pub(crate) fn rows(&self, mut range: RowRange) -> impl Iterator<Item = (Bytes, Bytes)> {
        let mut next_limit = Some(FIRST_SCAN_ROWS);
        let scans = std::iter::from_fn(move || {
            let limit = next_limit?;
            let rows = self.scan(range.from.clone(), range.to.clone(), range.order, limit);
            range.skip_to(&rows.last()?.0);
            next_limit = (rows.len() == limit).then_some(SCAN_ROWS_MAX.min(2 * limit));
            Some(rows)
        });
        scans.flatten()
    }
}

impl<E: Entity> Context<'_, E> {
    /// Iterates over the rows of a range, this transaction's writes included. It reads only as far as it is consumed.
    pub fn rows<T: Table>(
        &self,
        range: KeyRange<T::Key>,
    ) -> impl Iterator<Item = (T::Key, T::Row)> {
        let rows = self.transaction.rows(range.into_table(T::TAG));
        rows.map(|(key, row)| self.decode_row::<T>(&key, &row))
    }
}
