//! Operations that read a poll and vote in it, for those who may.

use entity::builtin::prelude::*;

use crate::blocks::api::BlockedError;
use crate::polls::access::{check_readable, shows_results};
use crate::polls::types::{Choice, PollId, PollView, Results, UnknownPollError, Vote, VoteError};
use crate::posts::api::Reader;

/// How a poll stands, as far as the caller may see it.
#[json]
pub struct ShownPoll {
    /// What is asked, at most 200 characters.
    pub question: String,
    /// What can be answered, at most 8.
    pub choices: Vec<ShownChoice>,
    /// How many accounts have voted.
    pub voters: u32,
    /// Until when it takes votes.
    pub closes_at: Time,
    /// Whether it takes no more.
    pub is_closed: bool,
    /// What the caller has chosen, counted from 0.
    pub chosen: Option<u8>,
}

/// A choice, and how many have chosen it.
#[json]
pub struct ShownChoice {
    /// The choice, at most 200 characters.
    pub text: String,
    /// `null` until the caller has voted or the poll is closed. Its owner always gets it.
    pub votes: Option<u32>,
}

/// Asks how a poll stands, and what the caller has chosen.
#[operation(errors(UnknownPollError, BlockedError))]
async fn read_poll(
    cx: &RequestContext,
    /// Which poll.
    poll: PollId,
) -> Result<ShownPoll, Problem> {
    check_readable(poll, Reader::of(cx).await, cx).await?;
    let view = cx.ask(&poll, &Results {}).await?;
    let has_results = shows_results(poll, &view, cx).await?;
    let PollView { question, choices, closes_at, is_closed, chosen } = view;
    let voters = choices.iter().map(|it| it.votes).sum();
    let shown = |Choice { text, votes }| ShownChoice { text, votes: has_results.then_some(votes) };
    let choices = choices.into_iter().map(shown).collect();
    Ok(ShownPoll { question, choices, voters, closes_at, is_closed, chosen })
}

/// Votes. An account has one vote in a poll.
#[operation(errors(VoteError, BlockedError))]
async fn vote_in_poll(
    cx: &RequestContext,
    /// Which poll.
    poll: PollId,
    /// For which choice, counted from 0.
    choice: u8,
) -> Result<(), Problem> {
    check_readable(poll, Reader::of(cx).await, cx).await?;
    cx.call(&poll, &Vote { choice }).await
}
