//! List operation: the users who have reacted to a post.

use base::accounts::api::UserId;
use base::page::{PageLimit, fill};
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, hidden};
use crate::follows::api::{ListedUser, Person, with_profiles};
use crate::posts::api::{PostId, PostRef, UnknownPostError, read_post};
use crate::reactions::api::{ListReactors, Reaction, ReactorsError};

/// Asks who likes a post or has shared it, the latest first. Users whom the caller is not to see are left out.
#[data]
pub struct PostReactors {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
    /// In which way: `like` or `share`.
    pub reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    pub cursor: Option<Id>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the users who have reacted.
#[data]
pub struct PostReactorsPage {
    /// The latest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<Person>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

impl Operation for PostReactors {
    type Reply = PostReactorsPage;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS, ReactorsError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostReactorsPage, Stop> {
        let Self { user, post, reaction, cursor, limit } = *self;
        if reaction == Reaction::Bookmark {
            return Err(ReactorsError::Private.into());
        }
        read_post(PostRef { author: user, post }, cx)?;
        let (users, next) = fill(cursor, limit, |before, limit| {
            let page = cx.ask(&post, &ListReactors { reaction, before, limit })??;
            let hidden = hidden(&page.users.iter().copied().collect(), cx)?;
            let seen = page.users.into_iter().filter(|it| !hidden.contains(it));
            let listed: Vec<_> = seen.map(|user| ListedUser { user, since: None }).collect();
            Ok((with_profiles(&listed, cx)?, page.next))
        })?;
        Ok(PostReactorsPage { items: users, next })
    }
}
