//! Follows: the social graph, who follows whom.
//!
//! One entity per user, which publishes each change. Users who decide who follows them are asked first.

mod follower;
pub mod operations;
mod people;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::blocks::api::{UserBlocked, UserUnblocked};
use crate::follows::follower::{
    AcceptRequest, FollowsChannel, NoteBlock, NoteUnblock, RejectRequest, Unfollow,
};
use crate::follows::operations::{
    FollowRequests, FollowUser, MyFollowing, Relationship, RemoveOwnFollower, UserFollowers,
    UserFollowing,
};
use crate::follows::types::{FollowerId, UnfollowAll, UserFollowed, UserUnfollowed};

pub use follower::{Changes, Follower, Follows, FollowsEvent, Requests, Since};

/// What other services and plugins may use.
pub mod api {
    pub use super::follower::*;
    pub use super::people::*;
    pub use super::types::*;
}

/// Entities, events, routes, channels of follows.
pub fn service() -> Service {
    let request = "/v2/me/follow-requests/{user}";
    // Over a socket, its name is the one that it was released under.
    let mut following = Route::operation::<MyFollowing>(Method::Get, "/v2/me/following");
    following.name = "Following";
    Service::new("follows")
        .entity::<Follower>()
        .publishes::<UserFollowed>()
        .publishes::<UserUnfollowed>()
        .on(|it: &AccountClosed| vec![(FollowerId(it.user), UnfollowAll { is_last: false })])
        .on(|it: &UserBlocked| {
            let note = NoteBlock { blocker: it.actor, blocked: it.user };
            [it.actor, it.user].map(|of| (FollowerId(of), note)).into()
        })
        .on(|it: &UserUnblocked| {
            let note = NoteUnblock { blocker: it.actor, blocked: it.user };
            [it.actor, it.user].map(|of| (FollowerId(of), note)).into()
        })
        .route(following)
        .route(Route::operation::<FollowUser>(Method::Put, "/v2/me/following/{user}"))
        .route(Route::command::<Unfollow>(Method::Delete, "/v2/me/following/{user}", Of::Caller))
        .route(Route::operation::<RemoveOwnFollower>(Method::Delete, "/v2/me/followers/{user}"))
        .route(Route::operation::<FollowRequests>(Method::Get, "/v2/me/follow-requests"))
        .route(Route::command::<AcceptRequest>(Method::Put, request, Of::Caller))
        .route(Route::command::<RejectRequest>(Method::Delete, request, Of::Caller))
        .route(Route::operation::<UserFollowers>(Method::Get, "/v2/users/{user}/followers"))
        .route(Route::operation::<UserFollowing>(Method::Get, "/v2/users/{user}/following"))
        .route(Route::operation::<Relationship>(Method::Get, "/v2/users/{user}/relationship"))
        .channel::<FollowsChannel>()
}
