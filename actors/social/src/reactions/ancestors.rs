//! List operation: the posts above a comment.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, hidden};
use crate::posts::api::{PostId, PostRef, UnknownPostError};
use crate::reactions::api::FindParent;
use crate::reactions::post_comments::{ThreadItem, read_thread, thread};

/// Most posts in one answer to [`Ancestors`]. Each takes a step of the request.
pub const ANCESTORS_MAX: usize = 40;

/// Asks which posts a comment answers: the one above it, the one above that, and so on. Those of users whom the caller
/// is not to see are gaps, like deleted ones.
#[data]
pub struct Ancestors {
    /// Whose comment it is.
    pub user: UserId,
    /// Which comment.
    pub post: PostId,
}

/// The posts above a comment.
#[data]
pub struct AncestorsPage {
    /// The first post of the thread first, the one that the comment answers last; at most 40.
    pub items: Vec<ThreadItem>,
    /// Whether there are more above the first one: ask for its ancestors.
    pub has_more: bool,
}

impl Operation for Ancestors {
    type Reply = AncestorsPage;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<AncestorsPage, Stop> {
        let Self { user, post } = *self;
        let mut above = match read_thread(PostRef { author: user, post }, cx)? {
            Some(view) => view.reply_to,
            // A deleted comment still knows its place.
            None => Some(parent(post, cx)?.ok_or(UnknownPostError::Unknown)?),
        };
        let mut posts: Vec<PostRef> = Vec::new();
        while let Some(next) = above.filter(|_| posts.len() < ANCESTORS_MAX) {
            posts.push(next);
            above = parent(next.post, cx)?;
        }
        posts.reverse();
        let hidden = hidden(&posts.iter().map(|it| it.author).collect(), cx)?;
        let mut items = thread(&posts, cx)?;
        for item in items.iter_mut().filter(|it| hidden.contains(&it.author)) {
            item.card = None;
        }
        Ok(AncestorsPage { items, has_more: above.is_some() })
    }
}

/// The post that another one answers. It never changes, so it may be known already.
fn parent(post: PostId, cx: &mut Operating<'_>) -> Result<Option<PostRef>, Stop> {
    let mut answers = cx.ask_many_recent([(post, FindParent {})])?;
    Ok(answers.pop().expect("one answer for each question")?.reply_to)
}
