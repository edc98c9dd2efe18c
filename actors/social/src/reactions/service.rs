//! Service definition of reactions: entities, events, routes, and channels.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::posts::api::{
    PostCommented, PostDeleted, PostNarrowed, PostPublished, PostRef, PostRestored, PostTakenDown,
    Visibility,
};
use crate::reactions::api::{
    CloseReactions, NoteTakenDown, OpenComment, PostLiked, PostShared, PostUnliked, PostUnshared,
    ReactorId, Restrict, Unreact, UnreactAll,
};
use crate::reactions::operations::{
    Ancestors, OwnReactions, PostComments, PostEngagement, PostReactors, ReactToPost, RemoveComment,
};
use crate::reactions::reactor::{liked, shared, unliked, unshared};
use crate::reactions::{PostChannel, ReactedPost, Reactor};

/// Entities, events, routes, channels of reactions.
pub fn service() -> Service {
    const REACTIONS: &str = "/v2/users/{user}/posts/{post}/reactions";
    const REACTION: &str = "/v2/users/{user}/posts/{post}/reactions/{reaction}";
    Service::new("reactions")
        .entity::<ReactedPost>()
        .entity::<Reactor>()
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
