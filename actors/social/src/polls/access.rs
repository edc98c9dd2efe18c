//! The access rule of polls: a poll is for the readers of the posts to which its owner has attached it.

use base::accounts::api::UserId;
use entity::{Answer, Caller, Context, Handle, Never, Operating, Stop, Table, data};

use crate::polls::api::{PollId, PollView, Results, UnknownPollError};
use crate::polls::poll::Poll;
use crate::posts::api::{PostRef, Reader, Visibility};

/// Most posts that a poll remembers. Readers of earlier ones lose it.
pub const POSTS_MAX: usize = 16;

/// Notes that a post shows the poll. Posts of others than its owner do not count.
#[data]
pub struct NoteAttached {
    /// Which post.
    pub to: PostRef,
}

/// Asks whose the poll is, and which posts show it.
#[data]
pub struct ReadOrigin {}

/// Whose a poll is, and which posts show it.
#[data]
#[derive(Default)]
pub struct PollOrigin {
    /// Who has opened it. Older polls do not know until the backfill, and are for every account.
    pub owner: Option<UserId>,
    /// Posts of the owner, the latest last, at most [`POSTS_MAX`]. Deleted ones stay, and grant no access.
    pub posts: Vec<PostRef>,
}

/// Has the one row with the origin of the poll.
pub enum Origin {}

impl Table for Origin {
    const NAME: &'static str = "origin";
    const TAG: u8 = 3;
    type Key = ();
    type Row = PollOrigin;
}

impl Handle<NoteAttached> for Poll {
    fn handle(&mut self, note: NoteAttached, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let origin = cx.get::<Origin>(&()).filter(|it| it.owner == Some(note.to.author));
        let Some(mut origin) = origin else { return Ok(()) };

        origin.posts.push(note.to);
        origin.posts.drain(..origin.posts.len().saturating_sub(POSTS_MAX));
        cx.put::<Origin>(&(), &origin);
        Ok(())
    }
}

impl Answer<ReadOrigin> for Poll {
    fn answer(&self, _: ReadOrigin, view: &Context<'_, Self>) -> Result<PollOrigin, Never> {
        Ok(view.get::<Origin>(&()).unwrap_or_default())
    }
}

/// Refuses a reader who may not see a poll or vote in it. One that no post shows is for all accounts that have its id,
/// or for the followers of a locked owner.
pub(super) fn check_readable(
    poll: PollId,
    mut reader: Reader,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let PollOrigin { owner, posts } = origin(poll, cx)?;
    if owner.is_some() && owner == reader.user() || probe::mutant!(PollUnchecked) {
        return Ok(());
    }
    if let Some(owner) = owner {
        reader.check_blocked(owner, cx)?;
    }
    let is_readable = if posts.is_empty() {
        reader.user().is_some()
            && owner.map_or(Ok(true), |it| reader.is_locked_out(it, cx).map(|it| !it))?
    } else {
        !reader.look_up(&posts, cx)?.is_empty()
    };
    if is_readable { Ok(()) } else { Err(UnknownPollError::Unknown.into()) }
}

/// Whether the caller may see how the votes are spread: its owner may, who has voted, and all once it is closed.
pub(super) fn shows_results(
    poll: PollId,
    view: &PollView,
    cx: &mut Operating<'_>,
) -> Result<bool, Stop> {
    if view.is_closed || view.chosen.is_some() || *cx.caller() == Caller::Operator {
        return Ok(true);
    }
    let owner = origin(poll, cx)?.owner;
    Ok(owner.is_some() && owner == Reader::of(cx).user())
}

/// Refuses a poll that the caller may not attach to a post: one of another user, unless everyone may read it.
///
/// # Errors
///
/// [`Stop::Suspended`], then perhaps [`UnknownPollError`] or [`BlockedError`](crate::blocks::api::BlockedError).
pub fn check_attachable(poll: PollId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    cx.ask(&poll, &Results {})??;
    check_readable(poll, Reader::of(cx), cx)?;
    let (PollOrigin { owner, posts }, mut reader) = (origin(poll, cx)?, Reader::of(cx));
    let is_public = posts.is_empty()
        || owner == reader.user()
        || reader.look_up(&posts, cx)?.values().any(|it| it.visibility == Visibility::Public);
    if is_public { Ok(()) } else { Err(UnknownPollError::Unknown.into()) }
}

fn origin(poll: PollId, cx: &mut Operating<'_>) -> Result<PollOrigin, Stop> {
    let mut origins = cx.ask_many_recent([(poll, ReadOrigin {})])?;
    Ok(origins.pop().expect("one answer for each question")?)
}
