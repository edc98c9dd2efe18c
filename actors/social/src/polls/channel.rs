//! Live channel of a poll.

use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};

use crate::polls::access::{check_readable, shows_results};
use crate::polls::api::{PollId, Polls, Results};
use crate::polls::poll::Changes;
use crate::posts::api::Reader;

/// The channel `poll:POLL`.
#[derive(Debug)]
pub enum PollChannel {}

/// A change of a poll.
#[data]
#[derive(Copy)]
pub enum PollEvent {
    /// An account has voted, or was deleted with its vote.
    Voted {
        /// For which choice, counted from 0.
        choice: u8,
        /// How many votes it has now.
        votes: u32,
    },
    /// The poll takes no more votes.
    Closed,
}

impl Channel for PollChannel {
    const NAME: &'static str = "poll";
    const KEY: &'static str = "poll";
    const ABOUT: &'static str =
        "The votes of a poll as they are counted, and its end, for its owner and its voters.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Polls;
    type Stream = Changes;
    type Shown = PollEvent;

    fn show(items: &[PollEvent], _: &mut Operating<'_>) -> Result<Vec<PollEvent>, Stop> {
        Ok(items.to_vec())
    }

    fn authorizes(poll: &PollId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        check_readable(*poll, Reader::cached(cx), cx)?;
        let recent = cx.ask_recent_as_caller(*poll, Results {})?;
        if let Ok(view) = recent
            && shows_results(*poll, &view, cx)?
        {
            return Ok(true);
        }
        // The caller may have voted a moment ago.
        shows_results(*poll, &cx.ask(poll, &Results {})??, cx)
    }
}
