//! Channels, keyspace notifications and key invalidations.

use std::fmt;

use entity::{Offset, data};

use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::old_layouts::PublishedV1;

/// The letters of `notify-keyspace-events`, in the order of their bits.
const LETTERS: &str = "g$lshzxetdnKEm";

/// The letters that `A` expands to.
const ALL_CLASSES: &str = "g$lshzxetd";

/// The offset from which a listener reads.
#[data]
pub struct SubscriberOffset(pub Offset);

/// The subject of a subscription.
#[data]
#[derive(Ord, PartialOrd)]
pub enum PubSubTopic {
    Channel(Binary),
    /// The channels that match a glob pattern.
    Pattern(Binary),
    /// A shard channel. No pattern matches it.
    Shard(Binary),
}

/// Messages of channels: an item of the stream that nodes with subscribers follow, and the command that publishes them.
/// It has at most the 64,000 bytes of an item.
#[data(json, version = 2, previous = PublishedV1)]
#[derive(Default)]
pub struct Published(pub Vec<(PubSubAudience, Binary, ChunkedBytes)>);

/// Who gets a message of a channel.
#[data(json)]
#[derive(Copy)]
pub enum PubSubAudience {
    /// The subscribers of the channel, and of patterns that match it.
    Channel,
    /// The subscribers of the shard channel.
    Shard,
    /// As `Channel`, for a keyspace notification. Cluster clients get it from one node.
    Keyspace,
    /// Nobody. Keyspace notifications were dropped from this one on, so their subscribers are closed.
    Overflow,
}

/// The keyspace notifications that are on. As a command to the hub, it sets them for all partitions of the store.
#[data(json)]
#[derive(Copy, Default)]
pub struct EventClasses(u16);

/// The setting `notify-keyspace-events` of a store.
#[data(json)]
#[derive(Copy, Default)]
pub struct KeyspaceSetting {
    /// Counts its changes.
    pub revision: u64,
    /// Its value.
    pub classes: EventClasses,
}

/// Makes a partition report the changes of its keys. A volatile one also removes those that have expired.
#[data]
#[derive(Copy)]
pub enum ObserveKeys {
    /// Passes the setting on, unless the partition has a later one.
    Notify(KeyspaceSetting),
    /// Begins or renews the lease under which it appends [`Invalidated`] keys to a stream.
    Track,
}

/// What a partition reports about its keys.
#[data(json)]
#[derive(Copy, Default)]
pub struct KeyObservers {
    /// Its keyspace notifications.
    pub setting: KeyspaceSetting,
    /// Its invalidations, if a node has asked for them.
    pub tracking: Option<TrackingLease>,
}

/// A period in which a partition reports every change of a key.
#[data(json)]
#[derive(Copy)]
pub struct TrackingLease {
    /// Stays the same for as long as no change goes unreported.
    pub id: u64,
    /// Its end, in milliseconds since 1970.
    pub until: u64,
    /// The last [`Invalidated::number`].
    pub last: u64,
}

/// Changed keys: an item of the stream that nodes with caching clients follow, and the command that appends it.
#[data]
pub struct Invalidated {
    /// Rises with each item.
    pub number: u64,
    /// At most 32,000 bytes and one more key, each with the client that has changed it, or 0. `None` means all keys.
    pub keys: Option<Vec<(Binary, u64)>>,
}

impl PubSubTopic {
    /// The channel or the pattern.
    pub fn name(&self) -> &[u8] {
        let (Self::Channel(name) | Self::Pattern(name) | Self::Shard(name)) = self;
        &name.0
    }
}

impl EventClasses {
    /// Reads the letters of `notify-keyspace-events`.
    pub fn parse(letters: &[u8]) -> Option<Self> {
        let letters = str::from_utf8(letters).ok()?.replace('A', ALL_CLASSES);
        letters.chars().try_fold(0, |bits, it| Some(bits | 1 << LETTERS.find(it)?)).map(Self)
    }

    /// Whether any notification is published.
    pub fn is_on(self) -> bool {
        self.0 != 0 && (self.has('K') || self.has('E'))
    }

    pub(crate) fn has(self, letter: char) -> bool {
        LETTERS.find(letter).is_some_and(|at| self.0 >> at & 1 == 1)
    }
}

impl fmt::Display for EventClasses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&LETTERS.replace(|it| !self.has(it), "").replace(ALL_CLASSES, "A"))
    }
}
