//! Operations on reactions and comments: react, lists, counts, and the removal of a comment.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::{PageLimit, fill};
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockedError, check_blocked, hidden};
use crate::follows::api::{ListedUser, Person, with_profiles};
use crate::posts::api::{
    PostCard, PostId, PostReader, PostRef, UnknownPostError, Visibility, cards, look_up, read_post,
};
use crate::reactions::post::{
    CountReactions, FindParent, ListComments, ListReactors, ListRestricted, ReadPlace,
    RemoveFromThread,
};
use crate::reactions::reactor::{FindOwn, ListOwn, React};
use crate::reactions::thread::{ThreadItem, place, read_thread, show};
use crate::reactions::types::{
    CommentEntry, CommentOrder, FOUND_MAX, OwnReaction, PostCounts, ReactError, Reaction,
    ReactorId, ReactorsError, RemoveCommentError,
};

/// Likes, shares or bookmarks a post that the user may read. Only public posts are shared. A repeat changes nothing.
#[operation(errors(UnknownPostError, BlockedError, ReactError))]
async fn react_to_post(
    cx: &RequestContext,
    /// Whose post it is.
    user: UserId,
    /// Which post.
    post: PostId,
    /// How.
    reaction: Reaction,
) -> Result<(), Problem> {
    let reactor = ReactorId(UserId(cx.account()?));
    let of = PostRef { author: user, post };
    let is_public = read_post(of, cx).await?.visibility == Visibility::Public;
    if reaction == Reaction::Share && !is_public {
        return Err(ReactError::NotPublic.into());
    }
    cx.call(&reactor, &React { of, reaction }).await
}

/// Some of the users who have reacted.
#[json]
pub struct PostReactorsPage {
    /// The latest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<Person>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

/// Asks who likes a post or has shared it, the latest first. Users whom the caller is not to see are left out.
#[operation(errors(UnknownPostError, BlockedError, ReactorsError))]
async fn post_reactors(
    cx: &RequestContext,
    /// Whose post it is.
    user: UserId,
    /// Which post.
    post: PostId,
    /// In which way: `like` or `share`.
    reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    cursor: Option<Id>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PostReactorsPage, Problem> {
    if reaction == Reaction::Bookmark {
        return Err(ReactorsError::Private.into());
    }
    read_post(PostRef { author: user, post }, cx).await?;
    let (users, next) = fill(cursor, limit, async |before, limit| {
        let page = cx.ask(&post, &ListReactors { reaction, before, limit }).await?;
        let hidden = hidden(&page.items.iter().copied().collect(), cx).await?;
        let seen = page.items.into_iter().filter(|it| !hidden.contains(it));
        let listed: Vec<_> = seen.map(|user| ListedUser { user, since: None }).collect();
        Ok((with_profiles(&listed, cx).await?, page.next))
    })
    .await?;
    Ok(PostReactorsPage { items: users, next })
}

/// Some of the posts to which the user has reacted.
#[json]
pub struct OwnReactionsPage {
    /// The latest reaction first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

/// Asks for the posts that the user likes, has shared or bookmarked, the latest reaction first.
#[operation]
async fn own_reactions(
    cx: &RequestContext,
    /// In which way: `like`, `share` or `bookmark`.
    reaction: Reaction,
    /// The `next` of the page before; begins with the latest when not given.
    cursor: Option<Id>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<OwnReactionsPage, Problem> {
    let reactor = ReactorId(UserId(cx.account()?));
    let page = cx.ask(&reactor, &ListOwn { reaction, before: cursor, limit }).await?;
    Ok(OwnReactionsPage { items: cards(&page.posts, cx).await?, next: page.next })
}

/// Some of the comments on a post.
#[json]
pub struct PostCommentsPage {
    /// In the order wanted, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ThreadItem>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

/// Asks for the comments on a post. Those of users whom the caller is not to see are left out, as are those that only
/// others may read, and those with a block between their writer and the author of the post.
#[operation(errors(UnknownPostError, BlockedError))]
async fn post_comments(
    cx: &RequestContext,
    /// Whose post it is.
    user: UserId,
    /// Which post.
    post: PostId,
    /// Which come first: `oldest`, which is the default, or `newest`.
    #[serde(default)]
    order: CommentOrder,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<PostId>,
    /// Most comments wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PostCommentsPage, Problem> {
    let is_deleted =
        read_thread(PostRef { author: user, post }, &mut PostReader::of(cx), cx).await?.is_none();
    let (mut items, next) = fill(cursor, limit, async |cursor, limit| {
        let page = cx.ask(&post, &ListComments { order, cursor, limit }).await?;
        Ok((seen(&page.items, cx).await?, page.next))
    })
    .await?;
    if is_deleted && items.is_empty() {
        return Err(UnknownPostError::Unknown.into());
    }
    let cards = items.iter_mut().filter_map(|it| it.card.as_mut());
    count_restricted(cards.map(|it| (it.post, &mut it.engagement)).collect(), cx).await?;
    Ok(PostCommentsPage { items, next })
}

/// The comments that the caller is to see.
async fn seen(comments: &[CommentEntry], cx: &RequestContext) -> Result<Vec<ThreadItem>, Problem> {
    let hidden = hidden(&comments.iter().map(|it| it.comment.author).collect(), cx).await?;
    let entries = comments.iter().filter(|it| !hidden.contains(&it.comment.author));
    let entries: Vec<CommentEntry> = entries.copied().collect();
    let posts: Vec<PostRef> = entries.iter().map(|it| it.comment).collect();
    let items = show(&posts, cx).await?.into_iter().zip(entries);
    Ok(items
        .filter_map(|(item, entry)| item.filter(|it| it.card.is_some() || entry.is_deleted))
        .collect())
}

/// Most posts in one answer to [`Ancestors`]. Each takes a step of the request.
pub const ANCESTORS_MAX: usize = 40;

/// Most levels that [`check_root`] climbs. Publishing needs the other steps of the request.
const ROOT_LEVELS_MAX: usize = 16;

/// The posts above a comment.
#[json]
pub struct AncestorsPage {
    /// The first post of the thread first, the one that the comment answers last; at most 40.
    pub items: Vec<ThreadItem>,
    /// Whether there are more above the first one: ask for its ancestors.
    pub has_more: bool,
}

/// Asks which posts a comment answers: the one above it, the one above that, and so on. Those of users whom the caller
/// is not to see are gaps, like deleted ones. The list begins with a gap for the lowest one that only others may read.
#[operation(errors(UnknownPostError, BlockedError))]
async fn ancestors(
    cx: &RequestContext,
    /// Whose comment it is.
    user: UserId,
    /// Which comment.
    post: PostId,
) -> Result<AncestorsPage, Problem> {
    let above =
        match read_thread(PostRef { author: user, post }, &mut PostReader::of(cx), cx).await? {
            Some(view) => view.reply_to,
            // A deleted comment still knows its place.
            None => Some(place(post, cx).await?.reply_to.ok_or(UnknownPostError::Unknown)?),
        };
    let (posts, has_more) = posts_above(above, cx).await?;
    let hidden = hidden(&posts.iter().map(|it| it.author).collect(), cx).await?;

    let mut page = AncestorsPage { items: Vec::new(), has_more };
    for (PostRef { author, post }, item) in posts.iter().copied().zip(show(&posts, cx).await?) {
        let is_closed = item.is_none();
        let card = item.and_then(|it| it.card).filter(|_| !hidden.contains(&author));
        page.items.push(ThreadItem { post, author, card });
        // The post below names this one, but its own parent is visible only to its readers.
        if is_closed {
            page.has_more = false;
            break;
        }
    }
    page.items.reverse();
    Ok(page)
}

/// A post and those above it, from the bottom up and at most [`ANCESTORS_MAX`], and whether there are more.
async fn posts_above(
    mut above: Option<PostRef>,
    cx: &RequestContext,
) -> Result<(Vec<PostRef>, bool), Problem> {
    let mut posts = Vec::new();
    while let Some(next) = above.filter(|_| posts.len() < ANCESTORS_MAX) {
        posts.push(next);
        above = place(next.post, cx).await?.reply_to;
    }
    Ok((posts, above.is_some()))
}

/// Refuses to write in a thread across a block with the author of its first post. `above` is any post of the thread.
pub async fn check_root(mut above: PostRef, cx: &RequestContext) -> Result<(), Problem> {
    for _ in 0..ROOT_LEVELS_MAX {
        match cx.ask(&above.post, &FindParent {}).await?.reply_to {
            Some(parent) => above = parent,
            None => return check_blocked(above.author, cx).await,
        }
    }
    Ok(())
}

/// Removes a comment from the thread below one of the caller's posts, up to 40 levels deep. It leaves a gap where others
/// answer it, and stays among the comments of its writer. A repeat changes nothing.
#[operation(errors(RemoveCommentError))]
async fn remove_comment(
    cx: &RequestContext,
    /// The caller.
    user: UserId,
    /// The caller's post.
    post: PostId,
    /// Which comment.
    comment: PostId,
) -> Result<(), Problem> {
    if user != UserId(cx.account()?) {
        return Err(RemoveCommentError::NotOwn.into());
    }
    let answered = cx.ask(&comment, &ReadPlace {}).await?.reply_to;
    let own = PostRef { author: user, post };
    if answered != Some(own) && !posts_above(answered, cx).await?.0.contains(&own) {
        return Err(RemoveCommentError::Unknown.into());
    }

    cx.call(&comment, &RemoveFromThread {}).await
}

/// What is shown below a post.
#[data(json)]
#[derive(Copy, Default)]
pub struct Engagement {
    /// Users who like it.
    pub likes: u32,
    /// Users who have shared it.
    pub shares: u32,
    /// Public comments on it that are not deleted. For a single post and in a list of comments also others that the
    /// reader may read, up to 10.
    pub comments: u32,
    /// Whether the reader likes it.
    pub is_liked: bool,
    /// Whether the reader has shared it.
    pub is_shared: bool,
    /// Whether the reader has bookmarked it.
    pub is_bookmarked: bool,
}

/// Counts any number of posts: one query to each post, mostly answered from memory, and one to the reader's own
/// reactions. Counts may be a second old; the reader's own reactions never are.
pub async fn engagement(
    posts: &[PostId],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, Engagement>, Problem> {
    // Strong reads share one quorum round, unless a cached read comes between them.
    let reactions = own(posts, cx).await?;
    let counts = cx.ask_many_recent(posts.iter().map(|post| (*post, CountReactions {}))).await?;
    let counted = posts.iter().zip(counts).map(|(post, counts)| {
        let PostCounts { likes, shares, comments } = counts?;
        Ok((*post, Engagement { likes, shares, comments, ..Engagement::default() }))
    });
    let mut found: BTreeMap<_, _> = counted.collect::<Result<_, Problem>>()?;
    for OwnReaction { post, reaction } in reactions {
        let of_post = found.entry(post).or_default();
        match reaction {
            Reaction::Like => of_post.is_liked = true,
            Reaction::Share => of_post.is_shared = true,
            Reaction::Bookmark => of_post.is_bookmarked = true,
        }
    }
    Ok(found)
}

/// Asks how many users have reacted to a post, and how the reader has.
#[operation(errors(UnknownPostError, BlockedError))]
async fn post_engagement(
    cx: &RequestContext,
    /// Whose post it is.
    user: UserId,
    /// Which post.
    post: PostId,
) -> Result<Engagement, Problem> {
    read_post(PostRef { author: user, post }, cx).await?;
    engagement_of(post, cx).await
}

/// Counts one post, with the comments that are not public and for the caller.
pub(crate) async fn engagement_of(
    post: PostId,
    cx: &RequestContext,
) -> Result<Engagement, Problem> {
    let mut found = engagement(&[post], cx).await?.remove(&post).unwrap_or_default();
    count_restricted(vec![(post, &mut found)], cx).await?;
    Ok(found)
}

/// Adds to the counts of posts the comments that are not public and for the caller, so that clients find them.
async fn count_restricted(
    posts: Vec<(PostId, &mut Engagement)>,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let lists =
        cx.ask_reachable(posts.iter().map(|it| (it.0, ListRestricted {}))).await?.into_iter();
    let lists: Vec<_> = lists.map(|it| it.map_or_else(Vec::new, |Ok(it)| it.comments)).collect();
    let readable = look_up(&lists.concat(), cx).await?;
    for ((_, engagement), comments) in posts.into_iter().zip(lists) {
        let counted = comments.iter().map(|it| u32::from(readable.contains_key(&it.post)));
        engagement.comments += counted.sum::<u32>();
    }
    Ok(())
}

/// The reader's own reactions. A reader without an account has none.
async fn own(posts: &[PostId], cx: &RequestContext) -> Result<Vec<OwnReaction>, Problem> {
    let Caller::Account(reader) = *cx.caller() else { return Ok(Vec::new()) };
    let reader = ReactorId(UserId(reader));
    let pages = posts.chunks(FOUND_MAX).map(|it| (reader, FindOwn { posts: it.to_vec() }));
    let mut own = Vec::new();
    for found in cx.ask_many(pages).await? {
        own.extend(found?.reactions);
    }
    Ok(own)
}
