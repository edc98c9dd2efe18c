//! Tables of a partition. Most keys begin with the id of a database's space or of a collection, so that either is dropped by
//! naming its id as garbage.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::Key;
use entity::builtin::prelude::*;
use entity::digest::sha256;

use crate::stores::batch::{CountReads, Ready};
use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::events::{Invalidated, KeyObservers, Published};
use crate::stores::http::change::ConditionalWrites;
use crate::stores::old_layouts::{PartitionV1, StreamConsumerV1};
use crate::stores::slot::StorePartitionId;
use crate::stores::store::{PartitionUsage, StoreMemoryBudget, StoreUsage};

/// Longest name that stands whole in the key of a row, in bytes. A longer one is its beginning and a digest there, and
/// stands whole in the row. See `ties` for the order of such names.
pub(crate) const NAME_BYTES_MAX: usize = 512;

/// Bytes of a hash in a key. With the number of a partition it fits into a cursor that JavaScript reads exactly.
pub(crate) const HASH_BYTES: usize = 6;

/// Bytes of an id in a key.
pub const ID_BYTES: usize = 8;

/// The key of a row, as bytes. Nothing follows it, so it needs no end.
#[derive(Clone, Eq, Ord, PartialEq, PartialOrd)]
pub struct RawRowKey(pub(crate) Vec<u8>);

tables! {
    /// Keyed by space and name.
    1: pub Keys "keys": RawRowKey => KeyRecord;
    /// Space, hash, name: the order of `SCAN`, in which a cursor is a number, and where random keys are drawn.
    2: pub Hashes "hashes": RawRowKey => ();
    /// Time, then the key of the row in [`Keys`]. Behind the highest time, the same for the first field of each hash to expire.
    3: pub Deadlines "deadlines": RawRowKey => ();
    /// Collection, `ElementKeyTag`, and what that says.
    4: pub Elements "elements": RawRowKey => Element;
    /// Keyed by stream and name.
    5: pub Groups "groups": RawRowKey => ConsumerGroup;
    /// Keyed by stream, group and name.
    6: pub Consumers "consumers": RawRowKey => StreamConsumer;
    /// Keyed by stream, group and entry id.
    7: pub Pending "pending": RawRowKey => PendingStreamEntry;
    /// Keyed by chunk id.
    8: pub Chunks "chunks": RawRowKey => Binary;
    /// Reference counts, keyed by chunk id.
    9: pub Holders "holders": RawRowKey => ChunkRefCount;
    /// Time at which it is due, a unique number.
    10: pub Garbage "garbage": RawRowKey => SweepGarbage;
    /// Bucket of keys: the version of the last key that was created in it.
    11: pub Creations "creations": RawRowKey => u64;
    /// Name of a key: the transaction that has prepared it.
    12: pub Locks "locks": RawRowKey => Id;
    /// Keyed by transaction id.
    13: pub Prepared "prepared": RawRowKey => ConditionalWrites;
}

streams! {
    /// Signals for blocked calls. A node that has missed some has all its calls try again.
    14: pub Signals "signals": [Ready; 64];
    /// Published messages. A node that has missed some closes its subscribers.
    15: pub Messages "messages": [Published; 1_024];
    /// Changed keys. A node that has missed some invalidates all keys of its clients.
    30: pub Invalidations "invalidations": [Invalidated; 64];
}

/// Tag that follows the collection in a key of [`Elements`].
#[derive(Clone, Copy)]
pub enum ElementKeyTag {
    /// Hash, name: a field of a hash, a member of a set or sorted set.
    Member = 0,
    /// Score, name: a member of a sorted set.
    Score = 1,
    /// Position: an item of a list, an entry of a stream, a page of a string.
    Item = 2,
    /// A node of the tree that counts the elements of a list or sorted set.
    Rank = 3,
    /// Name: when a field of a hash expires.
    Expiry = 4,
    /// Time, name: a field of a hash that expires.
    Deadline = 5,
    /// End of a range whose rows are hidden until the sweep removes them.
    Hole = 6,
}

/// A key.
#[data(json)]
pub struct KeyRecord {
    /// Its name, if that is long.
    pub(crate) name: Binary,
    pub(crate) value: KeyContents,
    pub(crate) expires_at: Option<u64>,
    /// Rises with each change.
    pub(crate) version: u64,
    /// In a volatile partition: when it was last used, in ticks.
    pub(crate) used_at: u32,
    /// In a volatile partition: a logarithmic count of its uses.
    pub(crate) uses: u8,
}

/// What a key holds.
#[data(json)]
pub(crate) enum KeyContents {
    String(ChunkedBytes),
    Collection(Box<Collection>),
}

/// The type of a collection.
#[data(json)]
#[derive(Copy)]
pub(crate) enum CollectionType {
    List,
    Hash,
    Set,
    SortedSet,
    Stream,
    /// A string in pages.
    String,
}

/// A collection, whose elements are rows. Its bounds keep scans away from the tombstones of removed ones.
#[data(json)]
#[derive(Copy)]
pub(crate) struct Collection {
    pub(crate) id: u64,
    pub(crate) kind: CollectionType,
    pub(crate) count: u64,
    /// How many elements were ever added; of a string, its length.
    pub(crate) added: u64,
    /// No position, entry, score or expiry of a field is below this.
    pub(crate) low: ElementPosition,
    /// None is above this. It is the last id of a stream.
    pub(crate) high: ElementPosition,
    /// Of a stream, the highest id that `XDEL` has deleted; of a sorted set, how many scores were removed. Its highest bit
    /// says that a list or sorted set may have holes.
    pub(crate) deleted: ElementPosition,
    /// Whether the positions of a list are no longer evenly spaced.
    pub(crate) is_sparse: bool,
}

/// A position in a list, or the id of an entry of a stream: milliseconds above a sequence number.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["7-1"]))]
pub(crate) struct ElementPosition(pub(crate) u128);

/// An element of a collection.
#[data]
#[derive(Default)]
pub struct Element {
    /// Its name, if it has a long one.
    pub(crate) name: ChunkedBytes,
    pub(crate) value: ChunkedBytes,
    /// The score of a member of a sorted set, as sortable bits; the order in which a field was added; when it expires.
    pub(crate) number: u64,
}

#[data]
#[derive(Copy)]
pub struct ConsumerGroup {
    pub(crate) id: u64,
    pub(crate) last_delivered: ElementPosition,
    /// How many entries have been read, if that is known.
    pub(crate) entries_read: Option<u64>,
    pub(crate) consumers: u64,
    pub(crate) pending: u64,
    /// No pending entry is below this.
    pub(crate) low: ElementPosition,
}

/// A consumer of a group.
#[data(version = 2, previous = StreamConsumerV1)]
#[derive(Copy, Default)]
pub struct StreamConsumer {
    /// When the consumer last read entries.
    pub(crate) seen_at: u64,
    /// When it has last got one that became pending.
    pub(crate) active_at: Option<u64>,
    pub(crate) pending: u64,
}

/// An entry that was delivered and is not acknowledged.
#[data(json)]
pub struct PendingStreamEntry {
    pub(crate) consumer: Binary,
    pub(crate) at: u64,
    pub(crate) count: u64,
}

/// The reference count of a chunk.
#[data]
#[derive(Copy)]
pub struct ChunkRefCount {
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    /// Without a row, it stays until then for clients with a reply that refers to it.
    pub(crate) until: u64,
}

/// Garbage that the sweep removes.
#[data]
pub enum SweepGarbage {
    /// A chunk, unless a row holds it again.
    Chunk(u64),
    /// A range of the rows of a table.
    Rows {
        /// Tag of the table.
        table: u8,
        /// Those before this key are gone.
        from: Binary,
        /// The first key that stays.
        to: Binary,
    },
}

/// A row that counts towards the memory of a partition.
pub(crate) trait MeteredRow {
    /// Its bytes beyond those of every row, and its blobs.
    fn content(&self) -> (usize, [Option<&ChunkedBytes>; 2]) {
        (0, [None, None])
    }
}

impl MeteredRow for () {}
impl MeteredRow for ConsumerGroup {}
impl MeteredRow for StreamConsumer {}
impl MeteredRow for PendingStreamEntry {}

impl MeteredRow for KeyRecord {
    fn content(&self) -> (usize, [Option<&ChunkedBytes>; 2]) {
        match &self.value {
            KeyContents::String(blob) => (self.name.0.len(), [Some(blob), None]),
            KeyContents::Collection(_) => {
                (self.name.0.len() + size_of::<Collection>(), [None, None])
            }
        }
    }
}

impl MeteredRow for Element {
    fn content(&self) -> (usize, [Option<&ChunkedBytes>; 2]) {
        (0, [Some(&self.name), Some(&self.value)])
    }
}

impl RawRowKey {
    /// A key that begins with a number.
    pub(crate) fn of(number: u64) -> Self {
        let mut key = Vec::with_capacity(48);
        key.extend_from_slice(&number.to_be_bytes());
        Self(key)
    }

    pub(crate) fn with(mut self, bytes: impl AsRef<[u8]>) -> Self {
        self.0.extend_from_slice(bytes.as_ref());
        self
    }

    /// The range of the keys that begin with this one.
    pub(crate) fn prefixed(self) -> (Self, Self) {
        let mut end = self.0.clone();
        while end.pop_if(|it| *it == u8::MAX).is_some() {}
        match end.last_mut() {
            Some(last) => *last += 1,
            None => end = vec![u8::MAX; 2 * NAME_BYTES_MAX],
        }
        (self, Self(end))
    }

    /// Decodes the number in `bytes` bytes from `at` on.
    pub(crate) fn number(&self, at: usize, bytes: usize) -> u64 {
        self.0[at..at + bytes].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    /// The position that it ends with.
    pub(crate) fn position(&self) -> ElementPosition {
        ElementPosition(u128::from_be_bytes(
            *self.0.last_chunk().expect("the key ends with a position"),
        ))
    }
}

impl Key for RawRowKey {
    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.0);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self(std::mem::take(from).to_vec()))
    }
}

impl fmt::Debug for RawRowKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Binary(self.0.clone()))
    }
}

/// A name as it stands in the key of a row.
pub(crate) fn short(name: &[u8]) -> Cow<'_, [u8]> {
    match name.split_at_checked(NAME_BYTES_MAX).filter(|it| !it.1.is_empty()) {
        Some((beginning, _)) => [beginning, &sha256(name)[..16]].concat().into(),
        None => name.into(),
    }
}

/// Mixes the bits of a number: the finalizer of `SplitMix64`.
pub fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    bits ^ (bits >> 31)
}

/// A hash that is stored, so it never changes.
pub(crate) fn hash(seed: u64, bytes: &[u8]) -> u64 {
    let word = |bytes: &[u8]| bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    bytes.chunks(8).fold(mix(seed ^ bytes.len() as u64), |state, it| mix(state ^ word(it)))
}

impl Collection {
    pub(crate) fn new(id: u64, kind: CollectionType) -> Self {
        let (low, high, deleted) = Default::default();
        Self { id, kind, count: 0, added: 0, low, high, deleted, is_sparse: false }
    }

    /// Key prefix of a part of its elements.
    pub(crate) fn part(&self, part: ElementKeyTag) -> RawRowKey {
        RawRowKey::of(self.id).with([part as u8])
    }

    /// The range of its elements, without the trimmed entries of a stream.
    pub(crate) fn elements(&self) -> (RawRowKey, RawRowKey) {
        if self.kind == CollectionType::Stream {
            self.items(self.low, self.high)
        } else {
            RawRowKey::of(self.id).prefixed()
        }
    }

    /// The key of the item or entry at a position.
    pub(crate) fn item(&self, at: ElementPosition) -> RawRowKey {
        self.part(ElementKeyTag::Item).with(at.0.to_be_bytes())
    }

    /// The range of the items or entries from one position to another, both included.
    pub(crate) fn items(
        &self,
        first: ElementPosition,
        last: ElementPosition,
    ) -> (RawRowKey, RawRowKey) {
        (self.item(first), self.item(last).with([0]))
    }
}

impl KeyContents {
    /// Its name in the reply of `TYPE`.
    pub(crate) fn type_name(&self) -> &'static str {
        let Self::Collection(collection) = self else { return "string" };
        match collection.kind {
            CollectionType::List => "list",
            CollectionType::Hash => "hash",
            CollectionType::Set => "set",
            CollectionType::SortedSet => "zset",
            CollectionType::Stream => "stream",
            CollectionType::String => "string",
        }
    }
}

impl ElementPosition {
    pub(crate) const MAX: Self = Self(u128::MAX);

    pub(crate) fn new(high: u64, low: u64) -> Self {
        Self(u128::from(high) << 64 | u128::from(low))
    }

    #[expect(clippy::cast_possible_truncation, reason = "that takes the lower half")]
    pub(crate) fn halves(self) -> (u64, u64) {
        ((self.0 >> 64) as u64, self.0 as u64)
    }
}

impl fmt::Display for ElementPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (high, low) = self.halves();
        write!(f, "{high}-{low}")
    }
}

impl FromStr for ElementPosition {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let halves = text.split_once('-');
        let position =
            halves.and_then(|(high, low)| Some(Self::new(high.parse().ok()?, low.parse().ok()?)));
        position.ok_or("expected two numbers with a hyphen")
    }
}

text!(ElementPosition);

/// A partition. Times are in milliseconds since 1970.
#[data(json, version = 2, previous = PartitionV1)]
#[derive(Default)]
pub struct StorePartition {
    /// The last version or id that was given out.
    pub(crate) counter: u64,
    /// The databases, up to the highest that has been used.
    pub(crate) databases: Vec<NumberedDatabase>,
    /// Its keys are counted in `databases` instead.
    pub usage: StoreUsage,
    /// Bytes of chunks that no row holds.
    pub(crate) loose_bytes: u64,
    pub(crate) budget: Option<StoreMemoryBudget>,
    /// No key expires before this.
    pub(crate) next_deadline: Option<u64>,
    /// No garbage is due before this.
    pub next_garbage: Option<u64>,
    /// The wake-ups that are set, the earliest last.
    pub(crate) wake_ups: Vec<u64>,
    /// Whether a call has ever blocked. Signals cost nothing until then.
    pub(crate) is_awaited: bool,
    /// Whether a missing key has ever been watched. [`Creations`] cost nothing until then.
    pub(crate) is_watched: bool,
    pub(crate) is_dropped: bool,
    /// How many transactions are prepared.
    pub(crate) prepared: u32,
    /// Sources by SHA-1.
    pub(crate) scripts: Option<Box<Collection>>,
    /// The size of the scripts in bytes, as long as there are any.
    pub(crate) script_bytes: u64,
    /// Sources of libraries by name, and the names of libraries by those of their functions.
    pub(crate) functions: Option<Box<Collection>>,
    pub(crate) listeners: Vec<SubscriberNode>,
    pub(crate) observers: KeyObservers,
    /// In a volatile partition: the tick at which the current generation of keys began.
    pub(crate) generation_at: u32,
    /// How many keys have been created or removed since then.
    pub(crate) turnover: u64,
}

/// A numbered database.
#[data(json)]
#[derive(Copy)]
pub(crate) struct NumberedDatabase {
    /// The row prefix of its keys. A flush allocates a new one.
    pub(crate) space: u64,
    pub(crate) keys: u64,
    pub(crate) expiring: u64,
}

/// A node with subscribers. Its collections have their number for each name.
#[data(json)]
pub(crate) struct SubscriberNode {
    pub(crate) id: Id,
    pub(crate) until: u64,
    pub(crate) channels: Collection,
    pub(crate) patterns: Collection,
}

pub(crate) type Cx<'a> = Context<'a, StorePartition>;

impl StorePartition {
    pub(crate) fn database(&self, number: u8) -> NumberedDatabase {
        let unused = NumberedDatabase { space: number.into(), keys: 0, expiring: 0 };
        self.databases.get(usize::from(number)).copied().unwrap_or(unused)
    }

    pub(crate) fn database_mut(&mut self, number: u8) -> &mut NumberedDatabase {
        for unused in (0..=number).skip(self.databases.len()) {
            self.databases.push(self.database(unused));
        }
        &mut self.databases[usize::from(number)]
    }
}

#[actor(
    "stores.partition", key = StorePartitionId, tables(Keys, Hashes, Deadlines, Elements, Groups,
    Consumers, Pending, Chunks, Holders, Garbage, Creations, Locks, Prepared), streams(Signals,
    Messages, Invalidations), long_answers, volatile = is_volatile, handlers(apply, channels,
    import, notifications, run, sweep)
)]
impl StorePartition {
    #[command(6, frees_space)]
    fn count_reads(&mut self, reads: CountReads) {
        self.usage.hits += u64::from(reads.hits);
        self.usage.misses += u64::from(reads.misses);
    }

    /// Asks what a partition holds.
    #[query(3, json)]
    pub(crate) fn read_usage(&self) -> PartitionUsage {
        let databases: Vec<_> = self.databases.iter().map(|it| (it.keys, it.expiring)).collect();
        let keys = databases.iter().map(|it| it.0).sum();
        let expiring_keys = databases.iter().map(|it| it.1).sum();
        PartitionUsage { usage: StoreUsage { keys, expiring_keys, ..self.usage }, databases }
    }
}

fn is_volatile(key: &[u8]) -> bool {
    StorePartitionId::from_bytes(key).is_some_and(|it| it.is_volatile)
}
