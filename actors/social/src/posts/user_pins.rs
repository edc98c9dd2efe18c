//! List operation: the pinned posts of a user.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::access::Reader;
use crate::posts::api::{AuthorId, Pinned, PostsPage};

/// Asks for a user's pinned posts, newest first.
#[data]
pub struct UserPins {
    /// Whose.
    pub user: UserId,
}

impl Operation for UserPins {
    type Reply = PostsPage;

    fn problems() -> Vec<ProblemClass> {
        BlockedError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
        let mut reader = Reader::of(cx);
        reader.check_blocked(self.user, cx)?;
        let PostsPage { posts, next } = cx.ask(&AuthorId(self.user), &Pinned {})??;
        Ok(PostsPage { posts: reader.readable(self.user, posts, cx)?, next })
    }
}
