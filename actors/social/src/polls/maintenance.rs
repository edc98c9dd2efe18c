//! The effects of a deleted or suspended account on polls, and the migration of older polls.
//!
//! The votes of a suspended account stay, but are not counted.

use base::accounts::api::UserId;
use base::closing::{PAUSE, go_on};
use base::suspension::{SuspensionMark, SuspensionSweep, forget_suspension, unmark};
use entity::builtin::prelude::*;

use crate::polls::poll::{
    Changes, Close, Opened, Origin, POSTS_MAX, Poll, PollEvent, PollId, PollOrigin, PollOwner,
    Vote, VotedIn, Votes,
};
use crate::posts::api::{PostId, PostRef};

/// Most rows of each table removed by one command.
const PAGE: usize = 100;

#[handlers(maintenance)]
impl PollOwner {
    /// Closes and erases all polls of the user, and erases the user's votes, page by page, because the account was deleted.
    #[command(2, frees_space, json)]
    fn close_all_polls(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were in flight during the first.
        is_last: bool,
    ) {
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
        go_on(opened.len() + voted.len() > 0, is_last, |is_last| CloseAllPolls { is_last }, cx);
    }

    /// Tells the polls in which the user has voted of a suspension, or of its end.
    #[command(4, json)]
    fn sweep_votes(
        &mut self,
        cx: &mut Context,
        /// The progress of the sweep.
        sweep: SuspensionSweep,
    ) {
        let next = |sweep| SweepVotes { sweep };
        let rows = sweep.page::<VotedIn, _, _>(PollId, |it| it.0, next, cx);
        let mark = sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| it.0), &MarkVoter { mark });
    }
}

#[handlers(maintenance)]
impl Poll {
    /// Erases the poll with its votes, page by page, because its owner's account was deleted.
    #[command(4, frees_space, json)]
    fn erase_poll(&mut self, cx: &mut Context) {
        *self = Self::default();
        cx.remove::<Origin>(&());
        let votes = cx.scan_all::<Votes>(PAGE);
        for (voter, _) in &votes {
            cx.remove::<Votes>(voter);
            unmark(*voter, cx);
        }

        if votes.len() + cx.forget::<Changes>(PAGE) > 0 {
            cx.wake_at(cx.now() + PAUSE, &ErasePoll {});
        }
    }

    /// Takes a vote out of the poll, because the voter's account was deleted. A repeat changes nothing.
    #[command(5, frees_space, json)]
    fn erase_vote(
        &mut self,
        cx: &mut Context,
        /// Whose.
        voter: UserId,
    ) {
        let Some(Vote { choice }) = cx.get::<Votes>(&voter) else { return };

        cx.remove::<Votes>(&voter);
        // A poll that is being erased has no choices any more.
        if !unmark(voter, cx)
            && let Some(chosen) = self.choices.get_mut(usize::from(choice))
        {
            chosen.votes -= 1;
            cx.append::<Changes>(&PollEvent::Voted { choice, votes: chosen.votes });
        }
    }

    /// Leaves a vote out of the results, or counts it again.
    #[command(9, json)]
    fn mark_voter(
        &mut self,
        cx: &mut Context,
        /// The voter, and whether they are suspended.
        mark: SuspensionMark,
    ) {
        if let Some(Vote { choice }) = cx.get::<Votes>(&mark.user)
            && let Some(chosen) = self.choices.get_mut(usize::from(choice))
            && mark.store(cx)
        {
            chosen.votes = if mark.is_suspended { chosen.votes - 1 } else { chosen.votes + 1 };
            cx.append::<Changes>(&PollEvent::Voted { choice, votes: chosen.votes });
        }
    }

    /// Tells a poll of an earlier release its owner, and adds posts that show it. A repeat changes nothing.
    #[command(8, json)]
    fn backfill_origin(
        &mut self,
        cx: &mut Context,
        /// Who has opened it.
        owner: UserId,
        /// Posts of the owner, at most [`POSTS_MAX`].
        posts: Vec<PostId>,
    ) {
        // The poll was erased with its owner's account.
        if self.choices.is_empty() {
            return;
        }

        let mut all = self.read_origin(cx).posts;
        all.extend(posts.into_iter().map(|post| PostRef { author: owner, post }));
        all.sort_unstable_by_key(|it| it.post);
        all.dedup();
        all.drain(..all.len().saturating_sub(POSTS_MAX));
        cx.put::<Origin>(&(), &PollOrigin { owner: Some(owner), posts: all });
    }
}
