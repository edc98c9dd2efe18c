//! List operation: what a user has published that comes into no feed.

use base::accounts::api::{Profile, ProfileError, UserId};
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{Comments, PostId, PostsPage};
use crate::posts::pages::Wanted;

/// Asks for a user's comments on posts of others, newest first. Posts for mentioned accounts are among them, for those
/// who may read them.
#[data]
pub struct UserComments {
    /// Whose comments.
    pub user: UserId,
    /// The `next` of the page before; begins with the newest when not given.
    pub cursor: Option<PostId>,
    /// Most comments wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for UserComments {
    type Reply = PostsPage;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
        let Self { user: author, cursor: before, limit } = *self;
        cx.ask(&author, &Profile {})??;
        Wanted { author, before, limit }.read(|before, limit| Comments { before, limit }, cx)
    }
}
