//! Sealed credentials of the shards: resealing under the current key, and listing those that no key opens.

use data_encoding::HEXLOWER;
use entity::{Command, Key, Never, Query, data};

use crate::slots::{ShardId, Shards};

/// Seals the next rows of a shard under the current key. Replies whether rows are left.
#[data]
pub struct Reseal {}

impl Command for Reseal {
    type Kind = Shards;
    const TAG: u16 = 20;
    type Reply = bool;
    type Error = Never;
}

/// Lists the locked credentials among a shard's next rows.
#[data]
#[derive(Default)]
pub struct FindLocked {
    /// The first key to read.
    pub from: Vec<u8>,
}

impl Query for FindLocked {
    type Kind = Shards;
    const TAG: u16 = 20;
    type Reply = LockedCredentials;
    type Error = Never;
}

/// Some credentials that no sealing key opens.
#[data(json)]
#[derive(Default)]
pub struct LockedCredentials {
    /// A page may be empty although more follow.
    #[serde(rename = "items")]
    pub credentials: Vec<LockedCredential>,
    /// Shards from the cursor on that are not yet sealed under the current key. Their credentials are not listed.
    pub pending_shards: Vec<u32>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<String>,
}

/// A row with credentials that no sealing key opens.
#[data(json)]
pub struct LockedCredential {
    /// The cursor for those behind it.
    pub id: String,
    /// The kind of its entity.
    pub kind: String,
    /// The key of its entity, such as the id of an account.
    pub key: String,
    /// The key of the row, such as the name of a function.
    pub row: String,
    /// What is locked.
    pub name: String,
}

/// The cursor that resumes a listing at a key of a shard.
pub fn cursor(shard: ShardId, from: &[u8]) -> String {
    HEXLOWER.encode(&[&shard.to_bytes()[..], from].concat())
}

/// Parses a cursor into the shard and the key at which to resume.
pub fn read_cursor(text: &str) -> Option<(ShardId, Vec<u8>)> {
    let bytes = HEXLOWER.decode(text.as_bytes()).ok()?;
    let mut rest = &bytes[..];
    Some((<ShardId as Key>::decode(&mut rest)?, rest.to_vec()))
}
