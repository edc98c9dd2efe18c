//! All that polls bring to a node.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::polls::api::{CloseAllPolls, MyPolls, PollEnded, PollsterId};
use crate::polls::open_poll::OpenPoll;
use crate::polls::poll::ended;
use crate::polls::take_part::{ReadPoll, VoteInPoll};
use crate::polls::{Poll, PollChannel, Pollster};

/// Entities, subscriptions, routes, channels of polls.
pub fn service() -> Service {
    let mut results = Route::operation::<ReadPoll>(Method::Get, "/v2/polls/{poll}").anyone();
    let mut vote = Route::operation::<VoteInPoll>(Method::Post, "/v2/polls/{poll}/votes");
    // Over a socket they have the names that they were released under.
    (results.name, vote.name) = ("Results", "Vote");
    Service::new("polls")
        .entity::<Poll>()
        .entity::<Pollster>()
        .publishes::<PollEnded>()
        .on(ended)
        .on(|it: &AccountClosed| vec![(PollsterId(it.user), CloseAllPolls { is_last: false })])
        .route(Route::operation::<OpenPoll>(Method::Post, "/v2/polls").creates())
        .route(results)
        .route(vote)
        .route(Route::query::<MyPolls>("/v2/me/polls", Of::Caller))
        .channel::<PollChannel>()
}
