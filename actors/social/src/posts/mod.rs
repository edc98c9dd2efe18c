//! Posts: publishing, deletion, and delivery to followers (fan-out).
//!
//! One entity per author. It pushes a post into the feeds of its followers: by itself when they are few, through the
//! [fan-out](crate::feeds) when they are many, and not at all when they are very many; then the followers pull it when
//! they read.

mod access;
#[cfg(feature = "simulated")]
mod audience_workload;
mod author;
mod card;
mod channel;
mod edit;
mod index;
pub mod markup;
mod migration;
mod new_post;
mod old_layouts;
mod operations;
mod searchable;
mod tag;
mod types;
mod visibility;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, LockChanged, Standing, StandingChanged};
use base::version::versioned;
use entity::builtin::prelude::*;

use crate::follows::api::{UserFollowed, UserUnfollowed};
use crate::posts::author::{
    AddFollower, AddShare, Archive, Author, CommentArchive, Delete, Pin, PublicFeed,
    PullAboveFollowers, RemoveAll, RemoveFollower, RemoveShare, Unpin, comment_notices,
    mention_notices,
};
use crate::posts::channel::PostsChannel;
use crate::posts::index::PostIndexBucket;
use crate::posts::operations::{
    CreatePost, GetPost, ListPosts, TagPosts, UpdatePost, UserCounts, UserPostHistory,
};
use crate::posts::tag::HashtagTimeline;
use crate::posts::types::{
    AuthorId, PostCommented, PostDeleted, PostEdited, PostMentioned, PostNarrowed, PostPublished,
    PostRef, PostRestored, PostTakenDown,
};
use crate::posts::visibility::{SetLocked, SetSuspended};
use crate::reactions::api::{PostShared, PostUnshared};

pub mod api {
    pub use super::access::*;
    pub use super::author::*;
    pub use super::card::*;
    pub use super::channel::*;
    pub use super::edit::*;
    pub use super::index::*;
    pub use super::markup::*;
    pub use super::migration::*;
    pub use super::new_post::*;
    pub use super::old_layouts::*;
    pub use super::operations::*;
    pub use super::tag::*;
    pub use super::types::*;
    pub use super::visibility::*;
}

pub fn service() -> Service {
    with_routes(Service::new("posts"))
        .needs("accounts")
        .entity::<Author>()
        .entity::<HashtagTimeline>()
        .entity::<PostIndexBucket>()
        .searchable(searchable::posts::<Archive>())
        .searchable(searchable::posts::<CommentArchive>())
        .searchable(searchable::hashtags())
        .publishes::<PostPublished>()
        .publishes::<PostDeleted>()
        .publishes::<PostCommented>()
        .publishes::<PostMentioned>()
        .publishes::<PostEdited>()
        .publishes::<PostNarrowed>()
        .publishes::<PostTakenDown>()
        .publishes::<PostRestored>()
        .on(|it: &UserFollowed| vec![(AuthorId(it.user), AddFollower { follower: it.follower })])
        .on(|it: &UserUnfollowed| {
            vec![(AuthorId(it.user), RemoveFollower { follower: it.follower })]
        })
        .on(|it: &PostShared| {
            let of = PostRef { author: it.author, post: it.post };
            vec![(AuthorId(it.actor), AddShare { of })]
        })
        .on(|it: &PostUnshared| vec![(AuthorId(it.actor), RemoveShare { post: it.post })])
        .on(comment_notices)
        .on(mention_notices)
        .on(|it: &StandingChanged| {
            vec![(
                AuthorId(it.user),
                SetSuspended { is_suspended: it.standing == Standing::Suspended },
            )]
        })
        .on(|it: &LockChanged| vec![(AuthorId(it.user), SetLocked { is_locked: it.is_locked })])
        .on(|it: &AccountClosed| vec![(AuthorId(it.user), RemoveAll { is_last: false })])
        .channel::<PostsChannel>()
        .setting::<PublicFeed>()
        .setting::<PullAboveFollowers>()
}

fn with_routes(service: Service) -> Service {
    const ONE: &str = "/v2/posts/{post}";
    service
        .route(Route::operation::<CreatePost>(Method::Post, "/v2/posts").creates())
        .route(Route::operation::<ListPosts>(Method::Get, "/v2/posts").anyone())
        .route(Route::operation::<GetPost>(Method::Get, ONE).anyone())
        .route(versioned(Route::operation::<UpdatePost>(Method::Patch, ONE)))
        .route(Route::command::<Delete>(Method::Delete, ONE, Of::Caller).named("DeletePost"))
        .route(Route::operation::<UserCounts>(Method::Get, "/v2/users/{user}/counts").anyone())
        .route(
            Route::operation::<UserPostHistory>(
                Method::Get,
                "/v2/users/{user}/posts/{post}/history",
            )
            .anyone()
            .named("History"),
        )
        .route(Route::command::<Pin>(Method::Put, "/v2/me/pins/{post}", Of::Caller))
        .route(Route::command::<Unpin>(Method::Delete, "/v2/me/pins/{post}", Of::Caller))
        .route(Route::operation::<TagPosts>(Method::Get, "/v2/tags/{tag}/posts").anyone())
}
