//! List operation: the comments on a post.

use base::accounts::api::UserId;
use base::page::{PageLimit, fill};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, hidden};
use crate::posts::api::{PostId, PostRef, Reader, UnknownPostError};
use crate::reactions::api::{CommentEntry, CommentOrder, ListComments, ThreadItem};
use crate::reactions::engagement::count_restricted;
use crate::reactions::thread::{read_thread, show};

/// Asks for the comments on a post. Those of users whom the caller is not to see are left out, as are those that only
/// others may read, and those with a block between their writer and the author of the post.
#[data]
pub struct PostComments {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
    /// Which come first: `oldest`, which is the default, or `newest`.
    #[serde(default)]
    pub order: CommentOrder,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<PostId>,
    /// Most comments wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the comments on a post.
#[data]
pub struct PostCommentsPage {
    /// In the order wanted, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ThreadItem>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

impl Operation for PostComments {
    type Reply = PostCommentsPage;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCommentsPage, Stop> {
        let Self { user, post, order, cursor, limit } = *self;
        let is_deleted =
            read_thread(PostRef { author: user, post }, &mut Reader::of(cx), cx)?.is_none();
        let (mut items, next) = fill(cursor, limit, |cursor, limit| {
            let page = cx.ask(&post, &ListComments { order, cursor, limit })??;
            Ok((seen(&page.comments, cx)?, page.next))
        })?;
        if is_deleted && items.is_empty() {
            return Err(UnknownPostError::Unknown.into());
        }
        let cards = items.iter_mut().filter_map(|it| it.card.as_mut());
        count_restricted(cards.map(|it| (it.post, &mut it.engagement)).collect(), cx)?;
        Ok(PostCommentsPage { items, next })
    }
}

/// The comments that the caller is to see.
fn seen(comments: &[CommentEntry], cx: &mut Operating<'_>) -> Result<Vec<ThreadItem>, Stop> {
    let hidden = hidden(&comments.iter().map(|it| it.comment.author).collect(), cx)?;
    let entries = comments.iter().filter(|it| !hidden.contains(&it.comment.author));
    let entries: Vec<CommentEntry> = entries.copied().collect();
    let posts: Vec<PostRef> = entries.iter().map(|it| it.comment).collect();
    let items = show(&posts, cx)?.into_iter().zip(entries);
    Ok(items
        .filter_map(|(item, entry)| item.filter(|it| it.card.is_some() || entry.is_deleted))
        .collect())
}
