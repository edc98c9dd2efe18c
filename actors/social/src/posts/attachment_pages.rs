//! Author entity: the visibility, files and polls of posts, page by page, for the backfill after an upgrade. No route leads here.

use base::page::page;
use entity::{Answer, Context, Never, data};
use files::media::api::FileId;

use crate::polls::api::PollId;
use crate::posts::api::PostId;
use crate::posts::author::{Archive, Author, CommentArchive};
use crate::posts::file_uses::files;
use crate::posts::post::Post;
use crate::posts::take_down::TakenDown;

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
pub(super) fn stored_page(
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
