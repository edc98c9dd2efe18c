//! Migration of older posts, page by page: their visibility, files and polls, and their entries in the index. No route leads here.

use base::page::page;
use base::suspension::is_suspended;
use entity::builtin::prelude::*;
use files::media::api::FileId;

use crate::polls::api::PollId;
use crate::posts::author::{Archive, Author, CommentArchive, Post, files};
use crate::posts::index::{Bucket, note_author};
use crate::posts::types::PostId;
use crate::posts::visibility::{TakenDown, begin_sweeps};

/// Most posts examined for one page.
const PAGE: usize = 100;

/// Some posts that have attachments, or are not public.
#[data]
pub struct AttachmentsPage {
    /// At most 100. There may be none although more follow.
    pub posts: Vec<PostAttachments>,
    /// Where to go on, when there are more.
    pub next: Option<PostId>,
}

/// What one post has attached.
#[data]
pub struct PostAttachments {
    /// Which post.
    pub post: PostId,
    /// Whether it is for everyone.
    pub is_public: bool,
    /// Its pictures and videos.
    pub files: Vec<FileId>,
    /// Its polls.
    pub polls: Vec<PollId>,
}

/// The end of a page that was added to the index.
#[data]
pub struct IndexedPage {
    /// Where to go on, when there are more.
    pub next: Option<PostId>,
}

tables! {
    /// The answers to [`ReadIndexedSlots`]. Nothing writes them any more.
    2: pub(super) IndexedSlots "indexed_slots": u32 => u32;
}

#[handlers(migration)]
impl Bucket {
    /// Asks the first bucket below which slot the previous release has indexed the posts of a shard.
    #[query(2)]
    fn read_indexed_slots(
        &self,
        cx: &Context,
        /// Number of the shard.
        shard: u32,
    ) -> u32 {
        cx.get::<IndexedSlots>(&shard).unwrap_or(0)
    }
}

#[handlers(migration)]
impl Author {
    /// Adds a page of the author's posts to the index. A repeat changes nothing.
    #[command(14, json)]
    fn index_posts(
        &mut self,
        cx: &mut Context,
        /// The `next` of the page before.
        after: Option<PostId>,
    ) -> IndexedPage {
        // Earlier releases did not spread suspensions.
        if after.is_none() && is_suspended(cx) {
            begin_sweeps(cx);
        }
        let (rows, next) = stored_page(after, cx);
        for (post, _) in rows {
            note_author(post, Some(cx.key().0), cx);
        }
        IndexedPage { next }
    }

    /// Asks what the author's posts have attached, oldest first. Posts that are taken down count: they may be restored.
    #[query(50, json)]
    fn page_attachments(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        after: Option<PostId>,
    ) -> AttachmentsPage {
        let (rows, next) = stored_page(after, cx);
        let posts = rows.into_iter().map(|(post, row)| PostAttachments {
            post,
            is_public: row.is_public(),
            files: files(&row),
            polls: row.polls().collect(),
        });
        let posts =
            posts.filter(|it| !it.is_public || !it.files.is_empty() || !it.polls.is_empty());
        AttachmentsPage { posts: posts.collect(), next }
    }
}

/// A page of all posts, oldest first. It spans all tables, so that it misses no post that a moderator moves between them.
fn stored_page(
    after: Option<PostId>,
    view: &Context<'_, Author>,
) -> (Vec<(PostId, Post)>, Option<PostId>) {
    let from = after.map_or(PostId::MIN, PostId::next);
    let mut rows = view.scan::<Archive>(&from, PAGE + 1);
    rows.extend(view.scan::<CommentArchive>(&from, PAGE + 1));
    rows.extend(view.scan::<TakenDown>(&from, PAGE + 1));
    rows.sort_unstable_by_key(|(post, _)| *post);
    page(rows, PAGE)
}
