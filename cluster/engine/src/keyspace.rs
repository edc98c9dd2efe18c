//! Keyspaces of the engine, and the assignment of rows to them.
//!
//! Stream items are written once, and read and removed in order; heads and rows are overwritten often. Separating them
//! makes the compaction of both cheaper.

use entity::transaction::{EntityRowType, Range};

/// A set of rows that are stored together.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Keyspace {
    /// Heads, rows, lengths of streams, and the executor's own rows.
    State,
    /// Items of streams.
    Streams,
}

/// The keyspaces that a range may touch.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum KeyspaceSpan {
    /// All its rows are kept in one.
    One(Keyspace),
    /// Its rows may be kept in either.
    Both,
}

impl KeyspaceSpan {
    /// Those that it may touch.
    pub const fn keyspaces(self) -> &'static [Keyspace] {
        match self {
            Self::One(Keyspace::State) => &[Keyspace::State],
            Self::One(Keyspace::Streams) => &[Keyspace::Streams],
            Self::Both => &[Keyspace::State, Keyspace::Streams],
        }
    }
}

/// Slot, kind and length of the key, which precede an entity's key.
const ENTITY_PREFIX_BYTES: usize = 5;

/// The prefixes that the keys of shards have in a shared group.
pub const PREFIXES: std::ops::Range<u16> = 0x8000..0x9000;

/// Splits a key into the prefix of its shard, which may be empty, and the rest.
pub fn split_prefix(key: &[u8]) -> (&[u8], &[u8]) {
    let prefix = key.first_chunk().filter(|it| PREFIXES.contains(&u16::from_be_bytes(**it)));
    key.split_at(prefix.map_or(0, |it| it.len()))
}

/// The keyspace of a row. A key that follows no layout belongs to the state.
pub fn keyspace_of(key: &[u8]) -> Keyspace {
    let (_, key) = split_prefix(key);
    match part_at(key).and_then(|at| key.get(at)) {
        Some(part) if *part == EntityRowType::Item as u8 => Keyspace::Streams,
        Some(_) | None => Keyspace::State,
    }
}

/// The keyspaces of the rows in a range.
pub fn span_of(range: &Range) -> KeyspaceSpan {
    let ((first, from), (last, to)) = (split_prefix(&range.from), split_prefix(&range.to));
    if first != last {
        return KeyspaceSpan::Both;
    }
    if is_executors(from) && from.get(..4) == to.get(..4) {
        return KeyspaceSpan::One(Keyspace::State);
    }
    let Some(at) = part_at(from).filter(|at| from.get(..*at) == to.get(..*at)) else {
        return KeyspaceSpan::Both;
    };
    let item = EntityRowType::Item as u8;
    match (from.get(at), to.get(at)) {
        (Some(first), Some(last)) if *first == item && *last == item => {
            KeyspaceSpan::One(Keyspace::Streams)
        }
        (Some(first), Some(last)) if *first == item && to.len() == at + 1 && *last == item + 1 => {
            KeyspaceSpan::One(Keyspace::Streams)
        }
        (_, Some(last)) if *last < item || (*last == item && to.len() == at + 1) => {
            KeyspaceSpan::One(Keyspace::State)
        }
        _ => KeyspaceSpan::Both,
    }
}

/// First key and end of the short-lived rows, which a shard also keeps in memory. There are few at a time.
pub fn passing() -> [[u8; 5]; 2] {
    [[255, 255, 0, 0, 16], [255, 255, 0, 0, 32]]
}

/// The offset of the [`EntityRowType`] in the key of an entity's row. The executor's own rows have none.
fn part_at(key: &[u8]) -> Option<usize> {
    let length = *key.get(ENTITY_PREFIX_BYTES - 1)?;
    (!is_executors(key)).then_some(ENTITY_PREFIX_BYTES + usize::from(length))
}

/// Kind 0 marks the executor's own rows.
fn is_executors(key: &[u8]) -> bool {
    key.get(2..4) == Some(&[0, 0])
}
