//! The votes of a suspended account stay, but are not counted.

use base::suspension::{Mark, Sweep};
use entity::{Context, Handle, Never, data};

use crate::polls::api::{PollId, Vote};
use crate::polls::channel::PollEvent;
use crate::polls::poll::{Changes, Poll, Votes};
use crate::polls::pollster::{Pollster, VotedIn};

/// Tells the polls in which the user has voted of a suspension, or of its end.
#[data]
pub struct SweepVotes {
    /// How far it has come.
    pub sweep: Sweep,
}

/// Leaves a vote out of the results, or counts it again.
#[data]
pub struct MarkVoter {
    /// Whom it concerns.
    pub mark: Mark,
}

impl Handle<SweepVotes> for Pollster {
    fn handle(&mut self, all: SweepVotes, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let next = |sweep| SweepVotes { sweep };
        let rows = all.sweep.page::<VotedIn, _, _>(PollId, |it| it.0, next, cx);
        let mark = all.sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| it.0), &MarkVoter { mark });
        Ok(())
    }
}

impl Handle<MarkVoter> for Poll {
    fn handle(&mut self, voter: MarkVoter, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let mark = voter.mark;
        if let Some(Vote { choice }) = cx.get::<Votes>(&mark.user)
            && let Some(chosen) = self.choices.get_mut(usize::from(choice))
            && mark.store(cx)
        {
            chosen.votes = if mark.is_suspended { chosen.votes - 1 } else { chosen.votes + 1 };
            cx.append::<Changes>(&PollEvent::Voted { choice, votes: chosen.votes });
        }
        Ok(())
    }
}
