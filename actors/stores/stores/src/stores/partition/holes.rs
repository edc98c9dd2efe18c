//! Holes: removed ranges of a list or sorted set, whose rows are hidden until the sweep has removed them.
//!
//! Holes do not overlap, and no visible row is within one: a new row splits the hole. The row of a hole has the end of its
//! range in the key, and the beginning in the value.

use entity::transaction::Order;

use super::ordered::{KEY_AT, NAME_AT};
use super::rows::{Collection, Element, Elements, ID_BYTES, Part, Raw};
use super::tx::{Cursor, Tx};
use crate::stores::api::Blob;

/// In [`Collection::deleted`]. The sweep does not know the key of a collection, so the next write clears it.
const MAY_HAVE_HOLES: u128 = 1 << 127;

/// Reads the visible rows of a range of a list or sorted set.
pub(crate) struct VisibleRows {
    cursor: Cursor<Elements>,
    order: Order,
    /// The range, while there are holes in it.
    checked: Option<(Raw, Raw)>,
}

impl VisibleRows {
    /// Its reader expects to want so many rows.
    pub(crate) fn new(
        tx: &mut Tx<'_>,
        of: &Collection,
        range: (Raw, Raw),
        order: Order,
        rows: usize,
    ) -> Self {
        let checked = (of.may_have_holes() && tx.hole_in(&range).is_some()).then(|| range.clone());
        Self { cursor: Cursor::new(range, order, rows), order, checked }
    }

    pub(crate) fn next(&mut self, tx: &mut Tx<'_>) -> Option<(Raw, Element)> {
        loop {
            let row = self.cursor.next(tx)?;
            let Some((from, to)) = &self.checked else { return Some(row) };
            let Some(hole) = tx.hole_at(&row.0) else { return Some(row) };
            let rest = match self.order {
                Order::Up => (hole.1, to.clone()),
                Order::Down => (from.clone(), hole.0),
            };
            self.checked = tx.hole_in(&rest).map(|_| rest.clone());
            self.cursor = Cursor::new(rest, self.order, 2);
        }
    }
}

impl Collection {
    pub(crate) fn may_have_holes(&self) -> bool {
        self.is_ordered() && self.deleted.0 & MAY_HAVE_HOLES != 0
    }
}

/// Whether a range of garbage is that of the holes of a collection.
pub(super) fn is_job((_, to): &(Raw, Raw)) -> bool {
    to.0.get(ID_BYTES..) == Some(&[Part::Hole as u8 + 1])
}

impl Tx<'_> {
    /// Hides a range whose first and last rows are visible.
    pub(super) fn hide(&mut self, of: &mut Collection, range: &(Raw, Raw)) {
        let within = (hole_key(&range.0).with([0]), hole_key(&range.1));
        for (key, row) in self.scan::<Elements>(within, Order::Up, usize::MAX) {
            self.remove::<Elements>(&key, &row);
        }
        self.add_hole(range);
        of.deleted.0 |= MAY_HAVE_HOLES;
        self.schedule_holes(of);
    }

    /// Leaves the holes of a collection to the sweep.
    pub(crate) fn schedule_holes(&mut self, of: &Collection) {
        if of.may_have_holes() {
            self.discard::<Elements>(of.part(Part::Hole));
        }
    }

    /// Spares later commands the search for holes, if the sweep has removed all.
    pub(super) fn forget_swept_holes(&mut self, of: &mut Collection) {
        if of.may_have_holes() && self.first_hole(of.part(Part::Hole).prefixed()).is_none() {
            of.deleted.0 &= !MAY_HAVE_HOLES;
        }
    }

    pub(super) fn is_hidden_member(&mut self, of: &Collection, name: &[u8], row: &Element) -> bool {
        of.may_have_holes() && self.hole_at(&of.score_key(row.number, name)).is_some()
    }

    /// Makes way for a new row: splits the hole at its key, and removes the hidden element that it would overwrite.
    pub(super) fn uncover(&mut self, key: &Raw) {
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

    /// Removes holes with their rows until the turn is long, and yields the key from which some are left.
    pub(super) fn sweep_holes(&mut self, (mut from, to): (Raw, Raw)) -> Option<Raw> {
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
    fn remove_hidden(&mut self, key: &Raw, row: &Element) {
        self.remove::<Elements>(key, row);
        if let Some(key) = self.member_key_of(key)
            && let Some(member) = self.get::<Elements>(&key)
        {
            self.remove::<Elements>(&key, &member);
        }
    }

    fn hole_at(&mut self, key: &Raw) -> Option<(Raw, Raw)> {
        self.hole_in(&(key.clone(), key.clone().with([0])))
    }

    /// The first hole that overlaps a range of rows.
    fn hole_in(&mut self, (from, to): &(Raw, Raw)) -> Option<(Raw, Raw)> {
        let end = id_of(from).with([Part::Hole as u8 + 1]);
        self.first_hole((hole_key(from).with([0]), end)).filter(|it| it.0 < *to)
    }

    /// The first hole whose own row is in a range.
    fn first_hole(&mut self, range: (Raw, Raw)) -> Option<(Raw, Raw)> {
        let (key, row) = self.scan::<Elements>(range, Order::Up, 1).pop()?;
        Some((id_of(&key).with(row.value.inline.0), id_of(&key).with(&key.0[KEY_AT..])))
    }

    fn add_hole(&mut self, (from, to): &(Raw, Raw)) {
        if from < to {
            self.insert::<Elements>(&hole_key(to), &hole_row(from));
        }
    }

    fn remove_hole(&mut self, (from, to): &(Raw, Raw)) {
        self.remove::<Elements>(&hole_key(to), &hole_row(from));
    }
}

fn id_of(key: &Raw) -> Raw {
    Raw::of(key.number(0, ID_BYTES))
}

fn hole_key(to: &Raw) -> Raw {
    id_of(to).with([Part::Hole as u8]).with(&to.0[ID_BYTES..])
}

fn hole_row(from: &Raw) -> Element {
    Element { value: Blob::inline(&from.0[ID_BYTES..]), ..Element::default() }
}
