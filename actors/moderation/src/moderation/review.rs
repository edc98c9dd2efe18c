//! Operations that show moderators the profile and the public posts of an account, also while it is suspended.

use base::accounts::api::{InspectAccount, ProfileError, ReadStanding, UserId};
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};
use social::posts::api::{AuthorId, InspectPosts, PostId, Visibility};

use crate::moderation::access::{authorize, problems};
use crate::moderation::inspect::{AccountSummary, SubjectContent, of_account, of_post, summary};

/// Shows the profile of an account, whatever its standing is. For moderators.
#[data]
pub struct ReviewAccount {
    /// The account.
    pub user: UserId,
}

/// An account with its profile.
#[data]
pub struct ReviewedAccount {
    /// The account.
    pub account: AccountSummary,
    /// The texts and pictures of its profile.
    pub content: SubjectContent,
}

/// Lists the public posts and comments of an account, newest first, whatever its standing is. For moderators.
#[data]
pub struct ReviewPosts {
    /// The account.
    pub user: UserId,
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100. A page has at most 15.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some posts of an account.
#[data]
pub struct ReviewedPostPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ReviewedPost>,
    /// The cursor of the next page, if there is one.
    pub next: Option<PostId>,
}

/// A post or comment as moderators see it.
#[data]
pub struct ReviewedPost {
    /// The post.
    pub post: PostId,
    /// When it was published.
    pub created_at: Time,
    /// Its texts and files.
    pub content: SubjectContent,
}

impl Operation for ReviewAccount {
    type Reply = ReviewedAccount;

    fn problems() -> Vec<ProblemClass> {
        problems(ProfileError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ReviewedAccount, Stop> {
        authorize(cx)?;
        let found = cx.ask(&self.user, &InspectAccount {})??;
        Ok(ReviewedAccount { account: summary(found.clone()), content: of_account(found) })
    }
}

impl Operation for ReviewPosts {
    type Reply = ReviewedPostPage;

    fn problems() -> Vec<ProblemClass> {
        problems(ProfileError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ReviewedPostPage, Stop> {
        authorize(cx)?;
        let Self { user, cursor, limit } = *self;
        cx.ask(&user, &ReadStanding {})??;
        let page = cx.ask(&AuthorId(user), &InspectPosts { before: cursor, limit })??;
        let mut items = Vec::new();
        for view in page.posts {
            if view.visibility == Visibility::Public && view.share_of.is_none() {
                let (post, created_at) = (view.post, view.created_at);
                items.push(ReviewedPost { post, created_at, content: of_post(user, view, cx)? });
            }
        }
        Ok(ReviewedPostPage { items, next: page.next })
    }
}
