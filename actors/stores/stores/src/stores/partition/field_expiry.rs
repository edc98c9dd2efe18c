//! Expiry of the fields of hashes. The times are elements of the hash, by name and by time, so they go wherever it goes. The
//! sweep knows only the earliest one of each key.

use entity::transaction::Order;

use super::rows::{
    Collection, Deadlines, Element, Elements, ID_BYTES, Part, Position, Raw, Record, Type, Value,
    short,
};
use super::tx::{Cursor, Tx};
use crate::stores::commands::args::size;

/// Key prefix of the rows of [`Deadlines`] for the fields of a key. It is above every time.
pub(super) const FIELDS: u64 = u64::MAX;

/// So many expired fields are removed even in a turn that is long.
const REMOVED_MIN: u64 = 128;

impl Collection {
    /// No field expires before this. None if no field has an expiry.
    fn field_deadline(&self) -> Option<u64> {
        Some(self.low.halves().1).filter(|it| self.kind == Type::Hash && *it > 0)
    }

    /// Whether it may have fields that have expired and are not removed yet.
    pub(super) fn is_due(&self, now: u64) -> bool {
        self.field_deadline().is_some_and(|it| it <= now)
    }

    fn deadline_key(&self, at: u64) -> Raw {
        self.part(Part::Deadline).with(at.to_be_bytes())
    }
}

impl Tx<'_> {
    /// When a field expires, in milliseconds since 1970.
    pub(crate) fn field_expiry(&mut self, hash: &Collection, name: &[u8]) -> Option<u64> {
        hash.field_deadline()?;
        Some(self.get::<Elements>(&hash.part(Part::Expiry).with(short(name)))?.number)
    }

    /// Sets or removes the expiry of a field that is there.
    pub(crate) fn set_field_expiry(&mut self, hash: &mut Collection, name: &[u8], at: Option<u64>) {
        let (old, new) = (self.field_expiry(hash, name), at.map(|it| it.max(1)));
        if old != new {
            self.replace_expiry(hash, &short(name), old, new);
        }
    }

    /// Whether a field has expired together with more of them than one turn removes.
    pub(super) fn has_field_expired(&mut self, hash: &Collection, name: &[u8]) -> bool {
        hash.is_due(self.now) && self.field_expiry(hash, name).is_some_and(|it| it <= self.now)
    }

    /// The count of a collection, without the fields that have expired and are not removed yet.
    pub(crate) fn live_count(&mut self, of: &Collection) -> u64 {
        if !of.is_due(self.now) {
            return of.count;
        }
        let range = (of.deadline_key(of.low.halves().1), of.deadline_key(self.now + 1));
        let mut expired = Cursor::<Elements>::new(range, Order::Up, size(of.count));
        of.count - std::iter::from_fn(|| expired.next(self)).count() as u64
    }

    /// The value of a key, unless that is a hash of which all fields have expired.
    pub(crate) fn live_value(&mut self, name: &[u8]) -> Option<Value> {
        self.entry(name).record.map(|it| it.value).filter(|value| match value {
            Value::Collection(it) => !it.is_due(self.now) || self.live_count(it) > 0,
            Value::String(_) => true,
        })
    }

    /// Removes the expired fields of a key until the turn is long, and yields what is left of the key.
    pub(super) fn expire_fields(&mut self, key: &Raw, old: Record) -> Option<Record> {
        let mut hash = match &old.value {
            Value::Collection(hash) if hash.is_due(self.now) => **hash,
            Value::Collection(_) | Value::String(_) => return Some(old),
        };
        let has_changed = self.remove_due(&mut hash) > 0;
        let version = if has_changed { self.next_id() } else { old.version };
        let value = Value::Collection(Box::new(hash));
        let new = (hash.count > 0).then(|| Record { value, version, ..old.clone() });
        self.replace_key(key, Some(&old), new.as_ref());
        if has_changed {
            self.notify_row("hexpired", key, &old);
        }
        if new.is_none() {
            self.notify_row("del", key, &old);
        }
        new
    }

    /// Keeps the row by which the sweep finds the fields of a key.
    pub(super) fn index_field_deadline(
        &mut self,
        key: &Raw,
        old: Option<&Record>,
        new: Option<&Record>,
    ) {
        let [before, after] = [old, new].map(|record| match &record?.value {
            Value::Collection(hash) => hash.field_deadline(),
            Value::String(_) => None,
        });
        let row = |at: u64| Raw::of(FIELDS).with(at.to_be_bytes()).with(&key.0);
        if let Some(at) = before.filter(|_| before != after) {
            self.remove::<Deadlines>(&row(at), &());
        }
        if let Some(at) = after.filter(|_| before != after) {
            self.insert::<Deadlines>(&row(at), &());
        }
        after.inspect(|it| self.note_deadline(*it));
    }

    /// Yields how many fields have gone.
    fn remove_due(&mut self, hash: &mut Collection) -> u64 {
        let range = (hash.deadline_key(hash.low.halves().1), hash.deadline_key(u64::MAX));
        let (mut deadlines, mut removed) = (Cursor::<Elements>::new(range, Order::Up, 4), 0);
        hash.low = loop {
            let Some((deadline, _)) = deadlines.next(self) else { break Position(0) };
            let (at, name) = (deadline.number(ID_BYTES + 1, 8), &deadline.0[ID_BYTES + 1 + 8..]);
            if at > self.now || removed >= REMOVED_MIN && self.is_long() {
                break Position(at.into());
            }
            let key = self.short_member_key(hash, name);
            let field = self.get::<Elements>(&key).expect("an expiry goes with its field");
            self.remove::<Elements>(&key, &field);
            self.replace_expiry(hash, name, Some(at), None);
            removed += 1;
        };
        hash.count -= removed;
        removed
    }

    fn replace_expiry(
        &mut self,
        hash: &mut Collection,
        short_name: &[u8],
        old: Option<u64>,
        new: Option<u64>,
    ) {
        let empty = Element::default();
        let [before, after] =
            [old, new].map(|at| Some(Element { number: at?, ..Element::default() }));
        let key = hash.part(Part::Expiry).with(short_name);
        self.replace::<Elements>(&key, before.as_ref(), after.as_ref());
        if let Some(at) = old {
            self.remove::<Elements>(&hash.deadline_key(at).with(short_name), &empty);
        }
        if let Some(at) = new {
            self.insert::<Elements>(&hash.deadline_key(at).with(short_name), &empty);
            hash.low = Position(hash.field_deadline().map_or(at, |it| it.min(at)).into());
        }
    }
}
