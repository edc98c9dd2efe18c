//! The likes and shares of a suspended account keep their rows in [`Users`], but leave [`Latest`] and the totals.

use base::suspension::{Mark, Sweep};
use entity::{Context, Handle, Never, data};

use crate::notifications::api::mark_actor;
use crate::posts::api::PostId;
use crate::reactions::api::Reaction;
use crate::reactions::notices::notice;
use crate::reactions::post::{Latest, Place, ReactedPost, Users};
use crate::reactions::reactor::{Given, GivenLatest, Reactor};

/// Tells the posts to which the user has reacted of a suspension, or of its end.
#[data]
pub struct SweepReactions {
    /// How far it has come.
    pub sweep: Sweep,
}

/// Leaves a user's like and share out of the counts, or counts them again. It publishes no event.
#[data]
pub struct MarkReactor {
    /// Whom it concerns.
    pub mark: Mark,
}

impl Handle<SweepReactions> for Reactor {
    fn handle(&mut self, all: SweepReactions, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (key, next) = (|id| (PostId(id), Reaction::Like), |sweep| SweepReactions { sweep });
        let mut rows = all.sweep.page::<Given, _, _>(key, |(post, _)| post.0, next, cx);
        let mark = all.sweep.mark(cx.key().0);
        for &((_, reaction), Place { id }) in &rows {
            let Some(of) = cx.get::<GivenLatest>(&(reaction, id)) else { continue };
            let category = match reaction {
                Reaction::Like => "like",
                Reaction::Share => "share",
                Reaction::Bookmark => continue,
            };
            let notice = notice(category, of.author, of.post, mark.user);
            mark_actor(of.author, notice, mark.is_suspended, cx);
        }
        rows.dedup_by_key(|((post, _), _)| *post);
        cx.send_many(rows.into_iter().map(|((post, _), _)| post), &MarkReactor { mark });
        Ok(())
    }
}

impl Handle<MarkReactor> for ReactedPost {
    fn handle(&mut self, reactor: MarkReactor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (Mark { user, is_suspended }, before) = (reactor.mark, self.totals);
        for reaction in [Reaction::Like, Reaction::Share] {
            let Some(Place { id }) = cx.get::<Users>(&(reaction, user)) else { continue };
            if is_suspended {
                self.uncount(reaction, id, cx);
            } else if cx.get::<Latest>(&(reaction, id)).is_none() {
                *self.totals.of(reaction) += 1;
                cx.put::<Latest>(&(reaction, id), &user);
            }
        }
        if self.totals != before && !self.is_deleted {
            self.counted(cx);
        }
        Ok(())
    }
}
