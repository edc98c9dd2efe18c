//! Reactions: likes, shares (boosts) and bookmarks of posts, and threads of comments.
//!
//! The user's entity decides, and stores the user's reactions. The post's entity stores the other side: the counts, and who has
//! reacted. Each change sends one message from the first to the second, so both sets are equal once it has arrived.
//!
//! A comment is a post that answers a post. Its entity here places it below that one, and keeps the place when the comment is
//! deleted.

#[cfg(feature = "simulated")]
mod comment_workload;
mod operations;
mod post;
mod reactor;
mod thread;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::posts::api::{
    PostCommented, PostDeleted, PostNarrowed, PostPublished, PostRef, PostRestored, PostTakenDown,
    Visibility,
};
use crate::reactions::operations::{
    Ancestors, OwnReactions, PostComments, PostEngagement, PostReactors, ReactToPost, RemoveComment,
};
use crate::reactions::post::{CloseReactions, NoteTakenDown, OpenComment, ReactedPost, Restrict};
use crate::reactions::reactor::{
    ReactingUser, Unreact, UnreactAll, liked, shared, unliked, unshared,
};
use crate::reactions::thread::PostChannel;
use crate::reactions::types::{PostLiked, PostShared, PostUnliked, PostUnshared, ReactorId};

pub mod api {
    pub use super::operations::*;
    pub use super::post::*;
    pub use super::reactor::*;
    pub use super::thread::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    const REACTIONS: &str = "/v2/users/{user}/posts/{post}/reactions";
    const REACTION: &str = "/v2/users/{user}/posts/{post}/reactions/{reaction}";
    Service::new("reactions")
        .entity::<ReactedPost>()
        .entity::<ReactingUser>()
        .publishes::<PostLiked>()
        .publishes::<PostUnliked>()
        .publishes::<PostShared>()
        .publishes::<PostUnshared>()
        .on(|it: &PostDeleted| vec![(it.post, CloseReactions {})])
        .on(|it: &PostPublished| match it.visibility {
            Visibility::Public => Vec::new(),
            Visibility::Followers | Visibility::Mentioned => {
                vec![(it.post, Restrict { author: it.author })]
            }
        })
        .on(|it: &PostNarrowed| vec![(it.post, Restrict { author: it.author })])
        .on(|it: &PostTakenDown| vec![(it.post, NoteTakenDown { is_taken_down: true })])
        .on(|it: &PostRestored| vec![(it.post, NoteTakenDown { is_taken_down: false })])
        .on(|it: &AccountClosed| vec![(ReactorId(it.user), UnreactAll { is_last: false })])
        .on(liked)
        .on(unliked)
        .on(shared)
        .on(unshared)
        .on(|it: &PostCommented| {
            let reply_to = PostRef { author: it.author, post: it.post };
            vec![(it.comment, OpenComment { author: it.actor, reply_to })]
        })
        .route(Route::operation::<PostEngagement>(Method::Get, REACTIONS).anyone())
        .route(Route::operation::<PostReactors>(Method::Get, REACTION))
        .route(Route::operation::<ReactToPost>(Method::Put, REACTION))
        .route(Route::command::<Unreact>(Method::Delete, REACTION, Of::Caller))
        .route(
            Route::operation::<PostComments>(Method::Get, "/v2/users/{user}/posts/{post}/comments")
                .anyone(),
        )
        .route(Route::operation::<RemoveComment>(
            Method::Delete,
            "/v2/users/{user}/posts/{post}/comments/{comment}",
        ))
        .route(
            Route::operation::<Ancestors>(Method::Get, "/v2/users/{user}/posts/{post}/ancestors")
                .anyone(),
        )
        .route(Route::operation::<OwnReactions>(Method::Get, "/v2/me/reactions/{reaction}"))
        .channel::<PostChannel>()
}
