//! List operation: the posts of a user.

use base::accounts::api::{Profile, ProfileError, UserId};
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{PostId, Posts, PostsPage};
use crate::posts::pages::Wanted;

/// Asks for a user's posts, newest first.
#[data]
pub struct UserPosts {
    /// Whose posts.
    pub user: UserId,
    /// Begins with the first post older than this one, with the newest when not given.
    pub before: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for UserPosts {
    type Reply = PostsPage;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
        let Self { user: author, before, limit } = *self;
        cx.ask(&author, &Profile {})??;
        Wanted { author, before, limit }.read(|before, limit| Posts { before, limit }, cx)
    }
}
