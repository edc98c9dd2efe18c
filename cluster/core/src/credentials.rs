//! Sealed credentials of the shards: resealing under the current key, and listing those that no key opens.

use data_encoding::HEXLOWER;
use entity::builtin::prelude::*;
use entity::route::INVALID_INPUT;
use entity::{Command, Key, Query};

use crate::meta::MetaKey;
use crate::meta::api::Describe;
use crate::operator::Shards;
use crate::slots::ShardId;

/// Seals the next rows of a shard under the current key. Replies whether rows are left.
#[data]
pub struct Reseal {}

impl Command for Reseal {
    type Kind = Shards;
    const TAG: u16 = 20;
    type Reply = bool;
    type Error = Never;
}

/// Asks a shard for the locked credentials among its next rows.
#[data]
#[derive(Default)]
pub struct FindLocked {
    /// The key to begin with.
    pub from: Vec<u8>,
}

impl Query for FindLocked {
    type Kind = Shards;
    const TAG: u16 = 20;
    type Reply = LockedCredentials;
    type Error = Never;
}

/// Lists the credentials that no sealing key opens. They have to be issued anew, unless the old secret is found.
#[data(json)]
pub struct ListLockedCredentials {
    /// The `next` of the page before.
    #[schemars(extend("pattern" = "^([0-9a-f]{2}){4,}$"))]
    pub cursor: Option<String>,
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

#[operation(errors(INVALID_INPUT))]
async fn list_locked_credentials(
    request: &ListLockedCredentials,
    cx: &RequestContext,
) -> Result<LockedCredentials, Problem> {
    let start = request.cursor.as_deref().map_or(Some((ShardId(0), Vec::new())), read_cursor);
    let invalid = || INVALID_INPUT.because("The field \"cursor\" is not the `next` of a page.");
    let (first, mut from) = start.ok_or_else(invalid)?;
    let cluster = cx.ask(&MetaKey, &Describe {}).await?.cluster;
    let shards = (first.0..cluster.shards).map(ShardId);
    let asked = shards.clone().map(|it| (it, FindLocked { from: std::mem::take(&mut from) }));

    let mut all = LockedCredentials::default();
    for (shard, Ok(page)) in shards.zip(cx.ask_many(asked).await?) {
        all.pending_shards.extend(page.pending_shards);
        if all.credentials.is_empty() && all.next.is_none() {
            (all.credentials, all.next) = (page.credentials, page.next);
        } else if !page.credentials.is_empty() || page.next.is_some() {
            all.next.get_or_insert_with(|| cursor(shard, &[]));
        }
    }
    Ok(all)
}

pub(crate) fn cursor(shard: ShardId, from: &[u8]) -> String {
    HEXLOWER.encode(&[&shard.to_bytes()[..], from].concat())
}

/// Parses a cursor into the shard and the key at which to resume.
pub fn read_cursor(text: &str) -> Option<(ShardId, Vec<u8>)> {
    let bytes = HEXLOWER.decode(text.as_bytes()).ok()?;
    let mut rest = &bytes[..];
    Some((<ShardId as Key>::decode(&mut rest)?, rest.to_vec()))
}
