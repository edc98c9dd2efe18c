//! Counted B-tree over the rows of a list or sorted set. Its leaves are spans: ranges of keys, with the number of their rows.
//!
//! A node is one row, which is read by its key: a scan would pass every version of a count that changes often. A tree of
//! one span is not stored, so a small collection has none, and an older large one is a single span that is not yet split.
//! Nodes are removed when they are empty and never merged, so the height is at most the logarithm of all insertions.

use std::collections::BTreeMap;

use super::rows::{Collection, Element, Elements, Part, Raw};
use super::tx::Tx;
use crate::stores::api::Blob;

/// Rows of a span that has been split off. A collection of no more rows has no tree, so this is part of the stored layout.
pub(super) const SPAN_ROWS: u64 = 64;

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
pub(super) struct Span {
    /// The nodes from the root on, each with the index of a branch.
    path: Vec<(u64, usize)>,
    /// Its lowest key.
    pub(super) from: Vec<u8>,
    /// That of the next span.
    pub(super) to: Option<Vec<u8>>,
    /// How many rows stand before it.
    pub(super) start: u64,
    pub(super) count: u64,
}

struct CountedNode {
    stored: Option<Element>,
    branches: Vec<Branch>,
}

/// An entry of a node of the tree.
#[derive(Debug, Default, PartialEq)]
pub struct Branch {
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
        let whole = || vec![Branch { count: of.count, ..Branch::default() }];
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

    pub(super) fn find(&mut self, tx: &mut Tx<'_>, target: SpanLookup<'_>) -> Span {
        let (mut span, mut next) = (Span::default(), Some(ROOT));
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
    pub(super) fn increment(&mut self, tx: &mut Tx<'_>, span: &mut Span) {
        self.is_changed = true;
        span.count += 1;
        for &(id, at) in &span.path {
            self.branches(tx, id)[at].count += 1;
        }
    }

    /// Counts fewer rows in a span. One that has become small joins the one before it.
    pub(super) fn subtract(&mut self, tx: &mut Tx<'_>, span: &Span, rows: u64) {
        self.is_changed = true;
        for &(id, at) in &span.path {
            let branches = self.branches(tx, id);
            branches[at].count -= rows;
            let Branch { count, child, .. } = branches[at];
            if at > 0 && child.is_none() && branches[at - 1].count + count <= SPAN_ROWS {
                branches[at - 1].count += branches.remove(at).count;
            } else if count == 0 {
                branches.remove(at);
            }
        }
        while let [Branch { child: Some(only), .. }] = self.branches(tx, ROOT)[..] {
            *self.branches(tx, ROOT) = std::mem::take(self.branches(tx, only));
        }
        let root = self.branches(tx, ROOT);
        root.resize_with(root.len().max(1), Branch::default);
    }

    /// Stops counting so many rows from a rank on.
    pub(super) fn subtract_ranks(&mut self, tx: &mut Tx<'_>, start: u64, mut count: u64) {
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
        let mut new = Branch { from, count: span.start + span.count - rank, child: None };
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
                value: Blob::inline(encode(&branches)),
                number: if id == ROOT { self.last_id } else { 0 },
                ..Element::default()
            });
            if new != stored {
                tx.replace::<Elements>(&node_key(&self.of, id), stored.as_ref(), new.as_ref());
            }
        }
    }

    fn branches(&mut self, tx: &mut Tx<'_>, id: u64) -> &mut Vec<Branch> {
        let node = self.nodes.entry(id).or_insert_with(|| {
            let row = tx.get::<Elements>(&node_key(&self.of, id)).expect("its parent names it");
            CountedNode { branches: decode(&row.value.inline.0), stored: Some(row) }
        });
        &mut node.branches
    }

    /// Yields the branch that leads to it.
    fn add_node(&mut self, mut branches: Vec<Branch>) -> Branch {
        self.last_id += 1;
        let (from, count) = (std::mem::take(&mut branches[0].from), total(&branches));
        self.nodes.insert(self.last_id, CountedNode { stored: None, branches });
        Branch { from, count, child: Some(self.last_id) }
    }
}

fn node_key(of: &Collection, id: u64) -> Raw {
    of.part(Part::Rank).with(id.to_be_bytes())
}

fn total(branches: &[Branch]) -> u64 {
    branches.iter().map(|it| it.count).sum()
}

/// For each branch its count, its child or 0, and the length of its key, all in LEB128; then the key.
pub fn encode(branches: &[Branch]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16 * branches.len());
    for Branch { from, count, child } in branches {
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
pub fn decode(mut bytes: &[u8]) -> Vec<Branch> {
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
        branches.push(Branch { from: from.to_vec(), count, child: (child > 0).then_some(child) });
    }
    branches
}
