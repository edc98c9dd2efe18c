//! Lists and sorted sets as rows in order, which are counted, found and removed by their ranks.
//!
//! A rank is a descent in the tree of `counts` and a scan of one span. A span that is too long, such as a whole older
//! collection, is split by each insertion and by the first read that would have to scan it.

use std::collections::BTreeMap;

use entity::transaction::ScanOrder;

use crate::stores::blob::ChunkedBytes;
use crate::stores::commands::dispatch::size;
use crate::stores::partition::members::CollectionMember;
use crate::stores::partition::rows::{
    Collection, CollectionType, Element, ElementKeyTag, ElementPosition, Elements, ID_BYTES,
    NAME_BYTES_MAX, RawRowKey, short,
};
use crate::stores::partition::tx::{RowCursor, Tx};

/// Where the score or position begins in the key of a row.
const KEY_AT: usize = ID_BYTES + 1;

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

/// The bounds of a sorted set are tightened after this many removals.
const TIGHTEN_PERIOD: u128 = 64;

pub(crate) type ElementRow = (RawRowKey, Element);

/// Rows to skip, and most rows to take.
pub(crate) type RowWindow = (u64, u64);

/// A list or sorted set with its tree.
pub(crate) struct OrderedCollection {
    pub(crate) it: Collection,
    counts: CountedTree,
}

impl Collection {
    fn is_ordered(&self) -> bool {
        matches!(self.kind, CollectionType::List | CollectionType::SortedSet)
    }

    /// Whether its ranks need a tree. Those of an evenly spaced list are computed.
    pub(super) fn is_counted(&self) -> bool {
        self.kind == CollectionType::SortedSet || self.is_sparse
    }

    pub(crate) fn score_key(&self, bits: u64, name: &[u8]) -> RawRowKey {
        self.part(ElementKeyTag::Score).with(bits.to_be_bytes()).with(short(name))
    }

    /// The range of the rows from one score to another, both included.
    pub(crate) fn scores(&self, low: u64, high: u64) -> (RawRowKey, RawRowKey) {
        let (low, high) = (low.max(self.low.halves().1), high.min(self.high.halves().1));
        (self.score_key(low, b""), self.score_key(high, b"").prefixed().1)
    }

    /// The range of all its rows in order.
    pub(crate) fn bounds(&self) -> (RawRowKey, RawRowKey) {
        if self.kind == CollectionType::List {
            self.items(self.low, self.high)
        } else {
            self.scores(0, u64::MAX)
        }
    }

    /// The position or score in the key of one of its rows.
    fn position_of(&self, key: &RawRowKey) -> ElementPosition {
        if self.kind == CollectionType::List {
            key.position()
        } else {
            ElementPosition(key.number(KEY_AT, 8).into())
        }
    }

    fn range_of(&self, span: &RowSpan) -> (RawRowKey, RawRowKey) {
        let (first, end) = self.bounds();
        let key = |rest: &Vec<u8>| RawRowKey([&first.0[..KEY_AT], rest].concat());
        let to = span.to.as_ref().map(key).filter(|it| *it < end).unwrap_or(end);
        (key(&span.from).max(first), to)
    }
}

impl Tx<'_> {
    /// Changes a list or sorted set. Its tree is written once, at the end, so `work` must not read ranks from the turn.
    pub(crate) fn edit<T>(
        &mut self,
        of: &mut Collection,
        work: impl FnOnce(&mut Self, &mut OrderedCollection) -> T,
    ) -> T {
        self.forget_swept_holes(of);
        let mut ordered = OrderedCollection::open(self, of);
        let result = work(self, &mut ordered);
        if ordered.it.deleted.0 / TIGHTEN_PERIOD != of.deleted.0 / TIGHTEN_PERIOD {
            ordered.tighten(self);
        }
        *of = ordered.it;
        ordered.counts.save(self);
        result
    }

    /// How many rows a range has.
    pub(crate) fn count_rows(&mut self, of: &Collection, range: &(RawRowKey, RawRowKey)) -> u64 {
        let (first, end) = of.bounds();
        if range.0 >= range.1 {
            return 0;
        } else if range.0 <= first && end <= range.1 {
            return of.count;
        }
        let mut ordered = OrderedCollection::open(self, of);
        // The ends of the collection have their ranks without a descent.
        let inner = if range.0 <= first { &range.1 } else { &range.0 };
        let span = of.range_of(&ordered.counts.find(self, SpanLookup::Key(&inner.0[KEY_AT..])));
        if span.0 <= first.max(range.0.clone()) && end.min(range.1.clone()) <= span.1 {
            let count =
                self.visible(of, range.clone(), ScanOrder::Up, SCAN_ROWS_MAX + 1).count() as u64;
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
        (mut from, mut to): (RawRowKey, RawRowKey),
        order: ScanOrder,
        (mut skip, count): RowWindow,
    ) -> Vec<ElementRow> {
        if skip > SCAN_ROWS_MAX {
            let mut ordered = OrderedCollection::open(self, of);
            let rank = match order {
                ScanOrder::Up => {
                    ordered.rank(self, &from).checked_add(skip).filter(|it| *it < of.count)
                }
                ScanOrder::Down => ordered.rank(self, &to).saturating_sub(skip).checked_sub(1),
            };
            let found = rank.map(|it| (it, ordered.short_span(self, SpanLookup::Rank(it))));
            ordered.counts.save(self);
            let Some((rank, span)) = found else { return Vec::new() };
            match order {
                ScanOrder::Up => (from, skip) = (of.range_of(&span).0, rank - span.start),
                ScanOrder::Down => {
                    (to, skip) = (of.range_of(&span).1, span.start + span.count - 1 - rank);
                }
            }
        }
        let slots = self.visible(of, (from, to), order, skip.saturating_add(count));
        let mut rows: Vec<ElementRow> = slots.skip(size(skip)).collect();
        self.untie(of, &mut rows);
        rows
    }

    /// So many rows from a rank on, which have to be there. Ranks count from the end that `order` begins at.
    pub(crate) fn rows_at(
        &mut self,
        of: &Collection,
        order: ScanOrder,
        (start, count): RowWindow,
    ) -> Vec<ElementRow> {
        let behind = of.count - start - count;
        if count == 0 {
            return Vec::new();
        } else if !of.is_counted() {
            let rank = if order == ScanOrder::Up { start } else { behind };
            let at = |rank: u64| ElementPosition(of.low.0 + u128::from(rank) * GAP);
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
    pub(crate) fn ranked(
        &mut self,
        set: &Collection,
        order: ScanOrder,
        ranks: RowWindow,
    ) -> Vec<CollectionMember> {
        self.rows_at(set, order, ranks).into_iter().map(|it| self.named(it, NAME_AT)).collect()
    }

    /// Removes at most this many rows from an end, and returns them from that end on.
    pub(crate) fn pop_rows(
        &mut self,
        of: &mut Collection,
        end: ScanOrder,
        count: u64,
    ) -> Vec<ElementRow> {
        let count = count.min(of.count);
        let rows = self.rows_at(of, end, (0, count));
        let start = if end == ScanOrder::Up { 0 } else { of.count - count };
        if count > REMOVED_ROWS_MAX {
            self.remove_ranks(of, (start, count));
        } else {
            self.remove_each(of, &rows, Some(end));
        }
        rows
    }

    /// Removes the rows of a range.
    pub(crate) fn remove_range(&mut self, of: &mut Collection, range: &(RawRowKey, RawRowKey)) {
        let rows = self.rows_in(of, range.clone(), ScanOrder::Up, (0, REMOVED_ROWS_MAX + 1));
        if rows.len() as u64 <= REMOVED_ROWS_MAX {
            return self.remove_each(of, &rows, None);
        }
        let start = self.count_rows(of, &(of.bounds().0, range.0.clone()));
        let count = self.count_rows(of, range);
        self.remove_ranks(of, (start, count));
    }

    /// Removes this many rows from a rank on, which have to be there.
    pub(crate) fn remove_ranks(&mut self, of: &mut Collection, (start, count): RowWindow) {
        let behind = of.count - start - count;
        if count > REMOVED_ROWS_MAX && count == of.count {
            self.drop_collection(of);
            of.count = 0;
        } else if count > REMOVED_ROWS_MAX {
            let [mut first, mut last] = [start, start + count - 1]
                .map(|rank| self.rows_at(of, ScanOrder::Up, (rank, 1)).remove(0).0);
            // A hole takes all tied members or none.
            for (key, end) in [(&mut first, ScanOrder::Up), (&mut last, ScanOrder::Down)] {
                let Some(mut ties) = self.ties(of, key) else { continue };
                if end == ScanOrder::Down {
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
                ordered.it.is_sparse |=
                    ordered.it.kind == CollectionType::List && start > 0 && behind > 0;
                ordered.tighten(tx);
            });
        } else {
            let (order, skip) =
                if behind == 0 { (ScanOrder::Down, 0) } else { (ScanOrder::Up, start) };
            let rows = self.rows_at(of, order, (skip, count));
            self.remove_each(of, &rows, (skip == 0).then_some(order));
        }
    }

    /// Removes rows, which are known to follow each other from an end or not.
    pub(crate) fn remove_each(
        &mut self,
        of: &mut Collection,
        rows: &[ElementRow],
        end: Option<ScanOrder>,
    ) {
        if !rows.is_empty() {
            self.edit(of, |tx, ordered| rows.iter().for_each(|it| ordered.remove(tx, it, end)));
        }
    }

    /// The key by which a member of a sorted set is found by its name. An item of a list has none.
    fn member_key_of(&self, key: &RawRowKey) -> Option<RawRowKey> {
        let name = (key.0[ID_BYTES] == ElementKeyTag::Score as u8).then(|| &key.0[NAME_AT..])?;
        let part = RawRowKey::of(key.number(0, ID_BYTES)).with([ElementKeyTag::Member as u8]);
        Some(part.with(self.hash_bytes(name)).with(name))
    }

    fn visible(
        &mut self,
        of: &Collection,
        range: (RawRowKey, RawRowKey),
        order: ScanOrder,
        limit: u64,
    ) -> impl Iterator<Item = ElementRow> {
        let mut rows = VisibleRows::new(self, of, range, order, size(limit));
        std::iter::from_fn(move || rows.next(self)).take(size(limit))
    }
}

impl OrderedCollection {
    fn open(tx: &mut Tx<'_>, of: &Collection) -> Self {
        Self { it: *of, counts: CountedTree::open(tx, of) }
    }

    /// Adds an item, or a member that is not there.
    pub(crate) fn insert(&mut self, tx: &mut Tx<'_>, key: &RawRowKey, row: &Element) {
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
            self.split(tx, &span, ScanOrder::Up, 1);
        }
    }

    /// Removes an item or a member, which is known to be at an end or not.
    pub(crate) fn remove(
        &mut self,
        tx: &mut Tx<'_>,
        (key, row): &ElementRow,
        end: Option<ScanOrder>,
    ) {
        tx.remove::<Elements>(key, row);
        tx.member_key_of(key).inspect(|it| tx.remove::<Elements>(it, row));
        let span = self.counts.find(tx, SpanLookup::Key(&key.0[KEY_AT..]));
        self.counts.subtract(tx, &span, 1);
        let (at, of) = (self.it.position_of(key), &mut self.it);
        let step = if of.is_sparse { 1 } else { GAP };
        of.count -= 1;
        if of.kind == CollectionType::SortedSet {
            of.deleted.0 += 1;
        } else if at == of.low || end == Some(ScanOrder::Up) {
            of.low = ElementPosition(at.0 + step);
        } else if at == of.high || end == Some(ScanOrder::Down) {
            of.high = ElementPosition(at.0 - step);
        } else {
            of.is_sparse = true;
        }
    }

    /// Moves the bounds to the first and the last row.
    fn tighten(&mut self, tx: &mut Tx<'_>) {
        let of = &mut self.it;
        let ends =
            [ScanOrder::Up, ScanOrder::Down].map(|it| tx.visible(of, of.bounds(), it, 1).next());
        if let [Some((first, _)), Some((last, _))] = ends {
            (of.low, of.high) = (of.position_of(&first), of.position_of(&last));
        }
    }

    /// How many rows stand before a key.
    fn rank(&mut self, tx: &mut Tx<'_>, key: &RawRowKey) -> u64 {
        let (first, end) = self.it.bounds();
        if *key <= first {
            return 0;
        } else if *key >= end {
            return self.it.count;
        }
        let span = self.short_span(tx, SpanLookup::Key(&key.0[KEY_AT..]));
        let before = (self.it.range_of(&span).0, key.clone());
        span.start + tx.visible(&self.it, before, ScanOrder::Up, span.count).count() as u64
    }

    /// Finds a span, and splits it until it is short: from the nearer end, or from both in turn if that is unknown.
    fn short_span(&mut self, tx: &mut Tx<'_>, target: SpanLookup<'_>) -> RowSpan {
        let mut end = ScanOrder::Up;
        loop {
            let span = self.counts.find(tx, target);
            if span.count <= SCAN_ROWS_MAX {
                return span;
            }
            end = match target {
                SpanLookup::Key(_) => opposite(end),
                SpanLookup::Rank(rank) if rank - span.start < span.count / 2 => ScanOrder::Up,
                SpanLookup::Rank(_) => ScanOrder::Down,
            };
            // No limit applies: the call would be undone, and its repeat would have the same work before it.
            let before = (tx.steps, std::mem::take(&mut tx.session.is_reading));
            self.split(tx, &span, end, SPLITS_MAX.min(span.count / SPAN_ROWS - 1));
            (tx.steps, tx.session.is_reading) = before;
        }
    }

    /// Splits this many spans off one end of a span. A query is repeated as a command before it scans.
    fn split(&mut self, tx: &mut Tx<'_>, span: &RowSpan, end: ScanOrder, spans: u64) {
        tx.cx();
        let rows = tx.visible(&self.it, self.it.range_of(span), end, spans * SPAN_ROWS + 1);
        let keys: Vec<_> = rows.map(|it| it.0.0).collect();
        for passed in (1..=spans).map(|it| it * SPAN_ROWS) {
            let (one, other) = (&keys[size(passed) - 1], &keys[size(passed)]);
            // The shortest beginning of the upper key that is above the lower one.
            let shared = one.iter().zip(other).take_while(|(one, other)| one == other).count();
            let before = if end == ScanOrder::Up { passed } else { span.count - passed };
            self.counts.split(tx, one.max(other)[KEY_AT..=shared].to_vec(), span.start + before);
        }
    }
}

fn opposite(order: ScanOrder) -> ScanOrder {
    if order == ScanOrder::Up { ScanOrder::Down } else { ScanOrder::Up }
}

// Counted B-tree over the rows of a list or sorted set. Its leaves are spans: ranges of keys, with the number of their rows.
//
// A node is one row, which is read by its key: a scan would pass every version of a count that changes often. A tree of
// one span is not stored, so a small collection has none, and an older large one is a single span that is not yet split.
// Nodes are removed when they are empty and never merged, so the height is at most the logarithm of all insertions.

/// Rows of a span that has been split off. A collection of no more rows has no tree, so this is part of the stored layout.
const SPAN_ROWS: u64 = 64;

/// Most branches of a node. A write stores one node of each level, with about ten bytes for a branch.
const BRANCHES_MAX: usize = 32;

/// Id of the root.
const ROOT: u64 = 0;

/// A tree, with the nodes that have been read. Changes end with [`CountedTree::save`].
pub(super) struct CountedTree {
    of: Collection,
    nodes: BTreeMap<u64, CountedNode>,
    /// The last id of a node. The root's row has it.
    last_id: u64,
    is_changed: bool,
}

/// Key or rank by which a span is looked up.
#[derive(Clone, Copy)]
pub(super) enum SpanLookup<'a> {
    /// The key of a row, without its collection and part.
    Key(&'a [u8]),
    Rank(u64),
}

/// A span as it was found. It is valid until the tree changes.
#[derive(Default)]
pub(super) struct RowSpan {
    /// The nodes from the root on, each with the index of a branch.
    path: Vec<(u64, usize)>,
    /// Its lowest key.
    pub(super) from: Vec<u8>,
    /// The first key of the next span.
    pub(super) to: Option<Vec<u8>>,
    /// How many rows stand before it.
    pub(super) start: u64,
    pub(super) count: u64,
}

struct CountedNode {
    stored: Option<Element>,
    branches: Vec<TreeBranch>,
}

/// An entry of a node of the tree.
#[derive(Debug, Default, PartialEq)]
pub struct TreeBranch {
    /// Its lowest key. The first branch begins where its node does instead.
    pub from: Vec<u8>,
    /// How many elements are below it.
    pub count: u64,
    /// None: it is a span.
    pub child: Option<u64>,
}

impl CountedTree {
    pub(super) fn open(tx: &mut Tx<'_>, of: &Collection) -> Self {
        let may_be_stored = of.count > SPAN_ROWS && of.is_counted();
        let stored = may_be_stored.then(|| tx.get::<Elements>(&node_key(of, ROOT))).flatten();
        let whole = || vec![TreeBranch { count: of.count, ..TreeBranch::default() }];
        let branches = stored.as_ref().map_or_else(whole, |it| decode(&it.value.inline.0));
        assert_eq!(total(&branches), of.count, "a tree counts all rows of its collection");
        let last_id = stored.as_ref().map_or(ROOT, |it| it.number);
        Self {
            of: *of,
            nodes: [(ROOT, CountedNode { stored, branches })].into(),
            last_id,
            is_changed: false,
        }
    }

    pub(super) fn find(&mut self, tx: &mut Tx<'_>, target: SpanLookup<'_>) -> RowSpan {
        let (mut span, mut next) = (RowSpan::default(), Some(ROOT));
        while let Some(id) = next {
            let (branches, mut at) = (self.branches(tx, id), 0);
            while let Some(following) = branches.get(at + 1) {
                let end = span.start + branches[at].count;
                if match target {
                    SpanLookup::Key(key) => key < &following.from[..],
                    SpanLookup::Rank(rank) => rank < end,
                } {
                    span.to = Some(following.from.clone());
                    break;
                }
                (span.start, at) = (end, at + 1);
            }
            if at > 0 {
                span.from.clone_from(&branches[at].from);
            }
            span.path.push((id, at));
            (span.count, next) = (branches[at].count, branches[at].child);
        }
        span
    }

    /// Counts one more row in a span, which stays valid.
    pub(super) fn increment(&mut self, tx: &mut Tx<'_>, span: &mut RowSpan) {
        self.is_changed = true;
        span.count += 1;
        for &(id, at) in &span.path {
            self.branches(tx, id)[at].count += 1;
        }
    }

    /// Counts fewer rows in a span. One that has become small joins the one before it.
    fn subtract(&mut self, tx: &mut Tx<'_>, span: &RowSpan, rows: u64) {
        self.is_changed = true;
        for &(id, at) in &span.path {
            let branches = self.branches(tx, id);
            branches[at].count -= rows;
            let TreeBranch { count, child, .. } = branches[at];
            if at > 0 && child.is_none() && branches[at - 1].count + count <= SPAN_ROWS {
                branches[at - 1].count += branches.remove(at).count;
            } else if count == 0 {
                branches.remove(at);
            }
        }
        while let [TreeBranch { child: Some(only), .. }] = self.branches(tx, ROOT)[..] {
            *self.branches(tx, ROOT) = std::mem::take(self.branches(tx, only));
        }
        let root = self.branches(tx, ROOT);
        root.resize_with(root.len().max(1), TreeBranch::default);
    }

    /// Stops counting this many rows from a rank on.
    fn subtract_ranks(&mut self, tx: &mut Tx<'_>, start: u64, mut count: u64) {
        while count > 0 {
            let span = self.find(tx, SpanLookup::Rank(start));
            let rows = count.min(span.start + span.count - start);
            self.subtract(tx, &span, rows);
            count -= rows;
        }
    }

    /// Begins a new span at a key, before which there are `rank` rows.
    pub(super) fn split(&mut self, tx: &mut Tx<'_>, from: Vec<u8>, rank: u64) {
        self.is_changed = true;
        let span = self.find(tx, SpanLookup::Rank(rank));
        let mut new = TreeBranch { from, count: span.start + span.count - rank, child: None };
        for &(id, at) in span.path.iter().rev() {
            let branches = self.branches(tx, id);
            branches[at].count -= new.count;
            branches.insert(at + 1, new);
            if branches.len() <= BRANCHES_MAX {
                return;
            }
            let upper = branches.split_off(BRANCHES_MAX / 2);
            new = self.add_node(upper);
        }
        let lower = std::mem::take(self.branches(tx, ROOT));
        *self.branches(tx, ROOT) = vec![self.add_node(lower), new];
    }

    /// Writes the nodes that differ from their rows.
    pub(super) fn save(mut self, tx: &mut Tx<'_>) {
        if !self.is_changed {
            return;
        }
        let root = self.branches(tx, ROOT);
        let count = total(root);
        if root.len() > 1 && count <= SPAN_ROWS {
            self.subtract_ranks(tx, 0, count);
        }
        for (id, CountedNode { stored, branches }) in self.nodes {
            let new = (branches.len() > usize::from(id == ROOT)).then(|| Element {
                value: ChunkedBytes::inline(encode(&branches)),
                number: if id == ROOT { self.last_id } else { 0 },
                ..Element::default()
            });
            if new != stored {
                tx.replace::<Elements>(&node_key(&self.of, id), stored.as_ref(), new.as_ref());
            }
        }
    }

    fn branches(&mut self, tx: &mut Tx<'_>, id: u64) -> &mut Vec<TreeBranch> {
        let node = self.nodes.entry(id).or_insert_with(|| {
            let row = tx.get::<Elements>(&node_key(&self.of, id)).expect("its parent names it");
            CountedNode { branches: decode(&row.value.inline.0), stored: Some(row) }
        });
        &mut node.branches
    }

    /// Returns the branch that leads to it.
    fn add_node(&mut self, mut branches: Vec<TreeBranch>) -> TreeBranch {
        self.last_id += 1;
        let (from, count) = (std::mem::take(&mut branches[0].from), total(&branches));
        self.nodes.insert(self.last_id, CountedNode { stored: None, branches });
        TreeBranch { from, count, child: Some(self.last_id) }
    }
}

fn node_key(of: &Collection, id: u64) -> RawRowKey {
    of.part(ElementKeyTag::Rank).with(id.to_be_bytes())
}

fn total(branches: &[TreeBranch]) -> u64 {
    branches.iter().map(|it| it.count).sum()
}

/// For each branch its count, its child or 0, and the length of its key, all in LEB128; then the key.
pub fn encode(branches: &[TreeBranch]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16 * branches.len());
    for TreeBranch { from, count, child } in branches {
        for mut number in [*count, child.unwrap_or(0), from.len() as u64] {
            while number >= 0x80 {
                bytes.push(number.to_le_bytes()[0] | 0x80);
                number >>= 7;
            }
            bytes.push(number.to_le_bytes()[0]);
        }
        bytes.extend_from_slice(from);
    }
    bytes
}

/// Reads what [`encode`] wrote.
pub fn decode(mut bytes: &[u8]) -> Vec<TreeBranch> {
    let mut branches = Vec::with_capacity(BRANCHES_MAX + 1);
    while !bytes.is_empty() {
        let [count, child, length] = [(); 3].map(|()| {
            let last = bytes.iter().position(|it| *it < 0x80).expect("a number has an end");
            let digits;
            (digits, bytes) = bytes.split_at(last + 1);
            digits.iter().rfold(0, |number, it| number << 7 | u64::from(it & 0x7F))
        });
        let from;
        (from, bytes) = bytes.split_at(length.try_into().expect("a key is short"));
        branches.push(TreeBranch {
            from: from.to_vec(),
            count,
            child: (child > 0).then_some(child),
        });
    }
    branches
}

// Holes: removed ranges of a list or sorted set, whose rows are hidden until the sweep has removed them.
//
// Holes do not overlap, and no visible row is within one: a new row splits the hole. The row of a hole has the end of its
// range in the key, and the beginning in the value.

/// In [`Collection::deleted`]. The sweep does not know the key of a collection, so the next write clears it.
const MAY_HAVE_HOLES: u128 = 1 << 127;

/// Reads the visible rows of a range of a list or sorted set.
pub(crate) struct VisibleRows {
    cursor: RowCursor<Elements>,
    order: ScanOrder,
    /// The range, while there are holes in it.
    checked: Option<(RawRowKey, RawRowKey)>,
}

impl VisibleRows {
    /// Its reader expects to want this many rows.
    pub(crate) fn new(
        tx: &mut Tx<'_>,
        of: &Collection,
        range: (RawRowKey, RawRowKey),
        order: ScanOrder,
        rows: usize,
    ) -> Self {
        let checked = (of.may_have_holes() && tx.hole_in(&range).is_some()).then(|| range.clone());
        Self { cursor: RowCursor::new(range, order, rows), order, checked }
    }

    pub(crate) fn next(&mut self, tx: &mut Tx<'_>) -> Option<(RawRowKey, Element)> {
        loop {
            let row = self.cursor.next(tx)?;
            let Some((from, to)) = &self.checked else { return Some(row) };
            let Some(hole) = tx.hole_at(&row.0) else { return Some(row) };
            let rest = match self.order {
                ScanOrder::Up => (hole.1, to.clone()),
                ScanOrder::Down => (from.clone(), hole.0),
            };
            self.checked = tx.hole_in(&rest).map(|_| rest.clone());
            self.cursor = RowCursor::new(rest, self.order, 2);
        }
    }
}

impl Collection {
    pub(crate) fn may_have_holes(&self) -> bool {
        self.is_ordered() && self.deleted.0 & MAY_HAVE_HOLES != 0
    }
}

/// Whether a range of garbage is that of the holes of a collection.
pub(super) fn is_job((_, to): &(RawRowKey, RawRowKey)) -> bool {
    to.0.get(ID_BYTES..) == Some(&[ElementKeyTag::Hole as u8 + 1])
}

impl Tx<'_> {
    /// Hides a range whose first and last rows are visible.
    fn hide(&mut self, of: &mut Collection, range: &(RawRowKey, RawRowKey)) {
        let within = (hole_key(&range.0).with([0]), hole_key(&range.1));
        for (key, row) in self.scan::<Elements>(within, ScanOrder::Up, usize::MAX) {
            self.remove::<Elements>(&key, &row);
        }
        self.add_hole(range);
        of.deleted.0 |= MAY_HAVE_HOLES;
        self.schedule_holes(of);
    }

    /// Leaves the holes of a collection to the sweep.
    pub(crate) fn schedule_holes(&mut self, of: &Collection) {
        if of.may_have_holes() {
            self.discard::<Elements>(of.part(ElementKeyTag::Hole));
        }
    }

    /// Spares later commands the search for holes, if the sweep has removed all.
    fn forget_swept_holes(&mut self, of: &mut Collection) {
        if of.may_have_holes() && self.first_hole(of.part(ElementKeyTag::Hole).prefixed()).is_none()
        {
            of.deleted.0 &= !MAY_HAVE_HOLES;
        }
    }

    pub(super) fn is_hidden_member(&mut self, of: &Collection, name: &[u8], row: &Element) -> bool {
        of.may_have_holes() && self.hole_at(&of.score_key(row.number, name)).is_some()
    }

    /// Makes way for a new row: splits the hole at its key, and removes the hidden element that it would overwrite.
    fn uncover(&mut self, key: &RawRowKey) {
        let mut old = key.clone();
        if let Some(member) = self.member_key_of(key).and_then(|it| self.get::<Elements>(&it)) {
            old.0[KEY_AT..NAME_AT].copy_from_slice(&member.number.to_be_bytes());
        }
        if let Some(row) = self.get::<Elements>(&old) {
            self.remove_hidden(&old, &row);
        }
        if let Some(hole) = self.hole_at(key) {
            self.remove_hole(&hole);
            self.add_hole(&(hole.0, key.clone()));
            self.add_hole(&(key.clone().with([0]), hole.1));
        }
    }

    /// Removes holes with their rows until the turn is long, and returns the key from which some are left.
    pub(super) fn sweep_holes(
        &mut self,
        (mut from, to): (RawRowKey, RawRowKey),
    ) -> Option<RawRowKey> {
        while !self.is_long() {
            let hole = self.first_hole((from, to.clone()))?;
            self.remove_hole(&hole);
            let rest = self.remove_rows::<Elements>(hole.clone(), Self::remove_hidden);
            from = hole_key(rest.as_ref().unwrap_or(&hole.1));
            if let Some(rest) = rest {
                self.add_hole(&(rest, hole.1));
            }
        }
        Some(from)
    }

    /// The row of a member may be gone already, if the whole collection is being swept.
    fn remove_hidden(&mut self, key: &RawRowKey, row: &Element) {
        self.remove::<Elements>(key, row);
        if let Some(key) = self.member_key_of(key)
            && let Some(member) = self.get::<Elements>(&key)
        {
            self.remove::<Elements>(&key, &member);
        }
    }

    fn hole_at(&mut self, key: &RawRowKey) -> Option<(RawRowKey, RawRowKey)> {
        self.hole_in(&(key.clone(), key.clone().with([0])))
    }

    /// The first hole that overlaps a range of rows.
    fn hole_in(&mut self, (from, to): &(RawRowKey, RawRowKey)) -> Option<(RawRowKey, RawRowKey)> {
        let end = id_of(from).with([ElementKeyTag::Hole as u8 + 1]);
        self.first_hole((hole_key(from).with([0]), end)).filter(|it| it.0 < *to)
    }

    /// The first hole whose own row is in a range.
    fn first_hole(&mut self, range: (RawRowKey, RawRowKey)) -> Option<(RawRowKey, RawRowKey)> {
        let (key, row) = self.scan::<Elements>(range, ScanOrder::Up, 1).pop()?;
        Some((id_of(&key).with(row.value.inline.0), id_of(&key).with(&key.0[KEY_AT..])))
    }

    fn add_hole(&mut self, (from, to): &(RawRowKey, RawRowKey)) {
        if from < to {
            self.insert::<Elements>(&hole_key(to), &hole_row(from));
        }
    }

    fn remove_hole(&mut self, (from, to): &(RawRowKey, RawRowKey)) {
        self.remove::<Elements>(&hole_key(to), &hole_row(from));
    }
}

fn id_of(key: &RawRowKey) -> RawRowKey {
    RawRowKey::of(key.number(0, ID_BYTES))
}

fn hole_key(to: &RawRowKey) -> RawRowKey {
    id_of(to).with([ElementKeyTag::Hole as u8]).with(&to.0[ID_BYTES..])
}

fn hole_row(from: &RawRowKey) -> Element {
    Element { value: ChunkedBytes::inline(&from.0[ID_BYTES..]), ..Element::default() }
}

// The order of long members of a sorted set that share their score and their first `NAME_BYTES_MAX` bytes.
//
// Their rows stand together, in the order of their digests. So each row is taken for a slot: the first slot represents
// the member that is first by its name, and so on. Ranks and counts work on slots, and need not know of ties.

/// Where the digest of a long name begins in the key of a row.
const DIGEST_AT: usize = NAME_AT + NAME_BYTES_MAX;

/// The members that are tied with each other.
pub(super) struct TiedMembers {
    /// The keys of their rows, in order.
    pub(super) slots: Vec<RawRowKey>,
    /// Their rows, in the order of their names.
    pub(super) rows: Vec<ElementRow>,
    names: Vec<Vec<u8>>,
}

impl Tx<'_> {
    /// The members that are tied with that of a key, which need not be there. None for a short name or an item of a list.
    pub(super) fn ties(&mut self, set: &Collection, key: &RawRowKey) -> Option<TiedMembers> {
        let shared =
            RawRowKey(key.0.get(..DIGEST_AT).filter(|_| key.0.len() > DIGEST_AT)?.to_vec());
        let range = (shared.clone().with([0]), shared.prefixed().1);
        let rows: Vec<ElementRow> = self.visible(set, range, ScanOrder::Up, set.count).collect();
        let slots = rows.iter().map(|it| it.0.clone()).collect();
        let mut members: Vec<_> = rows.into_iter().map(|it| (self.load(&it.1.name), it)).collect();
        members.sort_by(|one, other| one.0.cmp(&other.0));
        let (names, rows) = members.into_iter().unzip();
        Some(TiedMembers { slots, rows, names })
    }

    /// Replaces each row by that of the member for which its slot stands.
    fn untie(&mut self, set: &Collection, rows: &mut [ElementRow]) {
        let mut last: Option<TiedMembers> = None;
        for row in rows.iter_mut().filter(|it| it.0.0.len() > DIGEST_AT) {
            if last.as_ref().is_none_or(|it| it.slots.binary_search(&row.0).is_err()) {
                last = self.ties(set, &row.0);
            }
            let ties = last.as_ref().expect("its name is long");
            *row = ties.rows[ties.slots.binary_search(&row.0).expect("it is there")].clone();
        }
    }

    /// The bounds of a name among the members of one score: the slots of lower names are below the first key, and those of
    /// higher names begin at the second.
    pub(crate) fn slot(
        &mut self,
        set: &Collection,
        bits: u64,
        name: &[u8],
    ) -> (RawRowKey, RawRowKey) {
        let key = set.score_key(bits, name);
        let Some(ties) = self.ties(set, &key).filter(|it| !it.slots.is_empty()) else {
            return (key.clone(), key.with([0]));
        };
        let bound = |lower: usize| {
            let behind_all = || ties.slots[lower - 1].clone().with([0]);
            ties.slots.get(lower).cloned().unwrap_or_else(behind_all)
        };
        (
            bound(ties.names.partition_point(|it| &it[..] < name)),
            bound(ties.names.partition_point(|it| &it[..] <= name)),
        )
    }
}
