//! Migration of older posts, page by page: their visibility, files and polls, and their entries in the index. No route leads here.

use base::suspension::is_suspended;
use entity::builtin::prelude::*;
use files::media::api::FileId;

use crate::polls::api::PollId;
use crate::posts::author::{Archive, Author, CommentArchive, TakenDown, note_author};
use crate::posts::types::{Post, PostId, files};
use crate::posts::visibility::begin_sweeps;

/// Most posts examined for one page.
const PAGE: usize = 100;

/// Some posts that have attachments, or are not public.
#[data]
pub struct AttachmentsPage {
    /// At most 100. There may be none although more follow.
    pub posts: Vec<PostAttachments>,
    /// The cursor of the next page.
    pub next: Option<PostId>,
}

#[data]
pub struct PostAttachments {
    pub post: PostId,
    /// Whether it is for everyone.
    pub is_public: bool,
    /// Its pictures and videos, at most 4.
    pub files: Vec<FileId>,
    /// Its polls, at most 4.
    pub polls: Vec<PollId>,
}

/// The end of a page that was added to the index.
#[data]
pub struct IndexedPage {
    /// The cursor of the next page.
    pub next: Option<PostId>,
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
        let Page { items: rows, next } = stored_page(after, cx);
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
        let Page { items: rows, next } = stored_page(after, cx);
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
fn stored_page(after: Option<PostId>, cx: &Context<'_, Author>) -> Page<(PostId, Post), PostId> {
    let from = after.map_or(PostId::MIN, PostId::next);
    let mut rows = cx.scan::<Archive>(&from, PAGE + 1);
    rows.extend(cx.scan::<CommentArchive>(&from, PAGE + 1));
    rows.extend(cx.scan::<TakenDown>(&from, PAGE + 1));
    rows.sort_unstable_by_key(|(post, _)| *post);
    Page::of_rows(rows, PAGE)
}
