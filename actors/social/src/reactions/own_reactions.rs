//! List operation: the posts to which the user has reacted.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Id, Operating, Operation, ProblemClass, Stop, data};

use crate::posts::api::{PostCard, cards};
use crate::reactions::api::{ListOwn, Reaction, ReactorId};

/// Asks for the posts that the user likes, has shared or bookmarked, the latest reaction first.
#[data]
pub struct OwnReactions {
    /// In which way: `like`, `share` or `bookmark`.
    pub reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    pub cursor: Option<Id>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the posts to which the user has reacted.
#[data]
pub struct OwnReactionsPage {
    /// The latest reaction first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

impl Operation for OwnReactions {
    type Reply = OwnReactionsPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<OwnReactionsPage, Stop> {
        let Self { reaction, cursor, limit } = *self;
        let reactor = ReactorId(UserId(cx.account()?));
        let page = cx.ask(&reactor, &ListOwn { reaction, before: cursor, limit })??;
        Ok(OwnReactionsPage { items: cards(&page.posts, cx)?, next: page.next })
    }
}
