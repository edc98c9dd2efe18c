//! Live channel of a post.

use std::collections::{BTreeMap, BTreeSet};

use entity::builtin::prelude::*;

use crate::posts::api::{PostCard, PostId, PostRef, Reader, differing_readers};
use crate::reactions::post::{Changes, CountReactions, ReactedPost, ThreadChange};
use crate::reactions::thread;
use crate::reactions::types::PostCounts;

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
        let shown = thread::show(&named, cx).await?;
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
        let author = thread::author(*post, cx).await?;
        if let Some(author) = author.filter(|_| !probe::mutant!(SubscriberUnchecked)) {
            thread::read_thread(PostRef { author, post: *post }, &mut Reader::cached(cx).await, cx)
                .await?;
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
        if thread::places(&comments, cx).await?.iter().any(|it| it.is_restricted) {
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

/// What the caller gets in place of comments that they may not read, since a channel leaves out no item: the current
/// counts. The writer and the answered author know of a comment anyway, and learn of its deletion.
async fn mask(
    closed: &[PostRef],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, PostCounts>, Problem> {
    let Some(first) = closed.first() else { return Ok(BTreeMap::new()) };
    let reader = Reader::of(cx).await.user();
    let answered =
        thread::place(first.post, cx).await?.reply_to.filter(|it| Some(it.author) != reader);
    let Some(answered) = answered else { return Ok(BTreeMap::new()) };
    // Not from the cache: older counts would replace newer ones in the client.
    let counts = cx.ask(&answered.post, &CountReactions {}).await?;
    let of_others = closed.iter().filter(|it| Some(it.author) != reader);
    Ok(of_others.map(|it| (it.post, counts)).collect())
}
