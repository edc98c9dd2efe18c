//! Removal of the polls and votes of a deleted account.

use base::closing::{PAUSE, go_on};
use base::suspension::{forget_suspension, unmark};
use entity::{Context, Handle, Never};

use crate::polls::access::Origin;
use crate::polls::api::{Close, CloseAllPolls, ErasePoll, EraseVote, Vote};
use crate::polls::channel::PollEvent;
use crate::polls::poll::{Changes, Poll, Votes};
use crate::polls::pollster::{Opened, Pollster, VotedIn};

/// Most rows of each table removed by one command.
const PAGE: usize = 100;

impl Handle<CloseAllPolls> for Pollster {
    fn handle(&mut self, all: CloseAllPolls, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (opened, voted) = (cx.scan_all::<Opened>(PAGE), cx.scan_all::<VotedIn>(PAGE));
        for (poll, ()) in &opened {
            cx.remove::<Opened>(poll);
            cx.send(poll, &Close {});
            cx.send(poll, &ErasePoll {});
        }
        for (poll, ()) in &voted {
            cx.remove::<VotedIn>(poll);
            cx.send(poll, &EraseVote { voter: cx.key().0 });
        }

        forget_suspension(cx);
        go_on(opened.len() + voted.len() > 0, all.is_last, |is_last| CloseAllPolls { is_last }, cx);
        Ok(())
    }
}

impl Handle<ErasePoll> for Poll {
    fn handle(&mut self, erase: ErasePoll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        *self = Self::default();
        cx.remove::<Origin>(&());
        let votes = cx.scan_all::<Votes>(PAGE);
        for (voter, _) in &votes {
            cx.remove::<Votes>(voter);
            unmark(*voter, cx);
        }

        if votes.len() + cx.forget::<Changes>(PAGE) > 0 {
            cx.wake_at(cx.now() + PAUSE, &erase);
        }
        Ok(())
    }
}

impl Handle<EraseVote> for Poll {
    fn handle(&mut self, erase: EraseVote, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some(Vote { choice }) = cx.get::<Votes>(&erase.voter) else { return Ok(()) };

        cx.remove::<Votes>(&erase.voter);
        // A poll that is being erased has no choices any more.
        if !unmark(erase.voter, cx)
            && let Some(chosen) = self.choices.get_mut(usize::from(choice))
        {
            chosen.votes -= 1;
            cx.append::<Changes>(&PollEvent::Voted { choice, votes: chosen.votes });
        }
        Ok(())
    }
}
