//! Poll entity: its votes, and the event and notices of its end.

use std::collections::BTreeSet;
use std::time::Duration;

use base::accounts::api::UserId;
use base::page::page;
use base::suspension::{Marked, MarkedCount};
use base::text::is_blank;
use entity::builtin::prelude::*;

use crate::notifications::api::{InboxId, Notice, Notify, Subject};
use crate::polls::access::{Origin, PollOrigin};
use crate::polls::channel::PollEvent;
use crate::polls::open_poll::OpenPoll;
use crate::polls::types::{
    CHANGES_MAX, CHOICES_MAX, CHOICES_MIN, Choice, LASTING_SECONDS_MAX, NoteOpened, NoteVoted,
    Open, OpenError, PollId, PollView, PollsterId, Results, TEXT_CHARS_MAX, UnknownPollError, Vote,
    VoteError,
};
use crate::posts::api::PostRef;

/// A poll. It has no choices until it is opened.
#[data(json)]
#[derive(Default)]
pub struct Poll {
    question: String,
    pub(super) choices: Vec<Choice>,
    closes_at: Time,
    is_closed: bool,
}

tables! {
    /// Who has voted, and for which choice.
    1: pub Votes "votes": UserId => Vote;
}

streams! {
    /// What has changed lately.
    2: pub Changes "changes": [PollEvent; CHANGES_MAX];
}

#[actor(
    "polls.poll", key = PollId, tables(Votes, Origin, Marked, MarkedCount), streams(Changes),
    inspection = Restricted, handlers(access, migration, pollster)
)]
impl Poll {
    #[command(1)]
    fn open(&mut self, open: Open, cx: &mut Context) -> Result<(), OpenError> {
        open.poll.check()?;
        if !self.choices.is_empty() {
            return Ok(());
        }

        let OpenPoll { question, choices, lasting_seconds } = open.poll;
        self.question = question;
        self.choices = choices.into_iter().map(|text| Choice { text, votes: 0 }).collect();
        self.closes_at = cx.now() + Duration::from_secs(lasting_seconds.into());

        cx.put::<Origin>(&(), &PollOrigin { owner: Some(open.owner), posts: Vec::new() });
        cx.wake_at(self.closes_at, &Close {});
        cx.send(&PollsterId(open.owner), &NoteOpened { poll: cx.key() });
        Ok(())
    }

    #[command(2)]
    fn vote(&mut self, vote: Vote, cx: &mut Context) -> Result<(), VoteError> {
        let Caller::Account(voter) = *cx.caller() else { return Err(VoteError::NoAccount) };
        let voter = UserId(voter);
        if self.choices.is_empty() {
            return Err(VoteError::Unknown);
        }
        if self.is_closed {
            return Err(VoteError::Closed);
        }
        let has_voted = cx.get::<Votes>(&voter).is_some();
        if has_voted && !probe::mutant!(VotesRepeated) {
            return Err(VoteError::Voted);
        }
        let Vote { choice } = vote;
        let chosen = self.choices.get_mut(usize::from(choice)).ok_or(VoteError::Choice)?;

        chosen.votes += 1;
        let event = PollEvent::Voted { choice, votes: chosen.votes };
        cx.put::<Votes>(&voter, &vote);
        cx.append::<Changes>(&event);
        cx.send(&PollsterId(voter), &NoteVoted { poll: cx.key() });
        Ok(())
    }

    /// Closes the poll. It tells itself so when its time is over. A repeat changes nothing.
    #[command(3, json)]
    fn close(&mut self, cx: &mut Context) -> Result<(), Never> {
        if !self.is_closed && !self.choices.is_empty() {
            self.is_closed = true;
            self.closes_at = self.closes_at.min(cx.now());
            cx.append::<Changes>(&PollEvent::Closed);
            // Not when the account of its owner is deleted.
            if *cx.caller() == Caller::Itself {
                self.handle(AnnounceEnd { after: None }, cx)?;
            }
        }
        Ok(())
    }

    #[query(1)]
    fn results(&self, _: Results, cx: &Context) -> Result<PollView, UnknownPollError> {
        if self.choices.is_empty() {
            return Err(UnknownPollError::Unknown);
        }
        let chosen = match *cx.caller() {
            Caller::Account(reader) => cx.get::<Votes>(&UserId(reader)),
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => None,
        };
        let Self { question, choices, closes_at, is_closed } = self.clone();
        let chosen = chosen.map(|it| it.choice);
        Ok(PollView { question, choices, closes_at, is_closed, chosen })
    }

    /// Publishes the end of the poll for the next voters. The poll sends this to itself.
    #[command(7, json)]
    fn announce_end(
        &mut self,
        cx: &mut Context,
        /// Begins behind this voter, with the first when not given.
        after: Option<UserId>,
    ) {
        let Some(PollOrigin { owner: Some(owner), mut posts }) = cx.get::<Origin>(&()) else {
            return;
        };
        let from = after.map_or(UserId::MIN, UserId::next);
        let (rows, next) = page(cx.scan::<Votes>(&from, ENDED_VOTERS_MAX + 1), ENDED_VOTERS_MAX);

        let (poll, voters) = (cx.key(), rows.into_iter().map(|(voter, _)| voter).collect());
        cx.publish(&PollEnded { poll, owner, post: posts.pop(), voters });
        if next.is_some() {
            cx.send(&poll, &AnnounceEnd { after: next });
        }
    }
}

impl OpenPoll {
    fn check(&self) -> Result<(), OpenError> {
        for text in self.choices.iter().chain([&self.question]) {
            match text.chars().count() {
                1..=TEXT_CHARS_MAX if is_blank(text) => return Err(OpenError::TextBlank),
                1..=TEXT_CHARS_MAX => {}
                chars => return Err(OpenError::TextSize { chars: chars as u64 }),
            }
        }
        let count = self.choices.len();
        if !(CHOICES_MIN..=CHOICES_MAX).contains(&count) {
            return Err(OpenError::ChoiceCount { count: count as u64 });
        }
        let distinct: BTreeSet<String> =
            self.choices.iter().map(|it| it.trim().to_lowercase()).collect();
        if distinct.len() < count {
            return Err(OpenError::ChoiceRepeated);
        }
        match self.lasting_seconds {
            1..=LASTING_SECONDS_MAX => Ok(()),
            seconds => Err(OpenError::Lasting { seconds }),
        }
    }
}

// The event of a poll's end, in pages of voters.

/// Most voters in one [`PollEnded`]: receivers send a message to each.
pub const ENDED_VOTERS_MAX: usize = 250;

event! {
    PollEnded "polls.ended"
}

/// The time of a poll is over. A poll with many voters has several of these events.
#[data(json)]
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

// Notices of polls: the owner and the voters hear of the end.

/// The owner is the actor for the voters, so that blocks and mutes apply. The key tells the owner once, however many
/// events a poll has. The notice has no text: a voter may have lost access to the question.
pub(super) fn ended(it: &PollEnded) -> Vec<(InboxId, Notify)> {
    let subject = it.post.map(|it| Subject { author: it.author, post: it.post });
    let own = Notice { subject, ..Notice::new("poll_ended", it.poll.to_string()) };
    let notice = Notice { actor: Some(it.owner), ..own.clone() };
    let voters = it.voters.iter().map(|voter| (InboxId(*voter), Notify { notice: notice.clone() }));
    voters.chain([(InboxId(it.owner), Notify { notice: own })]).collect()
}
