//! List operation: the posts above a comment.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, check_blocked, hidden};
use crate::posts::api::{PostId, PostRef, Reader, UnknownPostError};
use crate::reactions::api::{FindParent, ThreadItem};
use crate::reactions::thread::{place, read_thread, show};

/// Most posts in one answer to [`Ancestors`]. Each takes a step of the request.
pub const ANCESTORS_MAX: usize = 40;

/// Most levels that [`check_root`] climbs. Publishing needs the other steps of the request.
const ROOT_LEVELS_MAX: usize = 16;

/// Asks which posts a comment answers: the one above it, the one above that, and so on. Those of users whom the caller
/// is not to see are gaps, like deleted ones. The list begins with a gap for the lowest one that only others may read.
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
        let above = match read_thread(PostRef { author: user, post }, &mut Reader::of(cx), cx)? {
            Some(view) => view.reply_to,
            // A deleted comment still knows its place.
            None => Some(place(post, cx)?.reply_to.ok_or(UnknownPostError::Unknown)?),
        };
        let (posts, has_more) = ancestors(above, cx)?;
        let hidden = hidden(&posts.iter().map(|it| it.author).collect(), cx)?;

        let mut page = AncestorsPage { items: Vec::new(), has_more };
        for (PostRef { author, post }, item) in posts.iter().copied().zip(show(&posts, cx)?) {
            let is_closed = item.is_none();
            let card = item.and_then(|it| it.card).filter(|_| !hidden.contains(&author));
            page.items.push(ThreadItem { post, author, card });
            // The post below names this one. What it answers is for its readers to know.
            if is_closed {
                page.has_more = false;
                break;
            }
        }
        page.items.reverse();
        Ok(page)
    }
}

/// A post and those above it, from the bottom up and at most [`ANCESTORS_MAX`], and whether there are more.
pub(super) fn ancestors(
    mut above: Option<PostRef>,
    cx: &mut Operating<'_>,
) -> Result<(Vec<PostRef>, bool), Stop> {
    let mut posts = Vec::new();
    while let Some(next) = above.filter(|_| posts.len() < ANCESTORS_MAX) {
        posts.push(next);
        above = place(next.post, cx)?.reply_to;
    }
    Ok((posts, above.is_some()))
}

/// Refuses to write in a thread across a block with the author of its first post. `above` is any post of the thread.
///
/// # Errors
///
/// [`Stop::Suspended`], then perhaps [`BlockedError`].
pub fn check_root(mut above: PostRef, cx: &mut Operating<'_>) -> Result<(), Stop> {
    for _ in 0..ROOT_LEVELS_MAX {
        match cx.ask(&above.post, &FindParent {})??.reply_to {
            Some(parent) => above = parent,
            None => return check_blocked(above.author, cx),
        }
    }
    Ok(())
}
