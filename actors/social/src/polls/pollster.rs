//! Pollster entity: the polls that one user has opened or voted in, and what a deletion or suspension of the account does
//! to them.

use base::closing::{PAUSE, go_on};
use base::page::{PageLimit, page};
use base::suspension::{Mark, Suspension, Sweep, forget_suspension, unmark};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::polls::access::Origin;
use crate::polls::api::{
    Close, CloseAllPolls, ErasePoll, EraseVote, MY_POLLS_MAX, MyPolls, NoteOpened, NoteVoted,
    PollId, PollList, Pollsters, Vote,
};
use crate::polls::channel::PollEvent;
use crate::polls::poll::{Changes, Poll, Votes};

/// A user as the owner of polls and as a voter; all of it is in tables.
#[data]
#[derive(Default)]
pub struct Pollster {}

impl Entity for Pollster {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Pollsters;
    type Tables = (Rows<Opened>, Rows<VotedIn>, Rows<Suspension>);
}

/// The polls that the user has opened.
pub enum Opened {}

impl Table for Opened {
    const NAME: &'static str = "opened";
    const TAG: u8 = 1;
    type Key = PollId;
    type Row = ();
}

/// The polls that the user has voted in.
pub enum VotedIn {}

impl Table for VotedIn {
    const NAME: &'static str = "voted_in";
    const TAG: u8 = 2;
    type Key = PollId;
    type Row = ();
}

impl Handle<NoteOpened> for Pollster {
    fn handle(&mut self, opened: NoteOpened, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Opened>(&opened.poll, &());
        Ok(())
    }
}

impl Handle<NoteVoted> for Pollster {
    fn handle(&mut self, voted: NoteVoted, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<VotedIn>(&voted.poll, &());
        Ok(())
    }
}

impl Answer<MyPolls> for Pollster {
    fn answer(&self, _: MyPolls, view: &Context<'_, Self>) -> Result<PollList, Never> {
        let rows = view.scan_back::<Opened>(&PollId::MAX, MY_POLLS_MAX);
        Ok(PollList { items: rows.into_iter().map(|(poll, ())| poll).collect() })
    }
}

// Pollster entity: all polls of a user, page by page.

/// Asks for the polls that the user has opened, the latest first.
#[data]
pub struct PagePolls {
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<PollId>,
    /// Most polls wanted.
    pub limit: PageLimit,
}

/// Asks for the polls that the user has voted in, the latest first.
#[data]
pub struct PageVotedPolls {
    /// Which page.
    pub page: PagePolls,
}

/// Some of the polls that a user has opened or voted in.
#[data]
pub struct PollsPage {
    /// The latest first, at most as many as wanted.
    pub polls: Vec<PollId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PollId>,
}

impl Answer<PagePolls> for Pollster {
    fn answer(&self, asked: PagePolls, view: &Context<'_, Self>) -> Result<PollsPage, Never> {
        Ok(latest::<Opened>(&asked, view))
    }
}

impl Answer<PageVotedPolls> for Pollster {
    fn answer(&self, asked: PageVotedPolls, view: &Context<'_, Self>) -> Result<PollsPage, Never> {
        Ok(latest::<VotedIn>(&asked.page, view))
    }
}

fn latest<T: Table<Key = PollId>>(asked: &PagePolls, view: &Context<'_, Pollster>) -> PollsPage {
    let (before, items_max) = (asked.before.unwrap_or(PollId::MAX), asked.limit.items());
    let (rows, next) = page(view.scan_back::<T>(&before, items_max + 1), items_max);
    PollsPage { polls: rows.into_iter().map(|it| it.0).collect(), next }
}

// Removal of the polls and votes of a deleted account.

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

// The votes of a suspended account stay, but are not counted.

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
