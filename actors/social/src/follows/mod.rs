//! Follows: the social graph, who follows whom.
//!
//! One entity per user, which publishes each change. Users who approve their followers get a request first.

mod follower;
mod operations;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::blocks::api::{UserBlocked, UserUnblocked};
use crate::follows::follower::{
    AcceptRequest, Follower, FollowerId, FollowsChannel, NoteBlock, NoteUnblock, RejectRequest,
    Unfollow, UnfollowAll, UserFollowed, UserUnfollowed,
};
use crate::follows::operations::{
    FollowRequests, FollowUser, MyFollowing, Relationship, RemoveOwnFollower, UserFollowers,
    UserFollowing,
};

pub mod api {
    pub use super::follower::*;
    pub use super::operations::*;
}

pub fn service() -> Service {
    let request = "/v2/me/follow-requests/{user}";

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
        .route(Route::operation::<MyFollowing>(Method::Get, "/v2/me/following").named("Following"))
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
