//! Reading threads: access to them, which follows the access to the post, and the live channel of a post.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use entity::{Kind, Query};

use crate::posts::api::{
    PostCard, PostId, PostReader, PostRef, PostView, UnknownPostError, blocked_answers, cards,
    differing_readers,
};
use crate::reactions::post::{
    Authorship, Changes, CountReactions, FindAuthor, ReactedPost, ReadPlace, ThreadChange,
    ThreadPlace,
};
use crate::reactions::reactor::FindReacted;
use crate::reactions::types::{PostCounts, ReactorId};

/// A post of a thread.
#[json]
pub struct ThreadItem {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// All of it; nothing if it is deleted or removed, which leaves a gap where posts answer it.
    pub card: Option<PostCard>,
}

/// Reads a post whose thread is wanted: a thread is for those who may read its post. None if it was public and is gone:
/// it may still have comments, and a place below another.
pub(super) async fn read_thread(
    of: PostRef,
    reader: &mut PostReader,
    cx: &RequestContext,
) -> Result<Option<PostView>, Problem> {
    if let Ok(view) = reader.read(of, cx).await {
        return Ok(Some(view));
    }
    if probe::mutant!(ThreadUnchecked) {
        return Ok(None);
    }
    reader.check_blocked(of.author, cx).await?;
    let is_open = reader.is_gone(of, cx).await?
        && author(of.post, cx).await? == Some(of.author)
        && (reader.user() == Some(of.author) || !place(of.post, cx).await?.is_restricted);
    if is_open { Ok(None) } else { Err(UnknownPostError::Unknown.into()) }
}

/// The author of a post. None for a public one without comments and reactions.
async fn author(post: PostId, cx: &RequestContext) -> Result<Option<UserId>, Problem> {
    let of = match cached(post, FindAuthor {}, cx).await? {
        Authorship::Author(author) => return Ok(Some(author)),
        Authorship::Comment(comment) => place(comment, cx).await?.reply_to,
        Authorship::Reactor(user) => cached(ReactorId(user), FindReacted { post }, cx).await?.of,
        Authorship::Unknown => None,
    };
    Ok(of.map(|it| it.author))
}

/// The place of a post, as it was a second ago at most.
pub(super) async fn place(post: PostId, cx: &RequestContext) -> Result<ThreadPlace, Problem> {
    cached(post, ReadPlace {}, cx).await
}

/// As [`place`], for many posts in one step.
async fn places(posts: &[PostRef], cx: &RequestContext) -> Result<Vec<ThreadPlace>, Problem> {
    let asked = posts.iter().map(|it| (it.post, ReadPlace {}));
    Ok(cx.ask_many_recent(asked).await?.into_iter().flatten().collect())
}

async fn cached<Q: Query<Error = Never>>(
    of: <Q::Kind as Kind>::Key,
    query: Q,
    cx: &RequestContext,
) -> Result<Q::Reply, Problem> {
    Ok(cx.ask_many_recent([(of, query)]).await?.pop().expect("one answer for each question")?)
}

/// Shows posts of a thread to the caller, each in its place. None where the caller is not to learn that there is one.
pub(super) async fn show(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<Vec<Option<ThreadItem>>, Problem> {
    let mut cards: BTreeMap<_, _> =
        cards(posts, cx).await?.into_iter().map(|it| (it.post, it)).collect();
    let (blocked, places) = (blocked_answers(&cards, cx).await?, places(posts, cx).await?);
    let item = |(&PostRef { author, post }, place): (&PostRef, ThreadPlace)| {
        let card = cards.remove(&post);
        let is_shown = card.is_some() || !place.is_restricted;
        let card = card.filter(|_| !place.is_hidden && !blocked.contains(&post));
        is_shown.then_some(ThreadItem { post, author, card })
    };
    Ok(posts.iter().zip(places).map(item).collect())
}

/// The channel `post:POST`.
#[derive(Debug)]
pub enum PostChannel {}

/// What has happened to a post, as clients see it.
#[json]
pub enum ThreadEvent {
    /// The counts: users have reacted or commented, or taken it back. They may be the same as before.
    Counted(PostCounts),
    /// A comment has come.
    Commented(Box<PostCard>),
    /// A comment is deleted or removed, perhaps before it came, or a block hides it.
    CommentDeleted {
        /// Which comment.
        post: PostId,
    },
    /// The post is deleted.
    Deleted,
}

impl Channel for PostChannel {
    const NAME: &'static str = "post";
    const KEY: &'static str = "post";
    const ABOUT: &'static str = "A post that is being looked at: its comments as they come, its counts at most once \
                                 a second, and its deletion.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::PerReader;
    type Kind = ReactedPost;
    type Stream = Changes;
    type Shown = ThreadEvent;

    async fn show(
        items: &[ThreadChange],
        cx: &RequestContext,
    ) -> Result<Vec<ThreadEvent>, Problem> {
        let named = comments(items);
        let shown = show(&named, cx).await?;
        let closed = named.iter().zip(&shown).filter(|(_, it)| it.is_none()).map(|(it, _)| *it);
        let masked = mask(&closed.collect::<Vec<_>>(), cx).await?;
        let comments = shown.into_iter().filter_map(|it| it?.card);
        let comments: BTreeMap<_, _> = comments.map(|it| (it.post, it)).collect();
        let shown = items.iter().map(|it| match *it {
            ThreadChange::Counted(counts) => ThreadEvent::Counted(counts),
            ThreadChange::Commented(of) | ThreadChange::CommentDeleted(of)
                if masked.contains_key(&of.post) =>
            {
                ThreadEvent::Counted(masked[&of.post])
            }
            ThreadChange::Commented(PostRef { post, .. }) => match comments.get(&post) {
                Some(comment) => ThreadEvent::Commented(Box::new(comment.clone())),
                None => ThreadEvent::CommentDeleted { post },
            },
            ThreadChange::CommentDeleted(PostRef { post, .. }) => {
                ThreadEvent::CommentDeleted { post }
            }
            ThreadChange::Deleted => ThreadEvent::Deleted,
        });
        Ok(shown.collect())
    }

    async fn authorizes(post: &PostId, cx: &RequestContext) -> Result<bool, Problem> {
        let author = author(*post, cx).await?;
        if let Some(author) = author.filter(|_| !probe::mutant!(SubscriberUnchecked)) {
            read_thread(PostRef { author, post: *post }, &mut PostReader::cached(cx), cx).await?;
        }
        Ok(true)
    }

    async fn differing(
        items: &[ThreadChange],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        let comments = comments(items);
        // A comment that is deleted no longer says itself that it was not public.
        if places(&comments, cx).await?.iter().any(|it| it.is_restricted) {
            return Ok(readers.to_vec());
        }
        differing_readers(&comments, readers, cx).await
    }
}

/// The comments that some items name, each once.
fn comments(items: &[ThreadChange]) -> Vec<PostRef> {
    let comments = items.iter().filter_map(|it| match *it {
        ThreadChange::Commented(comment) | ThreadChange::CommentDeleted(comment) => Some(comment),
        ThreadChange::Counted(_) | ThreadChange::Deleted => None,
    });
    comments.collect::<BTreeSet<_>>().into_iter().collect()
}

/// The current counts, which replace comments that the caller may not read, since a channel leaves out no item. The writer and
/// the answered author know of a comment anyway, and learn of its deletion.
async fn mask(
    closed: &[PostRef],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, PostCounts>, Problem> {
    let Some(first) = closed.first() else { return Ok(BTreeMap::new()) };
    let reader = PostReader::of(cx).user();
    let answered = place(first.post, cx).await?.reply_to.filter(|it| Some(it.author) != reader);
    let Some(answered) = answered else { return Ok(BTreeMap::new()) };
    // Not from the cache: older counts would replace newer ones in the client.
    let counts = cx.ask(&answered.post, &CountReactions {}).await?;
    let of_others = closed.iter().filter(|it| Some(it.author) != reader);
    Ok(of_others.map(|it| (it.post, counts)).collect())
}
