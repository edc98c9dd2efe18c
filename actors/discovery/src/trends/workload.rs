//! Simulation workload: accounts that use hashtags again and again. Each has one vote for a tag, and the board knows what
//! the counters know.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::trends::board::{
    BoardId, LeaderList, ListLeaders, TREND_POINTS_MIN, TrendSubject, VOTE_POINTS,
};
use crate::trends::counter::{ReadStanding, UseTag};

/// The first user of this workload.
const USERS_FROM: u128 = 11_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(TrendsWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=20),
        tags: chance.within(1..=6),
        pending: PendingOperations::default(),
        used: BTreeMap::new(),
    })
}

/// How often an account has used a tag.
#[derive(Clone, Copy, Debug, Default)]
struct TagUseCounts {
    /// Acknowledged uses.
    done: u32,
    /// Uses, including those with an unknown outcome.
    tried: u32,
}

#[derive(Debug)]
struct TrendsWorkload {
    clients: usize,
    users: u64,
    tags: u64,
    pending: PendingOperations<(TrendSubject, UserId)>,
    used: BTreeMap<TrendSubject, BTreeMap<UserId, TagUseCounts>>,
}

impl Workload for TrendsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let tag = format!("tag{}", chance.below(self.tags));
        let subject = TrendSubject::Tag(tag.parse().expect("it is a tag"));
        let user = UserId(Id(USERS_FROM + u128::from(chance.below(self.users))));
        self.used.entry(subject.clone()).or_default().entry(user).or_default().tried += 1;
        self.pending.begin(client, (subject.clone(), user));
        Some(Call::command(&subject, &UseTag { user }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (subject, user) = self.pending.end(client);
        let fate = OperationFate::of(done);
        holds(fate != OperationFate::Refused, || format!("{subject} refuses {user}"))?;
        let known = self.used.get_mut(&subject).and_then(|it| it.get_mut(&user));
        known.expect("noted when it began").done += u32::from(fate == OperationFate::Done);
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let board = view.ask(&BoardId::TAGS, &ListLeaders {})?;
        for (subject, used) in &self.used {
            check_counter(subject, used, &board, view).under(subject)?;
        }
        Ok(())
    }
}

fn check_counter(
    subject: &TrendSubject,
    used: &BTreeMap<UserId, TagUseCounts>,
    board: &LeaderList,
    view: &mut SettledWorld<'_>,
) -> Result<(), String> {
    let standing = view.ask(subject, &ReadStanding {})?;
    let sum = |of: fn(&TagUseCounts) -> u32| used.values().map(of).sum::<u32>();
    let (done, tried) = (sum(|it| it.done), sum(|it| it.tried));
    holds((done..=tried).contains(&standing.posts), || {
        format!("{subject} has {standing:?}, and was used {done} to {tried} times")
    })?;
    // Before any time has passed: votes keep more than half of their weight while a seed lasts.
    let points = standing.score.points(Time(0));
    let (least, most) = (sum(|it| it.done.min(1)), sum(|it| it.tried.min(1)));
    holds((least * VOTE_POINTS / 2..=most * VOTE_POINTS).contains(&points), || {
        format!("{subject} has {standing:?}, and {least} to {most} accounts have used it")
    })?;
    let ranked = board.leaders.iter().find(|it| it.subject == *subject).map(|it| it.posts);
    let is_told = ranked == (points >= TREND_POINTS_MIN).then_some(standing.posts);
    let has_faded = ranked.is_none() && standing.score.points(view.latest_time()) < VOTE_POINTS;
    holds(is_told || has_faded || !view.is_at_rest(), || {
        format!("{subject} has {standing:?}, and the board knows {ranked:?}")
    })
}
