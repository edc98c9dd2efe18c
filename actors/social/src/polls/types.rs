//! Shared types of polls: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::polls::open_poll::OpenPoll;

/// Names a poll. Later polls have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct PollId(pub Id);

/// Names a user as the owner of polls. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct PollsterId(pub UserId);

entity::key! { PollId(Id) PollsterId(UserId) }

impl PollId {
    /// Behind every poll that there is.
    pub const MAX: Self = Self(Id::MAX);
}

/// Fewest choices of a poll.
pub const CHOICES_MIN: usize = 2;

/// Most choices of a poll. Bounds what a poll has in its head.
pub const CHOICES_MAX: usize = 8;

/// Longest question, and longest choice, in characters.
pub const TEXT_CHARS_MAX: usize = 200;

/// Longest time that a poll takes votes, in seconds: a week.
pub const LASTING_SECONDS_MAX: u32 = 7 * 24 * 60 * 60;

/// Most polls in the answer to [`MyPolls`].
pub const MY_POLLS_MAX: usize = 100;

/// Most changes of a poll that are kept for clients that come back. Clients that missed more read it.
pub const CHANGES_MAX: u64 = 256;

/// Opens the poll, which closes by itself, and notes it with its owner. A repeat changes nothing.
#[data(json)]
pub struct Open {
    /// Who opens it.
    pub owner: UserId,
    /// What is asked, and for how long.
    pub poll: OpenPoll,
}

/// Votes. An account has one vote in a poll.
#[data(json)]
pub struct Vote {
    /// For which choice, counted from 0.
    pub choice: u8,
}

/// Asks how the poll stands, and what the caller has chosen.
#[data(json)]
pub struct Results {}

/// How a poll stands.
#[data(json)]
pub struct PollView {
    /// What is asked, at most 200 characters.
    pub question: String,
    /// What can be answered, at most [`CHOICES_MAX`].
    pub choices: Vec<Choice>,
    /// Until when it takes votes.
    pub closes_at: Time,
    /// Whether it takes no more.
    pub is_closed: bool,
    /// What the caller has chosen, counted from 0.
    pub chosen: Option<u8>,
}

/// A choice, and who has chosen it.
#[data(json)]
pub struct Choice {
    /// The choice, at most 200 characters.
    pub text: String,
    /// How many.
    pub votes: u32,
}

/// Notes that the user has opened a poll. A repeat changes nothing.
#[data(json)]
pub struct NoteOpened {
    /// Which one.
    pub poll: PollId,
}

/// Notes that the user has voted in a poll. A repeat changes nothing.
#[data(json)]
pub struct NoteVoted {
    /// In which one.
    pub poll: PollId,
}

/// Some polls.
#[data(json)]
pub struct PollList {
    /// At most [`MY_POLLS_MAX`].
    pub items: Vec<PollId>,
}

/// Closes and erases all polls of the user, and erases the user's votes, page by page, because the account was deleted.
#[data(json)]
#[derive(Copy)]
pub struct CloseAllPolls {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Erases the poll with its votes, page by page, because its owner's account was deleted.
#[data(json)]
pub struct ErasePoll {}

refusals! {
    /// Why a poll is not opened.
    pub OpenError {
        TextSize { chars: u64 } => 422 "poll_text_size" "A text has {chars} characters; use 1 to {TEXT_CHARS_MAX}.",
        ChoiceCount { count: u64 } => 422 "poll_choice_count" "There are {count} choices; give {CHOICES_MIN} to {CHOICES_MAX}.",
        Lasting { seconds: u32 } => 422 "poll_lasting" "The poll would last {seconds} seconds; let it last 1 to {LASTING_SECONDS_MAX}.",
        TextBlank => 422 "poll_text_blank" "A text has no visible character; write something.",
        ChoiceRepeated => 422 "poll_choice_repeated" "Two choices are the same; give different ones.",
    }

    /// Why there is nothing to say of a poll.
    pub UnknownPollError {
        Unknown => 404 "poll_unknown" "There is no such poll.",
    }

    /// Why a vote does not count.
    pub VoteError {
        Unknown => 404 "poll_unknown" "There is no such poll.",
        NoAccount => 403 "poll_no_account" "Only accounts can vote; log in.",
        Closed => 409 "poll_closed" "The poll is closed.",
        Choice => 422 "poll_choice" "There is no such choice; they are counted from 0.",
        Voted => 409 "poll_voted" "You have voted already; a vote cannot be changed.",
    }
}
