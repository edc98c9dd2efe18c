//! Operations that read one post of a user, and what it was before.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{
    AuthorId, History, PostHistory, PostId, PostRef, PostView, UnknownPostError, read_post,
};

/// Asks for one post.
#[data]
pub struct UserPost {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
}

/// Asks for the texts that a post had before its edits.
#[data]
pub struct UserPostHistory {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
}

impl Operation for UserPost {
    type Reply = PostView;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostView, Stop> {
        read_post(PostRef { author: self.user, post: self.post }, cx)
    }
}

impl Operation for UserPostHistory {
    type Reply = PostHistory;

    fn problems() -> Vec<ProblemClass> {
        UserPost::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostHistory, Stop> {
        let Self { user: author, post } = *self;
        read_post(PostRef { author, post }, cx)?;
        Ok(cx.ask(&AuthorId(author), &History { post })??)
    }
}
