//! Migration of older posts, page by page: their visibility, files and polls, and their entries in the index. No route leads here.

use base::page::page;
use base::suspension::is_suspended;
use entity::{Answer, Context, Handle, Never, Table, data};
use files::media::api::FileId;

use crate::polls::api::PollId;
use crate::posts::api::PostId;
use crate::posts::author::{Archive, Author, CommentArchive, Post, files};
use crate::posts::index::{Bucket, note_author};
use crate::posts::visibility::{TakenDown, begin_sweeps};

/// Most posts examined for one page.
const PAGE: usize = 100;

/// Asks what the author's posts have attached, oldest first. Posts that are taken down count: they may be restored.
#[data]
pub struct PageAttachments {
    /// The `next` of the page before.
    pub after: Option<PostId>,
}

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

/// Adds a page of the author's posts to the index. A repeat changes nothing.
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

/// Asks the first bucket below which slot the previous release has indexed the posts of a shard.
#[data]
pub struct ReadIndexedSlots {
    /// Number of the shard.
    pub shard: u32,
}

/// The answers to [`ReadIndexedSlots`]. Nothing writes them any more.
pub(super) enum IndexedSlots {}

impl Table for IndexedSlots {
    const NAME: &'static str = "indexed_slots";
    const TAG: u8 = 2;
    type Key = u32;
    type Row = u32;
}

impl Answer<ReadIndexedSlots> for Bucket {
    fn answer(&self, read: ReadIndexedSlots, cx: &Context<'_, Self>) -> Result<u32, Never> {
        Ok(cx.get::<IndexedSlots>(&read.shard).unwrap_or(0))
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

impl Answer<PageAttachments> for Author {
    fn answer(
        &self,
        asked: PageAttachments,
        view: &Context<'_, Self>,
    ) -> Result<AttachmentsPage, Never> {
        let (rows, next) = stored_page(asked.after, view);
        let posts = rows.into_iter().map(|(post, row)| PostAttachments {
            post,
            is_public: row.is_public(),
            files: files(&row),
            polls: row.polls().collect(),
        });
        let posts =
            posts.filter(|it| !it.is_public || !it.files.is_empty() || !it.polls.is_empty());
        Ok(AttachmentsPage { posts: posts.collect(), next })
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
