//! Index from the id of a post to its author, who stores the post. Authors keep it up to date with messages.

use base::accounts::api::UserId;
use base::outcome::await_delivery;
use entity::builtin::prelude::*;

use crate::posts::access::Reader;
use crate::posts::author::Author;
use crate::posts::migration::IndexedSlots;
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

/// Adds a post to the index, or removes it. A repeat changes nothing.
#[data]
pub struct NoteAuthor {
    pub post: PostId,
    /// Its author; none if it was deleted.
    pub author: Option<UserId>,
}

/// One bucket of the index.
#[data(json)]
#[derive(Default)]
pub struct Bucket {}

tables! {
    /// The author of each post that is not deleted.
    1: pub(super) PostAuthors "authors": PostId => UserId;
}

#[actor("posts.index", key = BucketId, tables(PostAuthors, IndexedSlots), handlers(migration))]
impl Bucket {
    #[command(1, frees_space)]
    fn note_author(&mut self, note: NoteAuthor, cx: &mut Context) {
        match note.author {
            Some(author) => cx.put::<PostAuthors>(&note.post, &author),
            None => cx.remove::<PostAuthors>(&note.post),
        }
    }

    /// Asks for the author of a post. It checks no access, and no route leads here.
    #[query(1)]
    fn find_author(&self, cx: &Context, post: PostId) -> Result<PostRef, FindAuthorError> {
        let author = cx.get::<PostAuthors>(&post).ok_or(FindAuthorError::Unknown)?;
        Ok(PostRef { author, post })
    }
}

/// Updates the index.
pub(super) fn note_author(post: PostId, author: Option<UserId>, cx: &mut Context<'_, Author>) {
    cx.send(&BucketId::of(post), &NoteAuthor { post, author });
}

/// Finds the author of a post. It is unknown only if no entry is on its way. Callers find their own posts however far the
/// index lags.
pub(super) async fn locate(post: PostId, cx: &RequestContext) -> Result<PostRef, Problem> {
    let (bucket, find) = (BucketId::of(post), FindAuthor { post });
    if let Ok(found) = cx.try_ask(&bucket, &find).await? {
        return Ok(found);
    }
    let reader = Reader::of(cx).await;
    if let Some(author) = reader.user()
        && !reader.is_gone(PostRef { author, post }, cx).await?
    {
        return Ok(PostRef { author, post });
    }
    await_delivery(post.0, &bucket, cx).await?;
    cx.ask(&bucket, &find).await
}
