//! The access rule of polls: a poll is for the readers of the posts to which its owner has attached it.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::polls::poll::Poll;
use crate::polls::types::{PollId, PollView, Results, UnknownPollError};
use crate::posts::api::{PostRef, Reader, Visibility};

/// Most posts that a poll remembers. Readers of earlier ones lose it.
pub const POSTS_MAX: usize = 16;

/// Whose a poll is, and which posts show it.
#[data]
#[derive(Default)]
pub struct PollOrigin {
    /// Who has opened it. Older polls do not know until the backfill, and are for every account.
    pub owner: Option<UserId>,
    /// Posts of the owner, the latest last, at most [`POSTS_MAX`]. Deleted ones stay, and grant no access.
    pub posts: Vec<PostRef>,
}

tables! {
    /// Has the one row with the origin of the poll.
    3: pub Origin "origin": () => PollOrigin;
}

#[handlers(access)]
impl Poll {
    /// Notes that a post shows the poll. Posts of others than its owner do not count.
    #[command(6, json)]
    fn note_attached(
        &mut self,
        cx: &mut Context,
        /// Which post.
        to: PostRef,
    ) {
        let origin = cx.get::<Origin>(&()).filter(|it| it.owner == Some(to.author));
        let Some(mut origin) = origin else { return };

        origin.posts.push(to);
        origin.posts.drain(..origin.posts.len().saturating_sub(POSTS_MAX));
        cx.put::<Origin>(&(), &origin);
    }

    /// Asks whose the poll is, and which posts show it.
    #[query(2, json)]
    fn read_origin(&self, cx: &Context) -> PollOrigin {
        cx.get::<Origin>(&()).unwrap_or_default()
    }
}

/// Refuses a reader who may not see a poll or vote in it. One that no post shows is for all accounts that have its id,
/// or for the followers of a locked owner.
pub(super) async fn check_readable(
    poll: PollId,
    mut reader: Reader,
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
        reader.user().is_some()
            && owner.map_or(Ok(true), |it| reader.is_locked_out(it, cx).await.map(|it| !it))?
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
    Ok(owner.is_some() && owner == Reader::of(cx).await.user())
}

/// Refuses a poll that the caller may not attach to a post: one of another user, unless everyone may read it.
///
/// # Errors
///
/// [`UnknownPollError`] or [`BlockedError`](crate::blocks::api::BlockedError).
pub async fn check_attachable(poll: PollId, cx: &RequestContext) -> Result<(), Problem> {
    cx.ask(&poll, &Results {}).await?;
    check_readable(poll, Reader::of(cx).await, cx).await?;
    let (PollOrigin { owner, posts }, mut reader) = (origin(poll, cx).await?, Reader::of(cx).await);
    let is_public = posts.is_empty()
        || owner == reader.user()
        || reader.look_up(&posts, cx).await?.values().any(|it| it.visibility == Visibility::Public);
    if is_public { Ok(()) } else { Err(UnknownPollError::Unknown.into()) }
}

async fn origin(poll: PollId, cx: &RequestContext) -> Result<PollOrigin, Problem> {
    let mut origins = cx.ask_many_recent([(poll, ReadOrigin {})]).await?;
    Ok(origins.pop().expect("one answer for each question")?)
}
