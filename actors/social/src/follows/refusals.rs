//! Errors of follows: HTTP status, stable code, and message.

use entity::refusals;

use crate::follows::api::{FOLLOWING_MAX, REQUESTED_MAX};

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
