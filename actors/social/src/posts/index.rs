//! Index from the id of a post to its author, who stores the post. Authors keep it up to date with messages.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::posts::types::{FindAuthorError, PostId, PostRef};

/// Number of buckets, which never changes. It is a prime, so that coarse clocks use all of them.
const BUCKET_COUNT: u64 = 1_021;

/// Names a bucket of the index.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct BucketId(pub u64);

entity::key! { BucketId(u64) }

impl BucketId {
    /// The bucket that has the author of a post.
    pub fn of(post: PostId) -> Self {
        Self(post.0.time().micros() % BUCKET_COUNT)
    }
}

/// One bucket of the index.
#[data(json)]
#[derive(Default)]
pub struct PostIndexBucket {}

tables! {
    /// The author of each post that is not deleted.
    1: pub PostAuthors "authors": PostId => UserId;
    /// The answers to [`ReadIndexedSlots`]. Nothing writes them any more.
    2: pub IndexedSlots "indexed_slots": u32 => u32;
}

// Command 2 is retired.
#[actor("posts.index", key = BucketId, tables(PostAuthors, IndexedSlots))]
impl PostIndexBucket {
    /// Adds a post to the index, or removes it. A repeat changes nothing.
    #[command(1, frees_space)]
    fn note_author(
        &mut self,
        cx: &mut Context,
        post: PostId,
        /// Its author; none if it was deleted.
        author: Option<UserId>,
    ) {
        match author {
            Some(author) => cx.put::<PostAuthors>(&post, &author),
            None => cx.remove::<PostAuthors>(&post),
        }
    }

    /// Reads the author of a post. It checks no access, and no route leads here.
    #[query(1)]
    fn find_author(&self, cx: &Context, post: PostId) -> Result<PostRef, FindAuthorError> {
        let author = cx.get::<PostAuthors>(&post).ok_or(FindAuthorError::Unknown)?;
        Ok(PostRef { author, post })
    }

    /// Reads from the first bucket the slot below which the previous release has indexed the posts of a shard.
    #[query(2)]
    fn read_indexed_slots(&self, cx: &Context, shard: u32) -> u32 {
        cx.get::<IndexedSlots>(&shard).unwrap_or(0)
    }
}
