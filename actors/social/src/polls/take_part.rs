//! Operations that read a poll and vote in it, for those who may.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::blocks::api::BlockedError;
use crate::polls::access::{check_readable, shows_results};
use crate::polls::api::{Choice, PollId, PollView, Results, UnknownPollError, Vote, VoteError};
use crate::posts::api::Reader;

/// Asks how a poll stands, and what the caller has chosen.
#[data]
pub struct ReadPoll {
    /// Which poll.
    pub poll: PollId,
}

/// How a poll stands, as far as the caller may see it.
#[data]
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
#[data]
pub struct ShownChoice {
    /// The choice, at most 200 characters.
    pub text: String,
    /// `null` until the caller has voted or the poll is closed. Its owner always gets it.
    pub votes: Option<u32>,
}

/// Votes. An account has one vote in a poll.
#[data]
pub struct VoteInPoll {
    /// Which poll.
    pub poll: PollId,
    /// For which choice, counted from 0.
    pub choice: u8,
}

impl Operation for ReadPoll {
    type Reply = ShownPoll;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPollError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ShownPoll, Stop> {
        check_readable(self.poll, Reader::of(cx), cx)?;
        let view = cx.ask(&self.poll, &Results {})??;
        let has_results = shows_results(self.poll, &view, cx)?;
        let PollView { question, choices, closes_at, is_closed, chosen } = view;
        let voters = choices.iter().map(|it| it.votes).sum();
        let shown =
            |Choice { text, votes }| ShownChoice { text, votes: has_results.then_some(votes) };
        let choices = choices.into_iter().map(shown).collect();
        Ok(ShownPoll { question, choices, voters, closes_at, is_closed, chosen })
    }
}

impl Operation for VoteInPoll {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [VoteError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_readable(self.poll, Reader::of(cx), cx)?;
        Ok(cx.call(&self.poll, &Vote { choice: self.choice })??)
    }
}
