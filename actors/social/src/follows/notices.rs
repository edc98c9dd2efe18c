//! Notices of requests to follow.

use base::accounts::api::UserId;
use entity::Id;

use crate::notifications::api::Notice;

/// Somebody asks to follow the user. All who do are one line, and one who asks again and again is told of once.
pub(super) fn requested(follower: UserId) -> Notice {
    let (group, actor) = ("follow_requests".to_owned(), Some(follower));
    let link = Some("/people/requests".to_owned());
    Notice { group, actor, link, ..Notice::new("follow_request", follower.to_string()) }
}

/// Somebody lets the user follow.
pub(super) fn accepted(user: UserId, request: Id) -> Notice {
    let group = "follows_accepted".to_owned();
    Notice { group, actor: Some(user), ..Notice::new("follow_accepted", request.to_string()) }
}
