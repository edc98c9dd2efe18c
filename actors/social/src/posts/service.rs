//! Service definition of posts: entities, events, routes, channels, and settings.

use base::accounts::api::{AccountClosed, LockChanged, Standing, StandingChanged};
use base::version::versioned;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::follows::api::{UserFollowed, UserUnfollowed};
use crate::posts::api::{
    AddFollower, AddShare, AuthorId, Delete, Pin, PostCommented, PostDeleted, PostEdited,
    PostMentioned, PostNarrowed, PostPublished, PostRef, PostRestored, PostTakenDown, PublicFeed,
    PullAboveFollowers, RemoveAll, RemoveFollower, RemoveShare, SetLocked, SetSuspended, Unpin,
};
use crate::posts::index::Bucket;
use crate::posts::notices::{commented, mentioned};
use crate::posts::operations::{
    CreatePost, GetPost, ListPosts, UpdatePost, UserCounts, UserPostHistory,
};
use crate::posts::tag::TagPosts;
use crate::posts::{Archive, Author, CommentArchive, PostsChannel, Tag, searchable};
use crate::reactions::api::{PostShared, PostUnshared};

/// Entities, events, routes, channels and settings of posts.
pub fn service() -> Service {
    with_routes(Service::new("posts"))
        .needs("accounts")
        .entity::<Author>()
        .entity::<Tag>()
        .entity::<Bucket>()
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
        .on(commented)
        .on(mentioned)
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
