//! Lists and sorted sets as rows in order, which are counted, found and removed by their ranks.
//!
//! A rank is a descent in the tree of `counts` and a scan of one span. A span that is too long, such as a whole older
//! collection, is split by each insertion and by the first read that would have to scan it.

use entity::transaction::Order;

use super::counts::{CountedTree, SPAN_ROWS, Span, SpanLookup};
use super::holes::VisibleRows;
use super::members::Member;
use super::rows::{Collection, Element, Elements, ID_BYTES, Part, Position, Raw, Type, short};
use super::tx::Tx;
use crate::stores::commands::args::size;

/// Where the score or position begins in the key of a row.
pub(super) const KEY_AT: usize = ID_BYTES + 1;

/// Where the name begins behind a score.
pub(crate) const NAME_AT: usize = KEY_AT + 8;

/// Between the positions of two pushes: room for 64 insertions at one place.
pub(crate) const GAP: u128 = 1 << 64;

/// Most rows that are scanned to be counted or skipped.
const SCAN_ROWS_MAX: u64 = 2 * SPAN_ROWS;

/// Most rows of a range that a command removes itself. A longer one becomes a hole.
const REMOVED_ROWS_MAX: u64 = 1_000;

/// Most spans that a read splits off with one scan.
const SPLITS_MAX: u64 = 31;

/// The bounds of a sorted set are tightened after so many removals.
const TIGHTEN_PERIOD: u128 = 64;

pub(crate) type Row = (Raw, Element);

/// Rows to skip, and most rows to take.
pub(crate) type Window = (u64, u64);

/// A list or sorted set with its tree.
pub(crate) struct Ordered {
    pub(crate) it: Collection,
    counts: CountedTree,
}

impl Collection {
    pub(super) fn is_ordered(&self) -> bool {
        matches!(self.kind, Type::List | Type::SortedSet)
    }

    /// Whether its ranks need a tree. Those of an evenly spaced list are computed.
    pub(super) fn is_counted(&self) -> bool {
        self.kind == Type::SortedSet || self.is_sparse
    }

    pub(crate) fn score_key(&self, bits: u64, name: &[u8]) -> Raw {
        self.part(Part::Score).with(bits.to_be_bytes()).with(short(name))
    }

    /// The range of the rows from one score to another, both included.
    pub(crate) fn scores(&self, low: u64, high: u64) -> (Raw, Raw) {
        let (low, high) = (low.max(self.low.halves().1), high.min(self.high.halves().1));
        (self.score_key(low, b""), self.score_key(high, b"").prefixed().1)
    }

    /// The range of all its rows in order.
    pub(crate) fn bounds(&self) -> (Raw, Raw) {
        if self.kind == Type::List {
            self.items(self.low, self.high)
        } else {
            self.scores(0, u64::MAX)
        }
    }

    /// The position or score in the key of one of its rows.
    fn position_of(&self, key: &Raw) -> Position {
        if self.kind == Type::List {
            key.position()
        } else {
            Position(key.number(KEY_AT, 8).into())
        }
    }

    fn range_of(&self, span: &Span) -> (Raw, Raw) {
        let (first, end) = self.bounds();
        let key = |rest: &Vec<u8>| Raw([&first.0[..KEY_AT], rest].concat());
        let to = span.to.as_ref().map(key).filter(|it| *it < end).unwrap_or(end);
        (key(&span.from).max(first), to)
    }
}

impl Tx<'_> {
    /// Changes a list or sorted set. Its tree is written once, at the end, so `work` must not ask the turn for ranks.
    pub(crate) fn edit<T>(
        &mut self,
        of: &mut Collection,
        work: impl FnOnce(&mut Self, &mut Ordered) -> T,
    ) -> T {
        self.forget_swept_holes(of);
        let mut ordered = Ordered::open(self, of);
        let result = work(self, &mut ordered);
        if ordered.it.deleted.0 / TIGHTEN_PERIOD != of.deleted.0 / TIGHTEN_PERIOD {
            ordered.tighten(self);
        }
        *of = ordered.it;
        ordered.counts.save(self);
        result
    }

    /// How many rows a range has.
    pub(crate) fn count_rows(&mut self, of: &Collection, range: &(Raw, Raw)) -> u64 {
        let (first, end) = of.bounds();
        if range.0 >= range.1 {
            return 0;
        } else if range.0 <= first && end <= range.1 {
            return of.count;
        }
        let mut ordered = Ordered::open(self, of);
        // The ends of the collection have their ranks without a descent.
        let inner = if range.0 <= first { &range.1 } else { &range.0 };
        let span = of.range_of(&ordered.counts.find(self, SpanLookup::Key(&inner.0[KEY_AT..])));
        if span.0 <= first.max(range.0.clone()) && end.min(range.1.clone()) <= span.1 {
            let count =
                self.visible(of, range.clone(), Order::Up, SCAN_ROWS_MAX + 1).count() as u64;
            if count <= SCAN_ROWS_MAX {
                return count;
            }
        }
        let count = ordered.rank(self, &range.1) - ordered.rank(self, &range.0);
        ordered.counts.save(self);
        count
    }

    /// Rows of a range, from one of its ends.
    pub(crate) fn rows_in(
        &mut self,
        of: &Collection,
        (mut from, mut to): (Raw, Raw),
        order: Order,
        (mut skip, count): Window,
    ) -> Vec<Row> {
        if skip > SCAN_ROWS_MAX {
            let mut ordered = Ordered::open(self, of);
            let rank = match order {
                Order::Up => {
                    ordered.rank(self, &from).checked_add(skip).filter(|it| *it < of.count)
                }
                Order::Down => ordered.rank(self, &to).saturating_sub(skip).checked_sub(1),
            };
            let found = rank.map(|it| (it, ordered.short_span(self, SpanLookup::Rank(it))));
            ordered.counts.save(self);
            let Some((rank, span)) = found else { return Vec::new() };
            match order {
                Order::Up => (from, skip) = (of.range_of(&span).0, rank - span.start),
                Order::Down => {
                    (to, skip) = (of.range_of(&span).1, span.start + span.count - 1 - rank);
                }
            }
        }
        let slots = self.visible(of, (from, to), order, skip.saturating_add(count));
        let mut rows: Vec<Row> = slots.skip(size(skip)).collect();
        self.untie(of, &mut rows);
        rows
    }

    /// So many rows from a rank on, which have to be there. Ranks count from the end that `order` begins at.
    pub(crate) fn rows_at(
        &mut self,
        of: &Collection,
        order: Order,
        (start, count): Window,
    ) -> Vec<Row> {
        let behind = of.count - start - count;
        if count == 0 {
            return Vec::new();
        } else if !of.is_counted() {
            let rank = if order == Order::Up { start } else { behind };
            let at = |rank: u64| Position(of.low.0 + u128::from(rank) * GAP);
            if count == 1 {
                let key = of.item(at(rank));
                return Vec::from_iter(self.get::<Elements>(&key).map(|it| (key, it)));
            }
            return self
                .visible(of, of.items(at(rank), at(rank + count - 1)), order, count)
                .collect();
        } else if start <= behind {
            return self.rows_in(of, of.bounds(), order, (start, count));
        }
        let mut rows = self.rows_in(of, of.bounds(), opposite(order), (behind, count));
        rows.reverse();
        rows
    }

    /// As [`Tx::rows_at`], the members of a sorted set.
    pub(crate) fn ranked(&mut self, set: &Collection, order: Order, ranks: Window) -> Vec<Member> {
        self.rows_at(set, order, ranks).into_iter().map(|it| self.named(it, NAME_AT)).collect()
    }

    /// Removes at most so many rows from an end, and yields them from that end on.
    pub(crate) fn pop_rows(&mut self, of: &mut Collection, end: Order, count: u64) -> Vec<Row> {
        let count = count.min(of.count);
        let rows = self.rows_at(of, end, (0, count));
        let start = if end == Order::Up { 0 } else { of.count - count };
        if count > REMOVED_ROWS_MAX {
            self.remove_ranks(of, (start, count));
        } else {
            self.remove_each(of, &rows, Some(end));
        }
        rows
    }

    /// Removes the rows of a range.
    pub(crate) fn remove_range(&mut self, of: &mut Collection, range: &(Raw, Raw)) {
        let rows = self.rows_in(of, range.clone(), Order::Up, (0, REMOVED_ROWS_MAX + 1));
        if rows.len() as u64 <= REMOVED_ROWS_MAX {
            return self.remove_each(of, &rows, None);
        }
        let start = self.count_rows(of, &(of.bounds().0, range.0.clone()));
        let count = self.count_rows(of, range);
        self.remove_ranks(of, (start, count));
    }

    /// Removes so many rows from a rank on, which have to be there.
    pub(crate) fn remove_ranks(&mut self, of: &mut Collection, (start, count): Window) {
        let behind = of.count - start - count;
        if count > REMOVED_ROWS_MAX && count == of.count {
            self.drop_collection(of);
            of.count = 0;
        } else if count > REMOVED_ROWS_MAX {
            let [mut first, mut last] = [start, start + count - 1]
                .map(|rank| self.rows_at(of, Order::Up, (rank, 1)).remove(0).0);
            // A hole takes all tied members or none.
            for (key, end) in [(&mut first, Order::Up), (&mut last, Order::Down)] {
                let Some(mut ties) = self.ties(of, key) else { continue };
                if end == Order::Down {
                    ties.rows.reverse();
                    ties.slots.reverse();
                }
                let kept = ties.rows.iter().take_while(|it| it.0 != *key).count();
                if kept > 0 {
                    let rows = &ties.rows[kept..ties.rows.len().min(kept + size(count))];
                    self.remove_each(of, rows, None);
                    return self.remove_ranks(of, (start, count - rows.len() as u64));
                }
                *key = ties.slots.swap_remove(0);
            }
            self.edit(of, |tx, ordered| {
                ordered.counts.subtract_ranks(tx, start, count);
                tx.hide(&mut ordered.it, &(first, last.with([0])));
                ordered.it.count -= count;
                ordered.it.is_sparse |= ordered.it.kind == Type::List && start > 0 && behind > 0;
                ordered.tighten(tx);
            });
        } else {
            let (order, skip) = if behind == 0 { (Order::Down, 0) } else { (Order::Up, start) };
            let rows = self.rows_at(of, order, (skip, count));
            self.remove_each(of, &rows, (skip == 0).then_some(order));
        }
    }

    /// Removes rows, which are known to follow each other from an end or not.
    pub(crate) fn remove_each(&mut self, of: &mut Collection, rows: &[Row], end: Option<Order>) {
        if !rows.is_empty() {
            self.edit(of, |tx, ordered| rows.iter().for_each(|it| ordered.remove(tx, it, end)));
        }
    }

    /// The key by which a member of a sorted set is found by its name. An item of a list has none.
    pub(super) fn member_key_of(&self, key: &Raw) -> Option<Raw> {
        let name = (key.0[ID_BYTES] == Part::Score as u8).then(|| &key.0[NAME_AT..])?;
        let part = Raw::of(key.number(0, ID_BYTES)).with([Part::Member as u8]);
        Some(part.with(self.hash_bytes(name)).with(name))
    }

    pub(super) fn visible(
        &mut self,
        of: &Collection,
        range: (Raw, Raw),
        order: Order,
        limit: u64,
    ) -> impl Iterator<Item = Row> {
        let mut rows = VisibleRows::new(self, of, range, order, size(limit));
        std::iter::from_fn(move || rows.next(self)).take(size(limit))
    }
}

impl Ordered {
    fn open(tx: &mut Tx<'_>, of: &Collection) -> Self {
        Self { it: *of, counts: CountedTree::open(tx, of) }
    }

    /// Adds an item, or a member that is not there.
    pub(crate) fn insert(&mut self, tx: &mut Tx<'_>, key: &Raw, row: &Element) {
        let (at, of) = (self.it.position_of(key), &mut self.it);
        if of.may_have_holes() {
            tx.uncover(key);
        }
        tx.insert::<Elements>(key, row);
        tx.member_key_of(key).inspect(|it| tx.insert::<Elements>(it, row));
        (of.low, of.high) =
            if of.count == 0 { (at, at) } else { (of.low.min(at), of.high.max(at)) };
        of.count += 1;
        let mut span = self.counts.find(tx, SpanLookup::Key(&key.0[KEY_AT..]));
        self.counts.increment(tx, &mut span);
        if span.count > SCAN_ROWS_MAX && of.is_counted() {
            self.split(tx, &span, Order::Up, 1);
        }
    }

    /// Removes an item or a member, which is known to be at an end or not.
    pub(crate) fn remove(&mut self, tx: &mut Tx<'_>, (key, row): &Row, end: Option<Order>) {
        tx.remove::<Elements>(key, row);
        tx.member_key_of(key).inspect(|it| tx.remove::<Elements>(it, row));
        let span = self.counts.find(tx, SpanLookup::Key(&key.0[KEY_AT..]));
        self.counts.subtract(tx, &span, 1);
        let (at, of) = (self.it.position_of(key), &mut self.it);
        let step = if of.is_sparse { 1 } else { GAP };
        of.count -= 1;
        if of.kind == Type::SortedSet {
            of.deleted.0 += 1;
        } else if at == of.low || end == Some(Order::Up) {
            of.low = Position(at.0 + step);
        } else if at == of.high || end == Some(Order::Down) {
            of.high = Position(at.0 - step);
        } else {
            of.is_sparse = true;
        }
    }

    /// Moves the bounds to the first and the last row.
    fn tighten(&mut self, tx: &mut Tx<'_>) {
        let of = &mut self.it;
        let ends = [Order::Up, Order::Down].map(|it| tx.visible(of, of.bounds(), it, 1).next());
        if let [Some((first, _)), Some((last, _))] = ends {
            (of.low, of.high) = (of.position_of(&first), of.position_of(&last));
        }
    }

    /// How many rows stand before a key.
    fn rank(&mut self, tx: &mut Tx<'_>, key: &Raw) -> u64 {
        let (first, end) = self.it.bounds();
        if *key <= first {
            return 0;
        } else if *key >= end {
            return self.it.count;
        }
        let span = self.short_span(tx, SpanLookup::Key(&key.0[KEY_AT..]));
        let before = (self.it.range_of(&span).0, key.clone());
        span.start + tx.visible(&self.it, before, Order::Up, span.count).count() as u64
    }

    /// Finds a span, and splits it until it is short: from the nearer end, or from both in turn if that is unknown.
    fn short_span(&mut self, tx: &mut Tx<'_>, target: SpanLookup<'_>) -> Span {
        let mut end = Order::Up;
        loop {
            let span = self.counts.find(tx, target);
            if span.count <= SCAN_ROWS_MAX {
                return span;
            }
            end = match target {
                SpanLookup::Key(_) => opposite(end),
                SpanLookup::Rank(rank) if rank - span.start < span.count / 2 => Order::Up,
                SpanLookup::Rank(_) => Order::Down,
            };
            // No limit applies: the call would be undone, and its repeat would have the same work before it.
            let before = (tx.steps, std::mem::take(&mut tx.session.is_reading));
            self.split(tx, &span, end, SPLITS_MAX.min(span.count / SPAN_ROWS - 1));
            (tx.steps, tx.session.is_reading) = before;
        }
    }

    /// Splits so many spans off one end of a span. A query is repeated as a command before it scans.
    fn split(&mut self, tx: &mut Tx<'_>, span: &Span, end: Order, spans: u64) {
        tx.cx();
        let rows = tx.visible(&self.it, self.it.range_of(span), end, spans * SPAN_ROWS + 1);
        let keys: Vec<_> = rows.map(|it| it.0.0).collect();
        for passed in (1..=spans).map(|it| it * SPAN_ROWS) {
            let (one, other) = (&keys[size(passed) - 1], &keys[size(passed)]);
            // The shortest beginning of the upper key that is above the lower one.
            let shared = one.iter().zip(other).take_while(|(one, other)| one == other).count();
            let before = if end == Order::Up { passed } else { span.count - passed };
            self.counts.split(tx, one.max(other)[KEY_AT..=shared].to_vec(), span.start + before);
        }
    }
}

fn opposite(order: Order) -> Order {
    if order == Order::Up { Order::Down } else { Order::Up }
}
