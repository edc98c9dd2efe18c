//! The event of a poll's end, in pages of voters.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Context, Handle, Never, data, event};

use crate::polls::access::{Origin, PollOrigin};
use crate::polls::api::PollId;
use crate::polls::poll::{Poll, Votes};
use crate::posts::api::PostRef;

/// Most voters in one [`PollEnded`]: receivers send a message to each.
pub const ENDED_VOTERS_MAX: usize = 250;

event! {
    PollEnded "polls.ended"
}

/// The time of a poll is over. A poll with many voters has several of these events.
#[data]
pub struct PollEnded {
    /// The poll.
    pub poll: PollId,
    /// Who has opened it.
    pub owner: UserId,
    /// The owner's latest post that shows it.
    pub post: Option<PostRef>,
    /// Some of the voters, at most [`ENDED_VOTERS_MAX`].
    pub voters: Vec<UserId>,
}

/// Publishes the end of the poll for the next voters. The poll sends this to itself.
#[data]
pub struct AnnounceEnd {
    /// Begins behind this voter, with the first when not given.
    pub after: Option<UserId>,
}

impl Handle<AnnounceEnd> for Poll {
    fn handle(&mut self, announce: AnnounceEnd, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some(PollOrigin { owner: Some(owner), mut posts }) = cx.get::<Origin>(&()) else {
            return Ok(());
        };
        let from = announce.after.map_or(UserId::MIN, UserId::next);
        let (rows, next) = page(cx.scan::<Votes>(&from, ENDED_VOTERS_MAX + 1), ENDED_VOTERS_MAX);

        let (poll, voters) = (cx.key(), rows.into_iter().map(|(voter, _)| voter).collect());
        cx.publish(&PollEnded { poll, owner, post: posts.pop(), voters });
        if next.is_some() {
            cx.send(&poll, &AnnounceEnd { after: next });
        }
        Ok(())
    }
}
