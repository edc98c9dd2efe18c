//! Backfill of the index of posts, so that those of earlier releases are found by their id alone.

use base::accounts::api::{Accounts, UserId};
use cluster::request::Failure;
use cluster::slots::{SLOTS, ShardId};
use entity::Kind;
use futures::future::try_join_all;
use runtime::calls::{ask, call};
use runtime::client::Client;
use runtime::led::{Row, Scan, ScanError};
use social::posts::api::{AuthorId, BucketId, IndexPosts, NoteIndexedSlots, ReadIndexedSlots};

/// Indexes all posts of a shard that this node leads. It resumes at the slot where an earlier attempt has stopped.
pub(crate) async fn index_posts(client: &Client, shard: ShardId) -> Result<bool, ScanError> {
    let Ok(noted) = ask(client, &BucketId::FIRST, &ReadIndexedSlots { shard: shard.0 }).await?;
    let Some(mut noted) = u16::try_from(noted).ok().filter(|it| *it < SLOTS) else {
        return Ok(true);
    };

    let mut scan = Scan::open(client, shard, &[Accounts::TAG], None, noted).await?;
    while let Some(heads) = scan.read().await? {
        let users: Vec<UserId> = heads.iter().filter_map(Row::entity::<Accounts>).collect();
        try_join_all(users.into_iter().map(|user| index_author(client, AuthorId(user)))).await?;
        let slot = scan.slot().unwrap_or(SLOTS);
        if slot == SLOTS || (slot > noted && !heads.is_empty()) {
            let progress = NoteIndexedSlots { shard: shard.0, below: slot.into() };
            let Ok(()) = call(client, &BucketId::FIRST, &progress).await?;
            noted = slot;
        }
    }
    Ok(true)
}

async fn index_author(client: &Client, author: AuthorId) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let Ok(page) = call(client, &author, &IndexPosts { after }).await?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
