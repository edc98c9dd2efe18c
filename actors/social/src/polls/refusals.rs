//! Refusals of polls, each with its status, stable code and sentence.

use entity::refusals;

use crate::polls::api::{CHOICES_MAX, CHOICES_MIN, LASTING_SECONDS_MAX, TEXT_CHARS_MAX};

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
