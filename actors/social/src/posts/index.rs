//! Index from the id of a post to its author, who stores the post. Authors keep it up to date with messages.

use base::accounts::api::UserId;
use base::outcome::await_delivery;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Operating, Stop, Table, data};

use crate::posts::api::{Buckets, FindAuthorError, PostId, PostRef, Reader};
use crate::posts::author::Author;
use crate::posts::migration::IndexedSlots;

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
    /// Which post.
    pub post: PostId,
    /// Its author; none if it was deleted.
    pub author: Option<UserId>,
}

/// Asks for the author of a post. It checks no access, and no route leads here.
#[data]
pub struct FindAuthor {
    /// Which post.
    pub post: PostId,
}

/// One bucket of the index.
#[data]
#[derive(Default)]
pub(super) struct Bucket {}

impl Entity for Bucket {
    type Kind = Buckets;
    type Tables = (Rows<PostAuthors>, Rows<IndexedSlots>);
}

/// The author of each post that is not deleted.
pub(super) enum PostAuthors {}

impl Table for PostAuthors {
    const NAME: &'static str = "authors";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = UserId;
}

impl Handle<NoteAuthor> for Bucket {
    fn handle(&mut self, note: NoteAuthor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        match note.author {
            Some(author) => cx.put::<PostAuthors>(&note.post, &author),
            None => cx.remove::<PostAuthors>(&note.post),
        }
        Ok(())
    }
}

impl Answer<FindAuthor> for Bucket {
    fn answer(&self, find: FindAuthor, cx: &Context<'_, Self>) -> Result<PostRef, FindAuthorError> {
        let author = cx.get::<PostAuthors>(&find.post).ok_or(FindAuthorError::Unknown)?;
        Ok(PostRef { author, post: find.post })
    }
}

/// Updates the index.
pub(super) fn note_author(post: PostId, author: Option<UserId>, cx: &mut Context<'_, Author>) {
    cx.send(&BucketId::of(post), &NoteAuthor { post, author });
}

/// Finds the author of a post. It is unknown only if no entry is on its way. Callers find their own posts however far the
/// index lags.
pub(super) fn locate(post: PostId, cx: &mut Operating<'_>) -> Result<PostRef, Stop> {
    let (bucket, find) = (BucketId::of(post), FindAuthor { post });
    if let Ok(found) = cx.ask(&bucket, &find)? {
        return Ok(found);
    }
    let reader = Reader::of(cx);
    if let Some(author) = reader.user()
        && !reader.is_gone(PostRef { author, post }, cx)?
    {
        return Ok(PostRef { author, post });
    }
    await_delivery(post.0, &bucket, cx)?;
    Ok(cx.ask(&bucket, &find)??)
}
