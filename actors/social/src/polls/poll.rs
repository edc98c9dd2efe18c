//! The two entities of polls: a `Poll` counts its votes and closes by a timer, and a `PollOwner` lists the polls that one
//! user has opened or voted in.

use std::collections::BTreeSet;
use std::time::Duration;

use base::accounts::api::UserId;
use base::page::PageLimit;
use base::suspension::{Marked, MarkedCount, Suspension};
use base::text::is_blank;
use entity::builtin::prelude::*;

use crate::notifications::api::{InboxId, Notice, Notify, Subject};
use crate::posts::api::PostRef;

/// Names a poll. Later polls have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct PollId(pub Id);

/// Names a user as the owner of polls. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct PollOwnerId(pub UserId);

entity::key! { PollId(Id) PollOwnerId(UserId) }

impl PollId {
    /// Sorts after every poll.
    pub const MAX: Self = Self(Id::MAX);
}

/// Fewest choices of a poll.
pub const CHOICES_MIN: usize = 2;

/// Most choices of a poll. Bounds what a poll has in its state.
pub const CHOICES_MAX: usize = 8;

/// Longest question, and longest choice, in characters.
pub const TEXT_CHARS_MAX: usize = 200;

/// Longest time that a poll takes votes, in seconds: a week.
pub const LASTING_SECONDS_MAX: u32 = 7 * 24 * 60 * 60;

/// Most polls in the answer to [`MyPolls`].
pub const MY_POLLS_MAX: usize = 100;

/// Most changes of a poll that are kept for clients that reconnect. Clients that missed more read it.
pub const CHANGES_MAX: u64 = 256;

/// Most posts that a poll remembers. Readers of earlier ones lose it.
pub const POSTS_MAX: usize = 16;

/// Most voters in one [`PollEnded`]: receivers send a message to each.
pub const ENDED_VOTERS_MAX: usize = 250;

/// A poll. It has no choices until it is opened.
#[data(json)]
#[derive(Default)]
pub struct Poll {
    question: String,
    pub(super) choices: Vec<Choice>,
    closes_at: Time,
    is_closed: bool,
}

/// A choice, and who has chosen it.
#[data(json)]
pub struct Choice {
    /// The choice, at most 200 characters.
    pub text: String,
    /// How many.
    pub votes: u32,
}

/// Votes. An account has one vote in a poll.
#[data(json)]
pub struct Vote {
    /// For which choice, counted from 0.
    pub choice: u8,
}

/// The owner of a poll, and the posts that show it.
#[data]
#[derive(Default)]
pub struct PollOrigin {
    /// Older polls have none until the backfill, and are for every account.
    pub owner: Option<UserId>,
    /// Posts of the owner, the latest last, at most [`POSTS_MAX`]. Deleted ones stay, and grant no access.
    pub posts: Vec<PostRef>,
}

/// A change of a poll.
#[data(json)]
#[derive(Copy)]
pub enum PollEvent {
    /// An account has voted, or was deleted with its vote.
    Voted {
        /// For which choice, counted from 0.
        choice: u8,
        /// How many votes it has now.
        votes: u32,
    },
    /// The poll takes no more votes.
    Closed,
}

tables! {
    /// The vote of each voter.
    1: pub Votes "votes": UserId => Vote;
    /// The one row with the owner of the poll and its posts.
    3: pub Origin "origin": () => PollOrigin;
}

streams! {
    /// The latest changes, for the live channel.
    2: pub Changes "changes": [PollEvent; CHANGES_MAX];
}

refusals! {
    /// Why a poll is not opened.
    pub OpenError {
        TextSize { chars: u64 } => 422 "poll_text_size" "A text has {chars} characters; use 1 to {TEXT_CHARS_MAX}.",
        ChoiceCount { count: u64 } => 422 "poll_choice_count" "There are {count} choices; give {CHOICES_MIN} to {CHOICES_MAX}.",
        Lasting { seconds: u32 } => 422 "poll_lasting" "The poll would last {seconds} seconds; let it last 1 to {LASTING_SECONDS_MAX}.",
        TextBlank => 422 "poll_text_blank" "A text has no visible character; write something.",
        ChoiceRepeated => 422 "poll_choice_repeated" "Two choices are the same; give different ones.",
    }

    /// Why there is nothing to say of a poll.
    pub UnknownPollError {
        Unknown => 404 "poll_unknown" "There is no such poll.",
    }

    /// Why a vote does not count.
    pub VoteError {
        Unknown => 404 "poll_unknown" "There is no such poll.",
        NoAccount => 403 "poll_no_account" "Only accounts can vote; log in.",
        Closed => 409 "poll_closed" "The poll is closed.",
        Choice => 422 "poll_choice" "There is no such choice; they are counted from 0.",
        Voted => 409 "poll_voted" "You have voted already; a vote cannot be changed.",
    }
}

#[actor(
    "polls.poll", key = PollId, tables(Votes, Origin, Marked, MarkedCount), streams(Changes),
    inspection = Restricted, handlers(maintenance)
)]
impl Poll {
    /// Opens the poll, which closes by itself, and notes it with its owner. A repeat changes nothing.
    #[command(1, json)]
    fn open(
        &mut self,
        cx: &mut Context,
        /// Who opens it.
        owner: UserId,
        /// What is asked, and for how long.
        poll: OpenPoll,
    ) -> Result<(), OpenError> {
        poll.check()?;
        if !self.choices.is_empty() {
            return Ok(());
        }

        let OpenPoll { question, choices, lasting_seconds } = poll;
        self.question = question;
        self.choices = choices.into_iter().map(|text| Choice { text, votes: 0 }).collect();
        self.closes_at = cx.now() + Duration::from_secs(lasting_seconds.into());

        cx.put::<Origin>(&(), &PollOrigin { owner: Some(owner), posts: Vec::new() });
        cx.wake_at(self.closes_at, &Close {});
        cx.send(&PollOwnerId(owner), &NoteOpened { poll: cx.key() });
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
        if cx.get::<Votes>(&voter).is_some() && !probe::mutant!(VotesRepeated) {
            return Err(VoteError::Voted);
        }
        let Vote { choice } = vote;
        let chosen = self.choices.get_mut(usize::from(choice)).ok_or(VoteError::Choice)?;

        chosen.votes += 1;
        let event = PollEvent::Voted { choice, votes: chosen.votes };
        cx.put::<Votes>(&voter, &vote);
        cx.append::<Changes>(&event);
        cx.send(&PollOwnerId(voter), &NoteVoted { poll: cx.key() });
        Ok(())
    }

    /// Closes the poll. It tells itself so when its time is over. A repeat changes nothing.
    #[command(3, json)]
    fn close(&mut self, cx: &mut Context) {
        if !self.is_closed && !self.choices.is_empty() {
            self.is_closed = true;
            self.closes_at = self.closes_at.min(cx.now());
            cx.append::<Changes>(&PollEvent::Closed);
            // The end is not announced when the poll closes because its owner's account is deleted.
            if *cx.caller() == Caller::Itself {
                self.announce_end(cx, None);
            }
        }
    }

    /// Notes that a post shows the poll. Posts of others than its owner do not count.
    #[command(6, json)]
    fn note_attached(
        &mut self,
        cx: &mut Context,
        /// Which post.
        to: PostRef,
    ) {
        let origin = cx.get::<Origin>(&()).filter(|it| it.owner == Some(to.author));
        let Some(mut origin) = origin else { return };

        origin.posts.push(to);
        origin.posts.drain(..origin.posts.len().saturating_sub(POSTS_MAX));
        cx.put::<Origin>(&(), &origin);
    }

    /// Publishes the end of the poll for the next voters. The poll sends this to itself.
    #[command(7, json)]
    fn announce_end(
        &mut self,
        cx: &mut Context,
        /// The page starts after this voter, or at the first when not given.
        after: Option<UserId>,
    ) {
        let Some(PollOrigin { owner: Some(owner), mut posts }) = cx.get::<Origin>(&()) else {
            return;
        };
        let Page { items, next } = cx.page::<Votes>(after.as_ref(), ENDED_VOTERS_MAX);

        let (poll, voters) = (cx.key(), items.into_iter().map(|(voter, _)| voter).collect());
        cx.publish(&PollEnded { poll, owner, post: posts.pop(), voters });
        if next.is_some() {
            cx.send(&poll, &AnnounceEnd { after: next });
        }
    }

    /// Asks how the poll stands, and what the caller has chosen.
    #[query(1, json)]
    fn results(&self, cx: &Context) -> Result<PollView, UnknownPollError> {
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

    /// Asks whose the poll is, and which posts show it.
    #[query(2, json)]
    pub(super) fn read_origin(&self, cx: &Context) -> PollOrigin {
        cx.get::<Origin>(&()).unwrap_or_default()
    }
}

/// How a poll stands.
#[data(json)]
pub struct PollView {
    /// What is asked, at most 200 characters.
    pub question: String,
    /// What can be answered, at most [`CHOICES_MAX`].
    pub choices: Vec<Choice>,
    /// Until when it takes votes.
    pub closes_at: Time,
    /// Whether it takes no more.
    pub is_closed: bool,
    /// What the caller has chosen, counted from 0.
    pub chosen: Option<u8>,
}

/// Opens a poll, which closes by itself.
#[data(json)]
pub struct OpenPoll {
    /// What is asked: at least 1 and at most 200 characters.
    #[schemars(length(min = 1, max = TEXT_CHARS_MAX))]
    pub question: String,
    /// What can be answered: at least 2 and at most 8 texts of 1 to 200 characters.
    #[schemars(length(min = CHOICES_MIN, max = CHOICES_MAX))]
    pub choices: Vec<String>,
    /// How long it takes votes, in seconds: at most a week.
    #[schemars(range(min = 1, max = LASTING_SECONDS_MAX))]
    pub lasting_seconds: u32,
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

/// Notifies the owner and the voters of the end. The owner is the actor for the voters, so that blocks and mutes apply. The key
/// notifies the owner once, however many events a poll has. The notice has no text: a voter may have lost access to the question.
pub(super) fn ended_notices(it: &PollEnded) -> Vec<(InboxId, Notify)> {
    let subject = it.post.map(|it| Subject { author: it.author, post: it.post });
    let own = Notice { subject, ..Notice::new("poll_ended", it.poll.to_string()) };
    let notice = Notice { actor: Some(it.owner), ..own.clone() };
    let voters = it.voters.iter().map(|voter| (InboxId(*voter), Notify { notice: notice.clone() }));
    voters.chain([(InboxId(it.owner), Notify { notice: own })]).collect()
}

/// A user as the owner of polls and as a voter; all of it is in tables.
#[data]
#[derive(Default)]
pub struct PollOwner {}

tables! {
    /// The polls that the user has opened.
    1: pub Opened "opened": PollId => ();
    /// The polls that the user has voted in.
    2: pub VotedIn "voted_in": PollId => ();
}

#[actor(
    "polls.pollster", key = PollOwnerId, tables(Opened, VotedIn, Suspension), inspection = Restricted,
    handlers(maintenance)
)]
impl PollOwner {
    /// Notes that the user has opened a poll. A repeat changes nothing.
    #[command(1, json)]
    fn note_opened(
        &mut self,
        cx: &mut Context,
        /// Which one.
        poll: PollId,
    ) {
        cx.put::<Opened>(&poll, &());
    }

    /// Notes that the user has voted in a poll. A repeat changes nothing.
    #[command(3, json)]
    fn note_voted(
        &mut self,
        cx: &mut Context,
        /// The poll that the user voted in.
        poll: PollId,
    ) {
        cx.put::<VotedIn>(&poll, &());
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
}

/// Some polls.
#[data(json)]
pub struct PollList {
    /// At most [`MY_POLLS_MAX`].
    pub items: Vec<PollId>,
}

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
    /// The cursor of the next page.
    pub next: Option<PollId>,
}

fn latest<T: Table<Key = PollId>>(asked: &PagePolls, cx: &Context<'_, PollOwner>) -> PollsPage {
    let (before, items_max) = (asked.before.unwrap_or(PollId::MAX), asked.limit.items());
    let Page { items, next } = Page::of_rows(cx.scan_back::<T>(&before, items_max + 1), items_max);
    PollsPage { polls: items.into_iter().map(|it| it.0).collect(), next }
}
