//! Operations that read a poll and vote in it, for those who may.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::polls::access::check_readable;
use crate::polls::api::{PollId, PollView, Results, UnknownPollError, Vote, VoteError};
use crate::posts::api::Reader;

/// Asks how a poll stands, and what the caller has chosen.
#[data]
pub struct ReadPoll {
    /// Which poll.
    pub poll: PollId,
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
    type Reply = PollView;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPollError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PollView, Stop> {
        check_readable(self.poll, Reader::of(cx), cx)?;
        Ok(cx.ask(&self.poll, &Results {})??)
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
