//! Engagement: the counts of many posts, and what the reader has done with them.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::{Caller, Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{PostId, PostRef, UnknownPostError, look_up, read_post};
use crate::reactions::api::{
    CountReactions, FOUND_MAX, FindOwn, ListRestricted, OwnReaction, PostCounts, Reaction,
    ReactorId,
};

/// What is shown below a post.
#[data]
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

/// Counts any number of posts: one question to each post, mostly answered from memory, and one to the reader's own
/// reactions. Counts may be a second old; the reader's own reactions never are.
pub fn engagement(
    posts: &[PostId],
    cx: &mut Operating<'_>,
) -> Result<BTreeMap<PostId, Engagement>, Stop> {
    // Strong reads share one quorum round, unless a cached read comes between them.
    let reactions = own(posts, cx)?;
    let counts = cx.ask_many_recent(posts.iter().map(|post| (*post, CountReactions {})))?;
    let counted = posts.iter().zip(counts).map(|(post, counts)| {
        let PostCounts { likes, shares, comments } = counts?;
        Ok((*post, Engagement { likes, shares, comments, ..Engagement::default() }))
    });
    let mut found: BTreeMap<_, _> = counted.collect::<Result<_, Stop>>()?;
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
#[data]
pub struct PostEngagement {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
}

impl Operation for PostEngagement {
    type Reply = Engagement;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Engagement, Stop> {
        read_post(PostRef { author: self.user, post: self.post }, cx)?;
        engagement_of(self.post, cx)
    }
}

/// Counts one post, with the comments that are not public and for the caller.
pub(crate) fn engagement_of(post: PostId, cx: &mut Operating<'_>) -> Result<Engagement, Stop> {
    let mut found = engagement(&[post], cx)?.remove(&post).unwrap_or_default();
    count_restricted(vec![(post, &mut found)], cx)?;
    Ok(found)
}

/// Adds to the counts of posts the comments that are not public and for the caller, so that clients find them.
pub(super) fn count_restricted(
    posts: Vec<(PostId, &mut Engagement)>,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let lists = cx.ask_reachable(posts.iter().map(|it| (it.0, ListRestricted {})))?.into_iter();
    let lists: Vec<_> = lists.map(|it| it.map_or_else(Vec::new, |Ok(it)| it.comments)).collect();
    let readable = look_up(&lists.concat(), cx)?;
    for ((_, engagement), comments) in posts.into_iter().zip(lists) {
        let counted = comments.iter().map(|it| u32::from(readable.contains_key(&it.post)));
        engagement.comments += counted.sum::<u32>();
    }
    Ok(())
}

/// The reader's own reactions. A reader without an account has none.
fn own(posts: &[PostId], cx: &mut Operating<'_>) -> Result<Vec<OwnReaction>, Stop> {
    let Caller::Account(reader) = *cx.caller() else { return Ok(Vec::new()) };
    let reader = ReactorId(UserId(reader));
    let pages = posts.chunks(FOUND_MAX).map(|it| (reader, FindOwn { posts: it.to_vec() }));
    let mut own = Vec::new();
    for found in cx.ask_many(pages)? {
        own.extend(found?.reactions);
    }
    Ok(own)
}
