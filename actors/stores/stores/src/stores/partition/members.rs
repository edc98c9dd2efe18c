//! Named elements of collections: the fields of hashes, and the members of sets and sorted sets. They stand in the order of
//! their hashes, which gives cursors and random choices.

use std::collections::BTreeSet;

use entity::Table;
use entity::transaction::ScanOrder;

use crate::stores::blob::ChunkedBytes;
use crate::stores::commands::dispatch::size;
use crate::stores::partition::rows::{
    Collection, CollectionType, Element, ElementKeyTag, Elements, HASH_BYTES, ID_BYTES, MeteredRow,
    NAME_BYTES_MAX, RawRowKey, short,
};
use crate::stores::partition::tx::{RowCursor, Tx};

/// A random member is drawn among this many that follow a random hash: those behind a wide gap would be preferred
/// otherwise.
const SAMPLE_ROWS: usize = 16;

/// Up to this many members, random ones are drawn among all.
const SMALL_COUNT_MAX: u64 = 128;

/// A member with its row.
#[derive(Clone)]
pub(crate) struct CollectionMember {
    /// An argument of a call, which a client sends with at most 64 MiB.
    pub(crate) name: Vec<u8>,
    pub(crate) element: Element,
}

impl Tx<'_> {
    fn member_key(&self, of: &Collection, name: &[u8]) -> RawRowKey {
        self.short_member_key(of, &short(name))
    }

    pub(super) fn short_member_key(&self, of: &Collection, short_name: &[u8]) -> RawRowKey {
        of.part(ElementKeyTag::Member).with(self.hash_bytes(short_name)).with(short_name)
    }

    pub(crate) fn prefetch_members<'a>(
        &self,
        of: &Collection,
        names: impl Iterator<Item = &'a [u8]>,
    ) {
        if of.count > 0 {
            self.view().prefetch::<Elements>(names.map(|it| self.member_key(of, it)));
        }
    }

    pub(crate) fn member(&mut self, of: &Collection, name: &[u8]) -> Option<Element> {
        self.member_row(of, name).filter(|it| !self.is_gone(of, name, it))
    }

    /// Whether the row of a member only waits for the sweep.
    fn is_gone(&mut self, of: &Collection, name: &[u8], element: &Element) -> bool {
        self.has_field_expired(of, name) || self.is_hidden_member(of, name, element)
    }

    fn member_row(&mut self, of: &Collection, name: &[u8]) -> Option<Element> {
        self.spend_bytes(name.len());
        if of.count == 0 {
            return None;
        }
        self.get::<Elements>(&self.member_key(of, name))
    }

    /// The row of a member. A long name is part of it.
    pub(crate) fn element(&mut self, name: &[u8], value: ChunkedBytes, number: u64) -> Element {
        let name =
            if name.len() > NAME_BYTES_MAX { self.store(name) } else { ChunkedBytes::default() };
        Element { name, value, number }
    }

    /// Adds, changes or removes a member, whose row was `old`.
    pub(crate) fn replace_member(
        &mut self,
        of: &mut Collection,
        name: &[u8],
        old: Option<&Element>,
        new: Option<&Element>,
    ) {
        self.replace::<Elements>(&self.member_key(of, name), old, new);
        of.count = of.count + u64::from(new.is_some()) - u64::from(old.is_some());
        of.added += u64::from(old.is_none());
        if new.is_none() {
            self.set_field_expiry(of, name, None);
        }
    }

    /// Sets the value of a member, and returns whether it is new. Its number is the order in which it was added.
    pub(crate) fn put_member(&mut self, of: &mut Collection, name: &[u8], value: &[u8]) -> bool {
        let mut old = self.member_row(of, name);
        if let Some(expired) = old.take_if(|_| self.has_field_expired(of, name)) {
            self.replace_member(of, name, Some(&expired), None);
        }
        let value = self.store(value);
        let new = self.element(name, value, old.as_ref().map_or(of.added, |it| it.number));
        if old.as_ref() != Some(&new) {
            self.replace_member(of, name, old.as_ref(), Some(&new));
        }
        old.is_none()
    }

    /// Removes a member, and returns its row.
    pub(crate) fn remove_member(&mut self, of: &mut Collection, name: &[u8]) -> Option<Element> {
        let old = self.member(of, name)?;
        self.replace_member(of, name, Some(&old), None);
        Some(old)
    }

    /// The member of a row whose key has the name from `name_at` on.
    pub(crate) fn named(
        &mut self,
        (key, element): (RawRowKey, Element),
        name_at: usize,
    ) -> CollectionMember {
        let is_long = element.name.bytes() > 0;
        let name = if is_long { self.load(&element.name) } else { key.0[name_at..].to_vec() };
        CollectionMember { name, element }
    }

    fn members_of(
        &mut self,
        of: &Collection,
        rows: Vec<(RawRowKey, Element)>,
    ) -> Vec<CollectionMember> {
        let members = rows.into_iter().filter_map(|row| {
            let member = self.named(row, ID_BYTES + 1 + HASH_BYTES);
            (!self.is_gone(of, &member.name, &member.element)).then_some(member)
        });
        members.collect()
    }

    /// All members, in the order of their numbers.
    pub(crate) fn members(&mut self, of: &Collection) -> Vec<CollectionMember> {
        if of.kind == CollectionType::SortedSet {
            return self.ranked(of, ScanOrder::Up, (0, of.count));
        }
        let count = size(of.count);
        let mut rows =
            self.scan::<Elements>(of.part(ElementKeyTag::Member).prefixed(), ScanOrder::Up, count);
        rows.sort_by_key(|it| it.1.number);
        self.members_of(of, rows)
    }

    /// About `count` members from a cursor on, and the next cursor.
    pub(crate) fn scan_members(
        &mut self,
        of: &Collection,
        cursor: u64,
        count: usize,
    ) -> (u64, Vec<CollectionMember>) {
        if of.count <= SMALL_COUNT_MAX && cursor == 0 {
            return (0, self.members(of));
        }
        let (next, rows) =
            self.scan_hashed::<Elements>(of.part(ElementKeyTag::Member), cursor, count);
        (next, self.members_of(of, rows))
    }

    /// About `count` rows whose keys have a hash behind a prefix, from a hash on, and the next hash or 0. Rows of one hash
    /// stay together.
    pub(crate) fn scan_hashed<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        prefix: RawRowKey,
        from: u64,
        count: usize,
    ) -> (u64, Vec<(RawRowKey, T::Row)>) {
        let at = prefix.0.len();
        let (first, end) = prefix.prefixed();
        let first = first.with(&from.to_be_bytes()[8 - HASH_BYTES..]);
        let mut cursor = RowCursor::<T>::new((first, end), ScanOrder::Up, count + 1);
        let (mut rows, mut last) = (Vec::new(), None);
        while let Some(row) = cursor.next(self) {
            let hash = row.0.number(at, HASH_BYTES);
            if rows.len() >= count && last != Some(hash) {
                return (hash, rows);
            }
            last = Some(hash);
            rows.push(row);
        }
        (0, rows)
    }

    /// At most `count` rows that follow a random hash behind a prefix, around the end.
    pub(crate) fn sample<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        prefix: RawRowKey,
        count: usize,
    ) -> Vec<(RawRowKey, T::Row)> {
        let middle = prefix.clone().with(self.random().to_be_bytes());
        let (first, end) = prefix.prefixed();
        let mut rows = self.scan::<T>((middle.clone(), end), ScanOrder::Up, count);
        rows.extend(self.scan::<T>((first, middle), ScanOrder::Up, count - rows.len()));
        rows
    }

    /// So many random members; or as many different ones as there are, if `count` is not negative.
    pub(crate) fn random_members(&mut self, of: &Collection, count: i64) -> Vec<CollectionMember> {
        let wanted =
            if count < 0 { count.unsigned_abs() } else { of.count.min(count.unsigned_abs()) };
        self.reserve(size(wanted).saturating_mul(size_of::<CollectionMember>()));
        let is_dense =
            of.count <= SMALL_COUNT_MAX.max(wanted * SAMPLE_ROWS as u64) || of.is_due(self.now);
        let mut all = if is_dense { self.members(of) } else { Vec::new() };
        let (mut chosen, mut names) = (Vec::new(), BTreeSet::new());
        while (chosen.len() as u64) < wanted && !(is_dense && all.is_empty()) {
            if !is_dense && of.may_have_holes() {
                let rank = self.random() % of.count;
                all = self.ranked(of, ScanOrder::Up, (rank, 1));
            } else if !is_dense {
                let sample = self.sample::<Elements>(of.part(ElementKeyTag::Member), SAMPLE_ROWS);
                all = self.members_of(of, sample);
            }
            let at = self.random_below(all.len());
            let member = if count < 0 { all[at].clone() } else { all.swap_remove(at) };
            self.reserve(member.name.len() + member.element.value.inline.0.len());
            if count < 0 || names.insert(member.name.clone()) {
                chosen.push(member);
            }
        }
        chosen
    }
}
