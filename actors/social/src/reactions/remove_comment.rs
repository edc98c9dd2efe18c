//! Operation by which an author removes a comment below their post.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::posts::api::{PostId, PostRef};
use crate::reactions::ancestors::ancestors;
use crate::reactions::api::{ReadPlace, RemoveCommentError, RemoveFromThread};

/// Removes a comment from the thread below one of the caller's posts, up to 40 levels deep. It leaves a gap where others
/// answer it, and stays among the comments of its writer. A repeat changes nothing.
#[data]
pub struct RemoveComment {
    /// The caller.
    pub user: UserId,
    /// The caller's post.
    pub post: PostId,
    /// Which comment.
    pub comment: PostId,
}

impl Operation for RemoveComment {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        RemoveCommentError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let Self { user: author, post, comment } = *self;
        if author != UserId(cx.account()?) {
            return Err(RemoveCommentError::NotOwn.into());
        }
        let answered = cx.ask(&comment, &ReadPlace {})??.reply_to;
        let own = PostRef { author, post };
        if answered != Some(own) && !ancestors(answered, cx)?.0.contains(&own) {
            return Err(RemoveCommentError::Unknown.into());
        }

        Ok(cx.call(&comment, &RemoveFromThread {})??)
    }
}
