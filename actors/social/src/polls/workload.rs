//! Voters who vote in polls, more than once if they can.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::setting::SettingValues;
use entity::{Caller, Data, Id};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::polls::poll::{MyPolls, Open, OpenPoll, PollId, PollOwnerId, Results, Vote, VoteError};

/// The first user of this workload, and the first poll.
const IDS_FROM: u128 = 5_000_000;

/// The owner of all polls.
const OWNER: PollOwnerId = PollOwnerId(UserId(Id(IDS_FROM)));

const CHOICES: u8 = 3;

#[derive(Clone, Copy, Debug)]
enum PollClientAction {
    Opening(PollId),
    Voting(VoteAttempt),
}

/// An account votes, or tries to.
#[derive(Clone, Copy, Debug)]
struct VoteAttempt {
    poll: PollId,
    voter: UserId,
    choice: u8,
    /// Whether it began when the poll was known to be closed.
    is_late: bool,
}

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(PollsWorkload::new(chance))
}

#[derive(Debug)]
struct PollsWorkload {
    clients: usize,
    voters: u64,
    pending: PendingOperations<PollClientAction>,
    /// The outcome of opening each poll.
    polls: BTreeMap<PollId, OperationFate>,
    /// The outcomes of all attempts that were not refused, by poll and voter.
    votes: BTreeMap<(PollId, UserId), Vec<(u8, OperationFate)>>,
    /// The polls and voters of votes that were refused as repeats.
    told: BTreeSet<(PollId, UserId)>,
    /// Polls that are known to be closed.
    closed: BTreeSet<PollId>,
}

impl PollsWorkload {
    fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            voters: chance.magnitude(1..=40),
            pending: PendingOperations::default(),
            polls: BTreeMap::new(),
            votes: BTreeMap::new(),
            told: BTreeSet::new(),
            closed: BTreeSet::new(),
        }
    }

    fn open(&mut self, client: usize, chance: &mut Rng) -> Call {
        let poll = PollId(Id(IDS_FROM + self.polls.len() as u128));
        // The outcome is unknown until the reply arrives.
        self.polls.insert(poll, OperationFate::Unknown);
        self.pending.begin(client, PollClientAction::Opening(poll));
        let wanted = OpenPoll {
            question: "Which?".to_owned(),
            choices: (0..CHOICES).map(|it| it.to_string()).collect(),
            lasting_seconds: chance.magnitude(1..=60).try_into().expect("small"),
        };
        Call::command(&poll, &Open { owner: OWNER.0, poll: wanted })
    }

    fn vote(&mut self, client: usize, poll: PollId, chance: &mut Rng) -> Call {
        let voter = UserId(Id(IDS_FROM + u128::from(chance.below(self.voters))));
        let choice = chance.below(CHOICES.into()).try_into().expect("small");
        let is_late = self.closed.contains(&poll);
        self.pending
            .begin(client, PollClientAction::Voting(VoteAttempt { poll, voter, choice, is_late }));
        let vote = Call::command(&poll, &Vote { choice });
        Call { caller: Caller::Account(voter.0), ..vote }
    }
}

impl Workload for PollsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let done = self.polls.iter().filter(|(_, fate)| **fate == OperationFate::Done);
        let opened: Vec<PollId> = done.map(|(poll, _)| *poll).collect();
        if opened.is_empty() || chance.hits(Probability(100_000)) {
            return Some(self.open(client, chance));
        }
        let poll = *chance.pick(&opened);
        Some(self.vote(client, poll, chance))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match (self.pending.end(client), done) {
            (PollClientAction::Opening(poll), _) => {
                holds(fate != OperationFate::Refused, || format!("{poll} is not opened"))?;
                self.polls.insert(poll, fate);
            }
            (
                PollClientAction::Voting(VoteAttempt { poll, voter, .. }),
                CallOutcome::Refusal(refusal),
            ) => {
                match VoteError::decode(refusal).map_err(|error| error.to_string())? {
                    VoteError::Voted => self.told.insert((poll, voter)),
                    VoteError::Closed => self.closed.insert(poll),
                    error @ (VoteError::Unknown | VoteError::NoAccount | VoteError::Choice) => {
                        return Err(format!("{voter} is refused in {poll}: {error:?}"));
                    }
                };
            }
            (PollClientAction::Voting(VoteAttempt { poll, voter, choice, is_late }), _) => {
                let is_wrong = is_late && fate == OperationFate::Done;
                holds(!is_wrong, || format!("{poll} took a vote when it was closed"))?;
                self.votes.entry((poll, voter)).or_default().push((choice, fate));
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for action in self.pending.unfinished() {
            if let PollClientAction::Voting(VoteAttempt { poll, voter, choice, .. }) = *action {
                self.votes.entry((poll, voter)).or_default().push((choice, OperationFate::Unknown));
            }
        }
        for (poll, voter) in &self.told {
            let has_tried = self.votes.contains_key(&(*poll, *voter));
            holds(has_tried, || format!("{voter} should have voted in {poll}, and never tried"))?;
        }
        let mine: BTreeSet<_> = view.ask(&OWNER, &MyPolls {})?.items.into_iter().collect();
        for (poll, fate) in &self.polls {
            holds(fate.allows(mine.contains(poll).into()), || {
                format!("{poll} is {fate:?}: {mine:?}")
            })?;
            if *fate == OperationFate::Done {
                self.check_poll(*poll, view).under(poll)?;
            }
        }
        Ok(())
    }
}

impl PollsWorkload {
    /// Compares the votes of a poll with what voters know.
    fn check_poll(&self, poll: PollId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let (mut least, mut most) = ([0; CHOICES as usize], [0; CHOICES as usize]);
        for ((_, voter), attempts) in self.votes.iter().filter(|((it, _), _)| *it == poll) {
            let done: Vec<_> =
                attempts.iter().filter(|(_, fate)| *fate == OperationFate::Done).collect();
            holds(done.len() <= 1, || format!("{voter} has voted in {poll}: {attempts:?}"))?;
            // An account has one vote, whatever became of its other attempts.
            let possible: BTreeSet<_> = match done.first() {
                Some((choice, _)) => BTreeSet::from([usize::from(*choice)]),
                None => attempts.iter().map(|(choice, _)| usize::from(*choice)).collect(),
            };
            for choice in possible {
                least[choice] += u32::from(!done.is_empty());
                most[choice] += 1;
            }
        }
        let found = view.ask(&poll, &Results {})?;
        let should_be_closed = view.is_at_rest() || self.closed.contains(&poll);
        holds(found.is_closed || !should_be_closed, || format!("{poll} is still open"))?;
        for (choice, counted) in found.choices.iter().enumerate() {
            holds((least[choice]..=most[choice]).contains(&counted.votes), || {
                format!("{poll} counts {counted:?}: {} to {} did", least[choice], most[choice])
            })?;
        }
        Ok(())
    }
}
