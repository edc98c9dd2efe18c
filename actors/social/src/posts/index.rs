//! Index from the id of a post to its author, who stores the post. Authors keep it up to date with messages.

use std::time::Duration;

use base::accounts::api::UserId;
use base::suspension::is_suspended;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Operating, Stop, Table, data};

use crate::posts::api::{Buckets, FindAuthorError, PostId, PostRef, Reader};
use crate::posts::attachment_pages::stored_page;
use crate::posts::author::Author;
use crate::posts::suspension::begin_sweeps;

/// Number of buckets, which never changes. It is a prime, so that coarse clocks use all of them.
const BUCKET_COUNT: u64 = 1_021;

/// Pauses before a missing post is looked up again, in milliseconds: its entry may still be under way.
const RETRY_PAUSES_MS: [u64; 3] = [10, 40, 160];

/// Names a bucket of the index.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct BucketId(pub u64);

entity::key! { BucketId(u64) }

impl BucketId {
    /// The bucket that also stores the progress of the backfill.
    pub const FIRST: Self = Self(0);

    fn of(post: PostId) -> Self {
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

/// Adds a page of the author's posts to the index, for the backfill. A repeat changes nothing.
#[data]
pub struct IndexPosts {
    /// The `next` of the page before.
    pub after: Option<PostId>,
}

/// The end of a page that was added to the index.
#[data]
pub struct IndexedPage {
    /// Where to go on, when there are more.
    pub next: Option<PostId>,
}

/// Stores the progress of the backfill.
#[data]
pub struct NoteIndexedSlots {
    /// Of which shard.
    pub shard: u32,
    /// The posts of all slots below this one are in the index.
    pub below: u32,
}

/// Asks for the slot at which the backfill goes on.
#[data]
pub struct ReadIndexedSlots {
    /// Of which shard.
    pub shard: u32,
}

/// Notes that the backfill has announced the locked accounts of a shard.
#[data]
pub struct NoteLocksAnnounced {
    /// Of which shard.
    pub shard: u32,
}

/// Asks whether the backfill has announced the locked accounts of a shard.
#[data]
pub struct AreLocksAnnounced {
    /// Of which shard.
    pub shard: u32,
}

/// One bucket of the index.
#[data]
#[derive(Default)]
pub(super) struct Bucket {}

impl Entity for Bucket {
    type Kind = Buckets;
    type Tables = (Rows<PostAuthors>, Rows<IndexedSlots>, Rows<AnnouncedLocks>);
}

/// The author of each post that is not deleted.
pub(super) enum PostAuthors {}

impl Table for PostAuthors {
    const NAME: &'static str = "authors";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = UserId;
}

/// The progress of the backfill, by shard.
pub(super) enum IndexedSlots {}

impl Table for IndexedSlots {
    const NAME: &'static str = "indexed_slots";
    const TAG: u8 = 2;
    type Key = u32;
    type Row = u32;
}

/// The shards whose locked accounts the backfill has announced.
pub(super) enum AnnouncedLocks {}

impl Table for AnnouncedLocks {
    const NAME: &'static str = "announced_locks";
    const TAG: u8 = 3;
    type Key = u32;
    type Row = ();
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

impl Handle<NoteIndexedSlots> for Bucket {
    fn handle(&mut self, note: NoteIndexedSlots, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<IndexedSlots>(&note.shard, &note.below);
        Ok(())
    }
}

impl Answer<ReadIndexedSlots> for Bucket {
    fn answer(&self, read: ReadIndexedSlots, cx: &Context<'_, Self>) -> Result<u32, Never> {
        Ok(cx.get::<IndexedSlots>(&read.shard).unwrap_or(0))
    }
}

impl Handle<NoteLocksAnnounced> for Bucket {
    fn handle(
        &mut self,
        note: NoteLocksAnnounced,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), Never> {
        cx.put::<AnnouncedLocks>(&note.shard, &());
        Ok(())
    }
}

impl Answer<AreLocksAnnounced> for Bucket {
    fn answer(&self, asked: AreLocksAnnounced, cx: &Context<'_, Self>) -> Result<bool, Never> {
        Ok(cx.get::<AnnouncedLocks>(&asked.shard).is_some())
    }
}

impl Handle<IndexPosts> for Author {
    fn handle(
        &mut self,
        index: IndexPosts,
        cx: &mut Context<'_, Self>,
    ) -> Result<IndexedPage, Never> {
        // Earlier releases did not spread suspensions.
        if index.after.is_none() && is_suspended(cx) {
            begin_sweeps(cx);
        }
        let (rows, next) = stored_page(index.after, cx);
        for (post, _) in rows {
            note_author(post, Some(cx.key().0), cx);
        }
        Ok(IndexedPage { next })
    }
}

/// Updates the index.
pub(super) fn note_author(post: PostId, author: Option<UserId>, cx: &mut Context<'_, Author>) {
    cx.send(&BucketId::of(post), &NoteAuthor { post, author });
}

/// Finds the author of a post. Callers find their own posts however far the index lags.
pub(super) fn locate(post: PostId, cx: &mut Operating<'_>) -> Result<PostRef, Stop> {
    let (bucket, find) = (BucketId::of(post), FindAuthor { post });
    let mut found = cx.ask(&bucket, &find)?;
    let reader = Reader::of(cx);
    if let Some(author) = reader.user().filter(|_| found.is_err())
        && !reader.is_gone(PostRef { author, post }, cx)?
    {
        return Ok(PostRef { author, post });
    }
    for pause in RETRY_PAUSES_MS {
        if found.is_err() {
            cx.pause(Duration::from_millis(pause))?;
            found = cx.ask(&bucket, &find)?;
        }
    }
    Ok(found?)
}
