//! List operation: the comments on a post.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::{PageLimit, fill};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, hidden};
use crate::posts::api::{
    AuthorId, PostCard, PostId, PostRef, PostView, ReadPost, UnknownPostError, cards, read_post,
};
use crate::reactions::api::{CommentEntry, CommentOrder, ListComments};

/// Asks for the comments on a post. Those of users whom the caller is not to see are left out, as are those that only
/// others may read.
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

/// A post of a thread.
#[data]
pub struct ThreadItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// All of it; nothing if it is deleted, which leaves a gap where posts answer it.
    pub card: Option<PostCard>,
}

impl Operation for PostComments {
    type Reply = PostCommentsPage;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCommentsPage, Stop> {
        let Self { user, post, order, cursor, limit } = *self;
        let is_deleted = read_thread(PostRef { author: user, post }, cx)?.is_none();
        let (items, next) = fill(cursor, limit, |cursor, limit| {
            let page = cx.ask(&post, &ListComments { order, cursor, limit })??;
            Ok((seen(&page.comments, cx)?, page.next))
        })?;
        if is_deleted && items.is_empty() {
            return Err(UnknownPostError::Unknown.into());
        }
        Ok(PostCommentsPage { items, next })
    }
}

/// Reads a post whose thread is wanted. None if it is deleted: it may still have comments, and a place below another.
pub(super) fn read_thread(of: PostRef, cx: &mut Operating<'_>) -> Result<Option<PostView>, Stop> {
    match read_post(of, cx) {
        Err(Stop::Refused(problem)) => {
            let is_there = cx.ask(&AuthorId(of.author), &ReadPost { post: of.post })?.is_ok();
            // What only others may read has no thread for the caller either.
            if is_there { Err(Stop::Refused(problem)) } else { Ok(None) }
        }
        read => read.map(Some),
    }
}

/// The comments that the caller is to see.
fn seen(comments: &[CommentEntry], cx: &mut Operating<'_>) -> Result<Vec<ThreadItem>, Stop> {
    let hidden = hidden(&comments.iter().map(|it| it.comment.author).collect(), cx)?;
    let entries = comments.iter().filter(|it| !hidden.contains(&it.comment.author));
    let entries: Vec<CommentEntry> = entries.copied().collect();
    let posts: Vec<PostRef> = entries.iter().map(|it| it.comment).collect();
    let items = thread(&posts, cx)?.into_iter().zip(entries);
    let is_seen =
        |(item, entry): &(ThreadItem, CommentEntry)| item.card.is_some() || entry.is_deleted;
    Ok(items.filter(is_seen).map(|(item, _)| item).collect())
}

/// Shows posts of a thread, each in its place.
pub(super) fn thread(posts: &[PostRef], cx: &mut Operating<'_>) -> Result<Vec<ThreadItem>, Stop> {
    let cards = cards(posts, cx)?;
    let mut cards: BTreeMap<_, _> = cards.into_iter().map(|it| (it.post, it)).collect();
    let item = |PostRef { author, post }: &PostRef| ThreadItem {
        post: *post,
        author: *author,
        card: cards.remove(post),
    };
    Ok(posts.iter().map(item).collect())
}
