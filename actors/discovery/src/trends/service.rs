//! Service definition of trends: entities, subscriptions, and routes.

use base::accounts::api::UserId;
use entity::event::Commands;
use entity::{Method, Route, Service};
use social::posts::api::{PostDeleted, PostId, PostPublished, PostRef, tags};
use social::reactions::api::{PostLiked, PostShared, PostUnliked, PostUnshared};

use crate::trends::api::{AddVote, RemoveVote, Subject, UseTag, Withdraw};
use crate::trends::trending::{TrendingPosts, TrendingTags};
use crate::trends::{Board, Counter};

/// Entities, subscriptions, routes of trends.
pub fn service() -> Service {
    Service::new("trends")
        .entity::<Counter>()
        .entity::<Board>()
        .on(published)
        .on(|it: &PostLiked| others(it.actor, it.author, it.post, AddVote {}))
        .on(|it: &PostShared| others(it.actor, it.author, it.post, AddVote {}))
        .on(|it: &PostUnliked| others(it.actor, it.author, it.post, RemoveVote {}))
        .on(|it: &PostUnshared| others(it.actor, it.author, it.post, RemoveVote {}))
        .on(|it: &PostDeleted| vec![(subject(it.author, it.post), Withdraw {})])
        .route(Route::operation::<TrendingTags>(Method::Get, "/v2/trends/tags"))
        .route(Route::operation::<TrendingPosts>(Method::Get, "/v2/trends/posts"))
}

/// The hashtags of a post.
fn published(event: &PostPublished) -> Commands<UseTag> {
    let used = |tag| (Subject::Tag(tag), UseTag { user: event.author });
    tags(&event.body).into_iter().map(used).collect()
}

/// Tells the counter of a post what another account has done. Authors have no vote for their own.
fn others<C>(actor: UserId, author: UserId, post: PostId, vote: C) -> Vec<(Subject, C)> {
    if actor == author { Vec::new() } else { vec![(subject(author, post), vote)] }
}

fn subject(author: UserId, post: PostId) -> Subject {
    Subject::Post(PostRef { author, post })
}
