//! Shared types of follows: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

/// Names a user as a follower. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct FollowerId(pub UserId);

entity::key! { FollowerId(UserId) }

event! {
    UserFollowed "follows.followed"
    UserUnfollowed "follows.unfollowed"
}

/// A user began to follow another one.
#[data(json)]
pub struct UserFollowed {
    /// Who follows.
    pub follower: UserId,
    /// The user who is followed.
    pub user: UserId,
}

/// A user ceased to follow another one.
#[data(json)]
pub struct UserUnfollowed {
    /// Who followed.
    pub follower: UserId,
    /// The user who was followed.
    pub user: UserId,
}

/// Most users that one user follows. Bounds what a feed has to tell apart.
pub const FOLLOWING_MAX: u32 = 10_000;

/// Most requests of one user that wait for an answer. Bounds what is counted before the next one.
pub const REQUESTED_MAX: u32 = 500;

/// Most changes that are kept for clients that come back. Who has missed more reads the list.
pub const CHANGES_MAX: u64 = 256;

/// Ceases to follow all users, page by page, because the account was deleted.
#[data(json)]
#[derive(Copy)]
pub struct UnfollowAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Accepts all requests, page by page, because the user lets everybody follow now.
#[data(json)]
pub struct AcceptAll {}

/// Some of the users who ask to follow a user.
#[data]
pub struct RequestsPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<Followed>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

/// How a user stands to another one.
#[data]
#[derive(Copy)]
pub struct Relation {
    /// Whether the user follows the other one.
    pub is_following: bool,
    /// Whether the user has asked to follow the other one.
    pub is_requested: bool,
    /// Whether the other one has asked to follow the user.
    pub has_requested: bool,
}

/// Some of the users that a user follows.
#[data]
pub struct FollowingPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<Followed>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

/// A user who is followed.
#[data(json)]
pub struct Followed {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

/// How many users a user follows.
#[data]
pub struct FollowerCounts {
    /// At most [`FOLLOWING_MAX`].
    pub following: u32,
}

refusals! {
    /// Why a user is not followed.
    pub FollowError {
        Oneself => 422 "follow_self" "You cannot follow yourself; follow another user.",
        Full => 409 "following_full" "You can follow at most {FOLLOWING_MAX} users; unfollow some first.",
        Blocked => 403 "user_blocked" "One of you blocks the other: neither can follow the other.",
        Requested => 409 "follow_requests_full" "{REQUESTED_MAX} of your requests are not answered yet; take some back first.",
    }

    /// Why a request to follow is not accepted.
    pub UnknownRequestError {
        Unknown => 404 "follow_request_unknown" "There is no such request; it may have been taken back.",
    }
}
