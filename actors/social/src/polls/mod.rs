//! Polls: questions that their readers may answer once, until they close by themselves.

mod channel;
mod maintenance;
mod operations;
mod poll;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::polls::channel::PollChannel;
use crate::polls::maintenance::CloseAllPolls;
use crate::polls::operations::{ReadPoll, VoteInPoll};
use crate::polls::poll::{
    MyPolls, OpenPoll, Poll, PollEnded, PollOwner, PollOwnerId, ended_notices,
};

pub mod api {
    pub use super::channel::*;
    pub use super::maintenance::*;
    pub use super::operations::*;
    pub use super::poll::*;
}

pub fn service() -> Service {
    let results = Route::operation::<ReadPoll>(Method::Get, "/v2/polls/{poll}");
    let vote = Route::operation::<VoteInPoll>(Method::Post, "/v2/polls/{poll}/votes");
    Service::new("polls")
        .entity::<Poll>()
        .entity::<PollOwner>()
        .publishes::<PollEnded>()
        .on(ended_notices)
        .on(|it: &AccountClosed| vec![(PollOwnerId(it.user), CloseAllPolls { is_last: false })])
        .route(Route::operation::<OpenPoll>(Method::Post, "/v2/polls").creates())
        .route(results.anyone().named("Results"))
        .route(vote.named("Vote"))
        .route(Route::query::<MyPolls>("/v2/me/polls", Of::Caller))
        .channel::<PollChannel>()
}
