//! Values of keys, whatever their encoding. Times are in milliseconds since 1970.

use std::collections::BTreeMap;

/// The value of a key. Names within a decoded value are unique, and no score is NaN.
#[derive(Clone, Debug, PartialEq)]
pub enum RdbValue {
    /// Also a bitmap or a `HyperLogLog`.
    String(Vec<u8>),
    /// Items from left to right.
    List(Vec<Vec<u8>>),
    Set(Vec<Vec<u8>>),
    /// Members with their scores; also a geo index.
    SortedSet(Vec<(Vec<u8>, f64)>),
    Hash(Vec<RdbHashField>),
    /// Entries and consumer groups.
    Stream(RdbStream),
}

/// A field of a hash.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct RdbHashField {
    pub name: Vec<u8>,
    pub value: Vec<u8>,
    /// Its own expiry.
    pub expires_at: Option<u64>,
}

/// A stream. An id has the milliseconds in its upper half, and the sequence number in its lower one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RdbStream {
    /// Rising ids, each with its fields and values in turn.
    pub entries: Vec<(u128, Vec<Vec<u8>>)>,
    /// No entry is above this id.
    pub last_id: u128,
    /// The highest id that `XDEL` has deleted.
    pub deleted_id: u128,
    /// How many entries were ever added.
    pub added: u64,
    /// Consumer groups by name.
    pub groups: BTreeMap<Vec<u8>, RdbConsumerGroup>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct RdbConsumerGroup {
    /// The id of the last entry that was delivered.
    pub last_id: u128,
    /// How many entries have been read, if that is known.
    pub entries_read: Option<u64>,
    /// When each consumer was last seen.
    pub consumers: BTreeMap<Vec<u8>, u64>,
    /// Unacknowledged entries by id. They may have been deleted from the stream.
    pub pending: BTreeMap<u128, RdbPendingEntry>,
}

/// The last delivery of a pending entry.
#[derive(Clone, Debug, PartialEq)]
pub struct RdbPendingEntry {
    /// One of the consumers of the group.
    pub consumer: Vec<u8>,
    /// In milliseconds since 1970.
    pub at: u64,
    /// How often the entry was delivered.
    pub count: u64,
}

impl RdbValue {
    /// Whether it is a collection that no key can hold, because it has no element.
    pub fn is_empty(&self) -> bool {
        match self {
            Self::String(_) | Self::Stream(_) => false,
            Self::List(items) | Self::Set(items) => items.is_empty(),
            Self::SortedSet(members) => members.is_empty(),
            Self::Hash(fields) => fields.is_empty(),
        }
    }

    /// Removes the fields of a hash that have expired.
    pub fn expire_fields(&mut self, now: u64) {
        if let Self::Hash(fields) = self {
            fields.retain(|it| it.expires_at.is_none_or(|at| at > now));
        }
    }

    /// Sorts the elements whose order has no meaning, so that values can be compared.
    pub fn sort(&mut self) {
        match self {
            Self::String(_) | Self::List(_) | Self::Stream(_) => {}
            Self::Set(members) => members.sort_unstable(),
            Self::SortedSet(members) => members.sort_unstable_by(|a, b| a.0.cmp(&b.0)),
            Self::Hash(fields) => fields.sort_unstable(),
        }
    }

    /// All strings of its elements.
    pub fn strings(&self) -> Box<dyn Iterator<Item = &Vec<u8>> + '_> {
        match self {
            Self::String(bytes) => Box::new([bytes].into_iter()),
            Self::List(items) | Self::Set(items) => Box::new(items.iter()),
            Self::SortedSet(members) => Box::new(members.iter().map(|it| &it.0)),
            Self::Hash(fields) => Box::new(fields.iter().flat_map(|it| [&it.name, &it.value])),
            Self::Stream(stream) => Box::new(stream.entries.iter().flat_map(|it| &it.1)),
        }
    }
}
