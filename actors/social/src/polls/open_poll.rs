//! Operation that opens a poll.

use base::accounts::api::UserId;
use base::outcome::{PARTLY_DONE, partly_done};
use entity::builtin::prelude::*;

use crate::polls::types::{
    CHOICES_MAX, CHOICES_MIN, Choice, LASTING_SECONDS_MAX, Open, OpenError, PollId, PollView,
    Results, TEXT_CHARS_MAX,
};

/// Opens a poll, which closes by itself.
#[data(json)]
pub struct OpenPoll {
    /// What is asked: 1 to 200 characters.
    #[schemars(length(min = 1, max = TEXT_CHARS_MAX))]
    pub question: String,
    /// What can be answered: 2 to 8 texts of 1 to 200 characters.
    #[schemars(length(min = CHOICES_MIN, max = CHOICES_MAX))]
    pub choices: Vec<String>,
    /// How long it takes votes, in seconds: at most a week.
    #[schemars(range(min = 1, max = LASTING_SECONDS_MAX))]
    pub lasting_seconds: u32,
}

/// A poll that was opened.
#[json]
pub struct OpenedPoll {
    /// Which one.
    pub poll: PollId,
    /// When it was opened.
    pub created_at: Time,
    /// What is asked, at most 200 characters.
    pub question: String,
    /// What can be answered, at most 8 choices.
    pub choices: Vec<Choice>,
    /// Until when it takes votes.
    pub closes_at: Time,
}

impl OpenedPoll {
    fn new(poll: PollId, PollView { question, choices, closes_at, .. }: PollView) -> Self {
        // A repeat of the request gets the first reply, whoever has voted since.
        let choices = choices.into_iter().map(|it| Choice { votes: 0, ..it }).collect();
        Self { poll, created_at: poll.0.time(), question, choices, closes_at }
    }
}

#[operation(errors(OpenError, PARTLY_DONE))]
async fn open_poll(request: &OpenPoll, cx: &RequestContext) -> Result<OpenedPoll, Problem> {
    let owner = UserId(cx.account()?);
    let poll = PollId(cx.request().await?);
    cx.call(&poll, &Open { owner, poll: request.clone() }).await?;
    Ok(OpenedPoll::new(poll, cx.try_ask(&poll, &Results {}).await?.map_err(partly_done)?))
}
