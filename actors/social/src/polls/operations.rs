//! Operations that open a poll, read it and vote in it, and their access rule: a poll is for the readers of the posts to
//! which its owner has attached it.

use base::accounts::api::UserId;
use base::outcome::{PARTLY_DONE, partly_done};
use entity::builtin::prelude::*;

use crate::blocks::api::BlockedError;
use crate::polls::poll::{
    Choice, Open, OpenError, OpenPoll, PollId, PollOrigin, PollView, ReadOrigin, Results,
    UnknownPollError, Vote, VoteError,
};
use crate::posts::api::{PostReader, Visibility};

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

#[operation(errors(OpenError, PARTLY_DONE))]
async fn open_poll(request: &OpenPoll, cx: &RequestContext) -> Result<OpenedPoll, Problem> {
    let owner = UserId(cx.account()?);
    let poll = PollId(cx.request().await?);
    cx.call(&poll, &Open { owner, poll: request.clone() }).await?;
    let view = cx.try_ask(&poll, &Results {}).await?.map_err(partly_done)?;
    let PollView { question, choices, closes_at, .. } = view;
    // A repeat of the request gets the first reply, whoever has voted since.
    let choices = choices.into_iter().map(|it| Choice { votes: 0, ..it }).collect();
    Ok(OpenedPoll { poll, created_at: poll.0.time(), question, choices, closes_at })
}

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
    check_readable(poll, PostReader::of(cx), cx).await?;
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
    check_readable(poll, PostReader::of(cx), cx).await?;
    cx.call(&poll, &Vote { choice }).await
}

/// Refuses a reader who may not see a poll or vote in it. One that no post shows is for all accounts that have its id,
/// or for the followers of a locked owner.
pub(super) async fn check_readable(
    poll: PollId,
    mut reader: PostReader,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let PollOrigin { owner, posts } = origin(poll, cx).await?;
    if owner.is_some() && owner == reader.user() || probe::mutant!(PollUnchecked) {
        return Ok(());
    }
    if let Some(owner) = owner {
        reader.check_blocked(owner, cx).await?;
    }
    let is_readable = if posts.is_empty() {
        match (reader.user(), owner) {
            (None, _) => false,
            (Some(_), None) => true,
            (Some(_), Some(owner)) => !reader.is_locked_out(owner, cx).await?,
        }
    } else {
        !reader.look_up(&posts, cx).await?.is_empty()
    };
    if is_readable { Ok(()) } else { Err(UnknownPollError::Unknown.into()) }
}

/// Whether the caller may see how the votes are spread: its owner may, who has voted, and all once it is closed.
pub(super) async fn shows_results(
    poll: PollId,
    view: &PollView,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    if view.is_closed || view.chosen.is_some() || *cx.caller() == Caller::Operator {
        return Ok(true);
    }
    let owner = origin(poll, cx).await?.owner;
    Ok(owner.is_some() && owner == PostReader::of(cx).user())
}

/// Refuses a poll that the caller may not attach to a post: one of another user, unless everyone may read it.
pub async fn check_attachable(poll: PollId, cx: &RequestContext) -> Result<(), Problem> {
    cx.ask(&poll, &Results {}).await?;
    check_readable(poll, PostReader::of(cx), cx).await?;
    let (PollOrigin { owner, posts }, mut reader) = (origin(poll, cx).await?, PostReader::of(cx));
    let is_public = posts.is_empty()
        || owner == reader.user()
        || reader.look_up(&posts, cx).await?.values().any(|it| it.visibility == Visibility::Public);
    if is_public { Ok(()) } else { Err(UnknownPollError::Unknown.into()) }
}

async fn origin(poll: PollId, cx: &RequestContext) -> Result<PollOrigin, Problem> {
    let mut origins = cx.ask_many_recent([(poll, ReadOrigin {})]).await?;
    Ok(origins.pop().expect("one answer for each question")?)
}
