//! Operation that reacts to a post.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{PostId, PostRef, UnknownPostError, Visibility, read_post};
use crate::reactions::api::{React, ReactError, Reaction, ReactorId};

/// Likes, shares or bookmarks a post that the user may read. Only public posts are shared. A repeat changes nothing.
#[data]
pub struct ReactToPost {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
    /// How.
    pub reaction: Reaction,
}

impl Operation for ReactToPost {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS, ReactError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let Self { user: author, post, reaction } = *self;
        let reactor = ReactorId(UserId(cx.account()?));
        let of = PostRef { author, post };
        let is_public = read_post(of, cx)?.visibility == Visibility::Public;
        if reaction == Reaction::Share && !is_public {
            return Err(ReactError::NotPublic.into());
        }
        Ok(cx.call(&reactor, &React { of, reaction })??)
    }
}
