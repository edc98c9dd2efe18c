//! Live channel of a poll.

use entity::builtin::prelude::*;

use crate::polls::operations::{check_readable, shows_results};
use crate::polls::poll::{Changes, Poll, PollEvent, PollId, Results};
use crate::posts::api::PostReader;

/// The channel `poll:POLL`.
#[derive(Debug)]
pub enum PollChannel {}

impl Channel for PollChannel {
    const NAME: &'static str = "poll";
    const KEY: &'static str = "poll";
    const ABOUT: &'static str =
        "The votes of a poll as they are counted, and its end, for its owner and its voters.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Poll;
    type Stream = Changes;
    type Shown = PollEvent;

    async fn show(items: &[PollEvent], _: &RequestContext) -> Result<Vec<PollEvent>, Problem> {
        Ok(items.to_vec())
    }

    async fn authorizes(poll: &PollId, cx: &RequestContext) -> Result<bool, Problem> {
        check_readable(*poll, PostReader::cached(cx), cx).await?;
        let recent = cx.ask_recent_as_caller(*poll, Results {}).await?;
        if let Ok(view) = recent
            && shows_results(*poll, &view, cx).await?
        {
            return Ok(true);
        }
        // The caller may have voted a moment ago.
        shows_results(*poll, &cx.ask(poll, &Results {}).await?, cx).await
    }
}
