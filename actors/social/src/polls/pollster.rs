//! Pollster entity: the polls that one user has opened or voted in, and what a deletion or suspension of the account does
//! to them.

use base::accounts::api::UserId;
use base::closing::{PAUSE, go_on};
use base::page::{PageLimit, page};
use base::suspension::{Mark, Suspension, Sweep, forget_suspension, unmark};
use entity::builtin::prelude::*;

use crate::polls::access::Origin;
use crate::polls::channel::PollEvent;
use crate::polls::poll::{Changes, Close, Poll, Votes};
use crate::polls::types::{
    CloseAllPolls, ErasePoll, MY_POLLS_MAX, NoteOpened, NoteVoted, PollId, PollList, PollsterId,
    Vote,
};

/// A user as the owner of polls and as a voter; all of it is in tables.
#[data]
#[derive(Default)]
pub struct Pollster {}

tables! {
    /// The polls that the user has opened.
    1: pub Opened "opened": PollId => ();
    /// The polls that the user has voted in.
    2: pub VotedIn "voted_in": PollId => ();
}

#[actor(
    "polls.pollster", key = PollsterId, tables(Opened, VotedIn, Suspension), inspection = Restricted
)]
impl Pollster {
    #[command(1)]
    fn note_opened(&mut self, opened: NoteOpened, cx: &mut Context) {
        cx.put::<Opened>(&opened.poll, &());
    }

    #[command(3)]
    fn note_voted(&mut self, voted: NoteVoted, cx: &mut Context) {
        cx.put::<VotedIn>(&voted.poll, &());
    }

    /// Asks which polls the user has opened, the latest first.
    #[query(1, json)]
    fn my_polls(&self, cx: &Context) -> PollList {
        let rows = cx.scan_back::<Opened>(&PollId::MAX, MY_POLLS_MAX);
        PollList { items: rows.into_iter().map(|(poll, ())| poll).collect() }
    }

    #[query(2)]
    fn page_polls(&self, asked: PagePolls, cx: &Context) -> PollsPage {
        latest::<Opened>(&asked, cx)
    }

    /// Asks for the polls that the user has voted in, the latest first.
    #[query(3, json)]
    fn page_voted_polls(
        &self,
        cx: &Context,
        /// Which page.
        page: PagePolls,
    ) -> PollsPage {
        latest::<VotedIn>(&page, cx)
    }

    #[command(2, frees_space)]
    fn close_all_polls(&mut self, all: CloseAllPolls, cx: &mut Context) {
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
    }

    #[command(4)]
    fn sweep_votes(&mut self, all: SweepVotes, cx: &mut Context) {
        let next = |sweep| SweepVotes { sweep };
        let rows = all.sweep.page::<VotedIn, _, _>(PollId, |it| it.0, next, cx);
        let mark = all.sweep.mark(cx.key().0);
        cx.send_many(rows.into_iter().map(|it| it.0), &MarkVoter { mark });
    }
}

// Pollster entity: all polls of a user, page by page.

/// Asks for the polls that the user has opened, the latest first.
#[data(json)]
pub struct PagePolls {
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<PollId>,
    /// Most polls wanted.
    pub limit: PageLimit,
}

/// Some of the polls that a user has opened or voted in.
#[data]
pub struct PollsPage {
    /// The latest first, at most as many as wanted.
    pub polls: Vec<PollId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PollId>,
}

fn latest<T: Table<Key = PollId>>(asked: &PagePolls, view: &Context<'_, Pollster>) -> PollsPage {
    let (before, items_max) = (asked.before.unwrap_or(PollId::MAX), asked.limit.items());
    let (rows, next) = page(view.scan_back::<T>(&before, items_max + 1), items_max);
    PollsPage { polls: rows.into_iter().map(|it| it.0).collect(), next }
}

// Removal of the polls and votes of a deleted account.

/// Most rows of each table removed by one command.
const PAGE: usize = 100;

#[handlers(pollster)]
impl Poll {
    #[command(4, frees_space)]
    fn erase_poll(&mut self, erase: ErasePoll, cx: &mut Context) {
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
        /// Whom it concerns.
        mark: Mark,
    ) {
        if let Some(Vote { choice }) = cx.get::<Votes>(&mark.user)
            && let Some(chosen) = self.choices.get_mut(usize::from(choice))
            && mark.store(cx)
        {
            chosen.votes = if mark.is_suspended { chosen.votes - 1 } else { chosen.votes + 1 };
            cx.append::<Changes>(&PollEvent::Voted { choice, votes: chosen.votes });
        }
    }
}

// The votes of a suspended account stay, but are not counted.

/// Tells the polls in which the user has voted of a suspension, or of its end.
#[data(json)]
pub struct SweepVotes {
    /// How far it has come.
    pub sweep: Sweep,
}
