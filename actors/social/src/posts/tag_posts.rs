//! List operation: the posts with a hashtag.

use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Stop, data};

use crate::blocks::api::hidden;
use crate::posts::api::{PostCard, PostId, TagName, TaggedPosts, cards};
use crate::posts::pages::PAGES_READ_MAX;

/// Asks for the posts with a hashtag, newest first. Those of blocked and muted users are left out.
#[data]
pub struct TagPosts {
    /// The tag, without `#`.
    pub tag: TagName,
    /// The `next` of the page before; begins with the newest when not given.
    pub cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the posts with a hashtag.
#[data]
pub struct TagPostsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

impl Operation for TagPosts {
    type Reply = TagPostsPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TagPostsPage, Stop> {
        let Self { tag, cursor, limit } = self;
        let (mut posts, mut next) = (Vec::new(), *cursor);
        // A round replaces the posts of hidden users in the one before.
        for _ in 0..PAGES_READ_MAX {
            let Some(left) = limit.left(posts.len()) else { break };
            let page = cx.ask(tag, &TaggedPosts { before: next, limit: left })??;
            let hidden = hidden(&page.posts.iter().map(|it| it.author).collect(), cx)?;
            posts.extend(page.posts.into_iter().filter(|it| !hidden.contains(&it.author)));
            next = page.next;
            if next.is_none() {
                break;
            }
        }
        Ok(TagPostsPage { items: cards(&posts, cx)?, next })
    }
}
