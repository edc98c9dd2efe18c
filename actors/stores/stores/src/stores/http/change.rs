//! Conditional changes of keys, their two-phase commit, and entries, as the contract has them.

use entity::builtin::prelude::*;

use crate::stores::blob::Binary;
use crate::stores::slot::PartitionId;
use crate::stores::store::Budget;
use crate::stores::types::KeyError;

/// Longest key or prefix over HTTP, in bytes.
pub const HTTP_KEY_BYTES_MAX: usize = 512;

/// Most conditions and writes of a change.
pub const CHANGE_KEYS_MAX: usize = 128;

/// Most bytes of the keys and values of a change: it is one command, and one row while it is prepared.
pub const CHANGE_BYTES_MAX: usize = 48_000;

/// Longest value that is read over HTTP, in bytes: as Base64 it is one answer.
pub const ENTRY_BYTES_MAX: usize = 700_000;

/// Longest time to live, in milliseconds: a hundred years.
pub const TTL_MS_MAX: u64 = 100 * 365 * 24 * 60 * 60 * 1_000;

/// Longest wait of a watch, in milliseconds: within the deadline of a request.
pub const WAIT_MS_MAX: u64 = 5_000;

/// Most keys of a partition under a watched prefix: each look reads them all.
pub const WATCH_KEYS_MAX: usize = 10_000;

/// A condition of a change.
#[data(json)]
pub struct KeyCondition {
    /// Which key, at most 512 bytes.
    pub key: String,
    /// The version that it has to have; 0 if it must not be there.
    pub version: u64,
}

/// What a change does to a key.
#[data(json)]
pub enum Action {
    /// Sets its value and its expiry.
    Put(Binary, Option<u64>),
    /// Sets its expiry, in milliseconds from now, and keeps its version.
    Renew(u64),
    /// Deletes it.
    Delete,
}

/// Writes that take effect together, if all conditions hold.
#[data(json)]
#[derive(Default)]
pub struct Change {
    /// With the writes at most [`CHANGE_KEYS_MAX`].
    pub conditions: Vec<KeyCondition>,
    /// Of different keys.
    pub writes: Vec<(String, Action)>,
}

/// Makes a change within one partition.
#[data]
pub struct Apply {
    pub change: Change,
    /// The memory of the partition, if it is volatile.
    pub budget: Option<Budget>,
}

/// As [`Apply`], for a change that only deletes. It is taken on a nearly full disk.
#[data(release = 5)]
pub struct ApplyDeletion(pub Apply);

/// A change that has taken effect.
#[data(json)]
#[derive(Default)]
pub struct Applied {
    /// Each key that was written, in the order of the keys.
    pub written: Vec<WrittenKey>,
}

/// A key that was written.
#[data(json)]
pub struct WrittenKey {
    /// Which key.
    pub key: String,
    /// Its version now; 0 if it was deleted.
    pub version: u64,
    /// When it expires.
    pub expires_at: Option<Time>,
}

/// Begins the two-phase commit of a change of several partitions.
#[data]
pub struct Coordinate {
    /// Names the transaction.
    pub id: Id,
    /// The share of each partition.
    pub shares: Vec<(PartitionId, Change)>,
}

/// As [`Coordinate`], for a transaction that only deletes. It is taken on a nearly full disk.
#[data(release = 5)]
pub struct CoordinateDeletion(pub Coordinate);

/// Has a partition check its conditions, lock its keys, and vote.
#[data]
pub struct Prepare {
    /// Which transaction.
    pub id: Id,
    /// Its share.
    pub change: Change,
}

/// Has a partition apply or drop what it has prepared, and unlock its keys.
#[data]
pub struct Finish {
    /// Which transaction.
    pub id: Id,
    /// The decision.
    pub is_committed: bool,
}

/// Removes a transaction that has ended. The coordinator tells itself so.
#[data]
pub struct ForgetTransaction(pub Id);

/// Asks how a transaction has ended.
#[data]
pub struct ReadDecision(pub Id);

/// How a transaction has ended.
#[data]
pub enum Decision {
    /// It has not ended, or long ago.
    Unknown,
    /// All partitions have applied it.
    Committed(Applied),
    /// None has.
    Aborted(KeyError),
}

/// Asks for a key.
#[data]
pub struct FindEntry(pub String);

/// Some keys, each with its cursor.
#[data]
pub struct EntriesPage {
    /// In order.
    pub entries: Vec<(Binary, KeyEntry)>,
    /// The cursor of the next one, if there are more.
    pub next: Option<Binary>,
}

/// A key with its value.
#[data(json)]
pub struct KeyEntry {
    /// Its name.
    pub key: String,
    /// Its value, if that is UTF-8. A list has neither this nor `value_base64` for a value above 24,000 bytes, and for a
    /// key that holds no string.
    pub value: Option<String>,
    /// Its value, if that is not UTF-8.
    pub value_base64: Option<String>,
    /// Rises with each change, also across deletions.
    pub version: u64,
    /// When it expires.
    pub expires_at: Option<Time>,
}
