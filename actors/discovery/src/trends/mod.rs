//! Trends: the hashtags and posts that many accounts use lately.
//!
//! Every hashtag and post has a counter, which events of posts and reactions update. Votes lose weight as they age. Counters
//! report their standing to one of two boards, and operations read the boards.

mod board;
mod counter;
mod trending;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use entity::event::AddressedCommands;
use social::posts::api::{PostDeleted, PostId, PostPublished, PostRef, tags};
use social::reactions::api::{PostLiked, PostShared, PostUnliked, PostUnshared};

use crate::trends::board::{TrendLeaderboard, TrendSubject};
use crate::trends::counter::{AddVote, RemoveVote, TrendCounter, UseTag, Withdraw};
use crate::trends::trending::{TrendingPosts, TrendingTags};

pub mod api {
    pub use super::board::*;
    pub use super::counter::*;
    pub use super::trending::*;
}

pub fn service() -> Service {
    Service::new("trends")
        .entity::<TrendCounter>()
        .entity::<TrendLeaderboard>()
        .on(published)
        .on(|it: &PostLiked| others(it.actor, it.author, it.post, AddVote {}))
        .on(|it: &PostShared| others(it.actor, it.author, it.post, AddVote {}))
        .on(|it: &PostUnliked| others(it.actor, it.author, it.post, RemoveVote {}))
        .on(|it: &PostUnshared| others(it.actor, it.author, it.post, RemoveVote {}))
        .on(|it: &PostDeleted| vec![(subject(it.author, it.post), Withdraw {})])
        .route(Route::operation::<TrendingTags>(Method::Get, "/v2/trends/tags"))
        .route(Route::operation::<TrendingPosts>(Method::Get, "/v2/trends/posts"))
}

/// Counts a use of each hashtag of a new post.
fn published(event: &PostPublished) -> AddressedCommands<UseTag> {
    let used = |tag| (TrendSubject::Tag(tag), UseTag { user: event.author });
    tags(&event.body).into_iter().map(used).collect()
}

/// Sends a vote to the counter of a post. Authors have no vote for their own posts.
fn others<C>(actor: UserId, author: UserId, post: PostId, vote: C) -> Vec<(TrendSubject, C)> {
    if actor == author { Vec::new() } else { vec![(subject(author, post), vote)] }
}

fn subject(author: UserId, post: PostId) -> TrendSubject {
    TrendSubject::Post(PostRef { author, post })
}
