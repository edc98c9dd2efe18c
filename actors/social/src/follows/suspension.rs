//! Follower entity: follows stay during a suspension, but are counted on neither side.

use base::accounts::api::UserId;
use base::suspension::{Mark, Sweep};
use entity::{Context, Handle, Never, data};

use crate::follows::api::REQUESTED_MAX;
use crate::follows::follower::{Follower, Follows};
use crate::follows::notices;
use crate::follows::requests::Requested;
use crate::notifications::api::mark_actor;
use crate::posts::api::{AuthorId, MarkFollower};

/// Tells the followed users of a suspension of this one, or of its end.
#[data]
pub struct SweepFollows {
    /// How far it has come.
    pub sweep: Sweep,
}

/// Leaves a followed user out of the count, or counts them again.
#[data]
pub struct MarkFollowed {
    /// Whom it concerns.
    pub mark: Mark,
}

impl Handle<SweepFollows> for Follower {
    fn handle(&mut self, all: SweepFollows, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let next = |sweep| SweepFollows { sweep };
        let rows = all.sweep.page::<Follows, _, _>(UserId, |it| it.0, next, cx);
        let mark = all.sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| AuthorId(it.0)), &MarkFollower { mark });
        if all.sweep.before.is_none() {
            for (user, _) in cx.scan_all::<Requested>(REQUESTED_MAX as usize) {
                mark_actor(user, notices::requested(mark.user), mark.is_suspended, cx);
            }
        }
        Ok(())
    }
}

impl Handle<MarkFollowed> for Follower {
    fn handle(&mut self, followed: MarkFollowed, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Mark { user, is_suspended } = followed.mark;
        if let Some(since) = cx.get::<Follows>(&user)
            && followed.mark.store(cx)
        {
            mark_actor(cx.key().0, notices::accepted(user, since.time), is_suspended, cx);
        }
        Ok(())
    }
}
