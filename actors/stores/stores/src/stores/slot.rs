//! Partitions of a store, and the hash slots of Redis Cluster that they hold.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use base::text::text;
use entity::{Id, Key, data};

/// Hash slots of Redis Cluster.
pub const SLOTS: u16 = 16_384;

/// Names a partition: a range of the slots of a store.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["0000000000000g000000000001.3.16"]))]
pub struct StorePartitionId {
    /// Whether its keys are in the leader's memory alone.
    pub is_volatile: bool,
    /// Its store.
    pub store: Id,
    /// The partition's index, from 0.
    pub number: u8,
    /// How many partitions the store has.
    pub count: u8,
}

/// The slot of a key: the CRC-16 of its hash tag, or of all of it.
pub fn slot_of(key: &[u8]) -> u16 {
    let tag = key.iter().position(|it| *it == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        Some(&rest[..rest.iter().position(|it| *it == b'}').filter(|it| *it > 0)?])
    });
    let step = |crc: u16, _| (crc << 1) ^ if crc & 0x8000 == 0 { 0 } else { 0x1021 };
    let add = |crc: u16, byte: &u8| (0..8).fold(crc ^ (u16::from(*byte) << 8), step);
    tag.unwrap_or(key).iter().fold(0, add) % SLOTS
}

impl StorePartitionId {
    /// The partition of the same store with another number.
    #[must_use]
    pub fn sibling(self, number: u8) -> Self {
        Self { number, ..self }
    }

    /// All partitions of the same store.
    pub fn siblings(self) -> impl Iterator<Item = Self> {
        (0..self.count).map(move |it| self.sibling(it))
    }

    /// The partition of the same store that has a key.
    #[must_use]
    pub fn of_key(self, key: &[u8]) -> Self {
        if self.count == 1 { self } else { self.of_slot(slot_of(key)) }
    }

    /// The partition of the same store that has a slot.
    #[must_use]
    pub fn of_slot(self, slot: u16) -> Self {
        let number = u32::from(slot) * u32::from(self.count) / u32::from(SLOTS);
        self.sibling(number.try_into().expect("below the count"))
    }

    pub fn slots(self) -> Range<u32> {
        let start = |number: u32| (number * u32::from(SLOTS)).div_ceil(self.count.into());
        start(self.number.into())..start(u32::from(self.number) + 1)
    }

    /// The partition whose stream signals this one's keys: itself, or for a volatile one a durable twin without keys.
    #[must_use]
    pub fn durable(self) -> Self {
        Self { is_volatile: false, ..self }
    }

    /// The partition that has the channels of the store.
    #[must_use]
    pub fn hub(self) -> Self {
        self.durable().sibling(0)
    }
}

impl Key for StorePartitionId {
    fn encode(&self, to: &mut Vec<u8>) {
        (u8::from(self.is_volatile), (self.store, (self.number, self.count))).encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let (volatile, (store, (number, count))): (u8, _) = Key::decode(from)?;
        let id = Self { is_volatile: volatile == 1, store, number, count };
        (volatile <= 1 && number < count).then_some(id)
    }
}

/// `STORE`, with `.NUMBER.COUNT` if there are several, and `.volatile` if it is.
impl fmt::Display for StorePartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.store)?;
        if self.count != 1 {
            write!(f, ".{}.{}", self.number, self.count)?;
        }
        f.write_str(if self.is_volatile { ".volatile" } else { "" })
    }
}

impl FromStr for StorePartitionId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let rest = text.strip_suffix(".volatile");
            let (is_volatile, rest) = (rest.is_some(), rest.unwrap_or(text));
            let (store, place) = rest.split_once('.').unwrap_or((rest, "0.1"));
            let (number, count) = place.split_once('.')?;
            let (number, count) = (number.parse().ok()?, count.parse().ok()?);
            (number < count).then_some(Self {
                is_volatile,
                store: store.parse().ok()?,
                number,
                count,
            })
        };
        parse().ok_or("expected the name of a partition")
    }
}

text!(StorePartitionId);
