//! All that polls bring to a node.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::polls::api::{CloseAllPolls, MyPolls, PollsterId, Results, Vote};
use crate::polls::open_poll::OpenPoll;
use crate::polls::{Poll, PollChannel, Pollster};

/// Entities, subscriptions, routes, channels of polls.
pub fn service() -> Service {
    Service::new("polls")
        .entity::<Poll>()
        .entity::<Pollster>()
        .on(|it: &AccountClosed| vec![(PollsterId(it.user), CloseAllPolls { is_last: false })])
        .route(Route::operation::<OpenPoll>(Method::Post, "/v1/polls").creates())
        .route(Route::query::<Results>("/v1/polls/{poll}", Of::Path("poll")))
        .route(Route::command::<Vote>(Method::Post, "/v1/polls/{poll}/votes", Of::Path("poll")))
        .route(Route::query::<MyPolls>("/v1/me/polls", Of::Caller))
        .channel::<PollChannel>()
}
