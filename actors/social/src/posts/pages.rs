//! Pages of an author's posts, as far as the caller may read them.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Never, Operating, Query, Stop};

use crate::posts::access::Reader;
use crate::posts::api::{Attachment, AuthorId, Authors, PostId, Posts, PostsPage};

/// Most pages read to fill one for a reader who may not see all. Behind them the answer has fewer posts than wanted.
pub(super) const PAGES_READ_MAX: usize = 10;

/// Request for a page of an author's posts.
pub(super) struct PostPageRequest {
    pub(super) author: UserId,
    pub(super) before: Option<PostId>,
    pub(super) limit: PageLimit,
}

impl PostPageRequest {
    /// Reads the page. What the caller may not read is left out, and made up for by older posts.
    pub(super) fn read<Q>(
        self,
        question: fn(Option<PostId>, PageLimit) -> Q,
        cx: &mut Operating<'_>,
    ) -> Result<PostsPage, Stop>
    where
        Q: Query<Kind = Authors, Reply = PostsPage, Error = Never>,
    {
        let Self { author, before, limit } = self;
        let mut reader = Reader::of(cx);
        reader.check_blocked(author, cx)?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let Some(left) = limit.left(page.posts.len()) else { break };
            let read = cx.ask(&AuthorId(author), &question(page.next, left))??;
            let count = read.posts.len();
            let readable = reader.readable(author, read.posts, cx)?;
            let is_complete = readable.len() == count;
            page.posts.extend(readable);
            page.next = read.next;
            if is_complete || page.next.is_none() {
                break;
            }
        }
        Ok(page)
    }

    /// Reads the posts with pictures or videos. They may be rare, so it scans full pages, and may return more than wanted.
    pub(super) fn read_media(self, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
        let Self { author, before, limit } = self;
        let mut reader = Reader::of(cx);
        reader.check_blocked(author, cx)?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let question = Posts { before: page.next, limit: PageLimit::MAX };
            let PostsPage { mut posts, next } = cx.ask(&AuthorId(author), &question)??;
            posts.retain(|it| it.attachments.iter().any(|it| matches!(it, Attachment::Files(_))));
            page.posts.extend(reader.readable(author, posts, cx)?);
            page.next = next;
            if page.posts.len() >= limit.items() || next.is_none() {
                break;
            }
        }
        Ok(page)
    }
}
