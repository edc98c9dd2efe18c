//! Adds the posts of earlier releases to the index, so that they are found by their id alone.

use base::accounts::api::{Account, UserId};
use cluster::slots::SLOTS;
use entity::{Problem, RequestContext};
use futures::future::try_join_all;
use runtime::led::Row;
use social::posts::api::{AuthorId, BucketId, IndexPosts, ReadIndexedSlots};

use crate::step::Batch;

/// Indexes the posts of accounts, unless release 4 has finished their shard.
pub(crate) async fn index_posts(Batch { cx, shard, rows }: Batch<'_>) -> Result<(), Problem> {
    let indexed = cx.ask(&BucketId(0), &ReadIndexedSlots { shard: shard.0 }).await?;
    if indexed >= u32::from(SLOTS) {
        return Ok(());
    }
    let users: Vec<UserId> = rows.iter().filter_map(Row::entity::<Account>).collect();
    try_join_all(users.into_iter().map(|it| index_author(cx, AuthorId(it)))).await.map(drop)
}

async fn index_author(cx: &RequestContext, author: AuthorId) -> Result<(), Problem> {
    let mut after = None;
    loop {
        let page = cx.call(&author, &IndexPosts { after }).await?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
