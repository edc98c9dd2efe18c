//! Polls: questions that their readers may answer once, until they close by themselves.

mod access;
mod channel;
mod migration;
pub mod open_poll;
mod poll;
mod pollster;
pub mod take_part;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::polls::open_poll::OpenPoll;
use crate::polls::poll::{PollEnded, ended};
use crate::polls::pollster::{MyPolls, Pollster};
use crate::polls::take_part::{ReadPoll, VoteInPoll};
use crate::polls::types::{CloseAllPolls, PollsterId};

pub use access::Origin;
pub use channel::{PollChannel, PollEvent};
pub use poll::{Poll, Votes};

/// What other services and plugins may use.
pub mod api {
    pub use super::access::*;
    pub use super::migration::*;
    pub use super::poll::*;
    pub use super::pollster::*;
    pub use super::types::*;
}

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
