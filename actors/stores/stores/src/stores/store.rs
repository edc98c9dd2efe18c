//! A store: its name, layout, memory budget, access keys and usage.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::builtin::prelude::*;
use entity::digest::DIGEST_BYTES;

use crate::stores::slot::StorePartitionId;

/// The scope of all stores.
pub const STORES_SCOPE: &str = "stores";

/// The permission that an API key needs for the data of a store.
pub const STORE_DATA: Permission = Permission::of(STORES_SCOPE).per("store").unaudited();

/// Longest name of a store, in characters.
pub const NAME_CHARS_MAX: usize = 63;

/// Names a store: at least 1 and at most 63 characters of a-z, 0-9 and `-`.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[a-z0-9-]{1,63}$", "examples" = ["jobs"]))]
pub struct StoreName(String);

/// How the keys of a store are spread.
#[data(json)]
#[derive(Copy, Default)]
pub enum Layout {
    /// On one shard: every transaction and script is atomic over all keys.
    #[default]
    Single,
    /// The hash slots of Redis Cluster, over all shards.
    Sharded,
}

/// What a store promises for a write.
#[data(json)]
#[derive(Copy, Default)]
pub enum StoreDurability {
    /// It is synced on a majority, and reads are linearizable.
    #[default]
    Durable,
    /// It is in the leader's memory, until it is evicted or the leader changes.
    Volatile,
}

/// Which keys a volatile store evicts when it is full.
#[data(json)]
#[derive(Copy, Default)]
pub enum Eviction {
    /// Those least recently used.
    #[default]
    Lru,
    /// Those least frequently used.
    Lfu,
    /// Those that expire first. When no key has an expiry, writes are refused.
    Expiry,
}

/// The memory of a volatile store, or of one of its partitions.
#[data(json)]
#[derive(Copy)]
pub struct StoreMemoryBudget {
    /// Most bytes.
    pub bytes: u64,
    /// What is evicted.
    pub eviction: Eviction,
}

/// A store, as the catalog has it.
#[data(json)]
pub struct Store {
    /// Distinguishes it from earlier stores of the same name.
    pub id: Id,
    /// Counts its changes.
    pub revision: u64,
    /// How many partitions it has.
    pub partitions: u8,
    /// Its memory, if it is volatile.
    pub budget: Option<StoreMemoryBudget>,
    /// Its own keys, until a migration moves them into the keyring. At most [`ACCESS_KEYS_MAX`](crate::stores::api::ACCESS_KEYS_MAX).
    pub access_keys: Vec<StoreKey>,
}

/// An access key of a store.
#[data(json)]
pub struct StoreKey {
    /// What is shown of it.
    pub view: StoreKeyView,
    /// SHA-256 of its secret.
    pub digest: [u8; DIGEST_BYTES],
}

/// An access key of a store, without its secret.
#[data(json)]
pub struct StoreKeyView {
    /// Names it.
    pub id: Id,
    /// What it is for, at most 100 characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// When it was created.
    pub created_at: Time,
}

/// What a store holds, and how it has been used. A volatile store counts from the last change of its leaders.
#[data(json)]
#[derive(Copy, Default)]
pub struct StoreUsage {
    /// Keys.
    pub keys: u64,
    /// Keys with an expiry.
    pub expiring_keys: u64,
    /// An estimate of what they take: in memory if the store is volatile, otherwise before compression.
    pub memory_bytes: u64,
    /// Reads of a key that was there.
    pub hits: u64,
    /// Reads of a key that was not there.
    pub misses: u64,
    /// Keys that have expired.
    pub expired_keys: u64,
    /// Keys that were evicted.
    pub evicted_keys: u64,
}

/// What a partition holds.
#[data(json)]
pub struct PartitionUsage {
    /// In all.
    pub usage: StoreUsage,
    /// Keys, and keys with an expiry, in each database: at most 16.
    pub databases: Vec<(u64, u64)>,
}

impl Store {
    pub fn first(&self) -> StorePartitionId {
        let is_volatile = self.budget.is_some();
        StorePartitionId { is_volatile, store: self.id, number: 0, count: self.partitions }
    }

    /// The share of each partition in its memory.
    pub fn partition_budget(&self) -> Option<StoreMemoryBudget> {
        self.budget
            .map(|it| StoreMemoryBudget { bytes: it.bytes / u64::from(self.partitions), ..it })
    }
}

impl StoreUsage {
    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            keys: self.keys + other.keys,
            expiring_keys: self.expiring_keys + other.expiring_keys,
            memory_bytes: self.memory_bytes + other.memory_bytes,
            hits: self.hits + other.hits,
            misses: self.misses + other.misses,
            expired_keys: self.expired_keys + other.expired_keys,
            evicted_keys: self.evicted_keys + other.evicted_keys,
        }
    }
}

impl FromStr for StoreName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-');
        let is_name = (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed);
        let why = "expected the name of a store: 1 to 63 characters of a-z, 0-9 and -";
        is_name.then(|| Self(text.to_owned())).ok_or(why)
    }
}

impl fmt::Display for StoreName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl entity::Key for StoreName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from).map(Self)
    }
}

text!(StoreName);
