//! Simulation workload: users who follow and unfollow each other.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::follows::follower::{Counts, Follow, FollowerId, Following, Unfollow};
use crate::posts::api::{AuthorId, Counts as AuthorCounts};

/// The first user of this workload.
const USERS_FROM: u128 = 2_000_000;

/// A follower and the followed user.
type FollowPair = (UserId, UserId);

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(FollowsWorkload::new(chance))
}

#[derive(Debug)]
struct FollowsWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<(FollowPair, bool)>,
    /// Pairs with a request in flight.
    busy: BTreeSet<FollowPair>,
    /// Whether the one follows the other; `None` when it is unknown.
    last: BTreeMap<FollowPair, Option<bool>>,
}

impl FollowsWorkload {
    fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            users: chance.within(2..=30),
            pending: PendingOperations::default(),
            busy: BTreeSet::new(),
            last: BTreeMap::new(),
        }
    }

    fn user(&self, number: u64) -> UserId {
        debug_assert!(number < self.users, "one of the users");
        UserId(Id(USERS_FROM + u128::from(number)))
    }
}

/// The users that a user follows.
pub fn followed(view: &mut SettledWorld<'_>, follower: UserId) -> Result<BTreeSet<UserId>, String> {
    let mut found = BTreeSet::new();
    let mut after = None;
    loop {
        let page = view.ask(&FollowerId(follower), &Following { after, limit: PageLimit::MAX })?;
        for followed in &page.users {
            holds(found.insert(followed.user), || format!("{} is there twice", followed.user))?;
        }
        after = page.next;
        if after.is_none() {
            return Ok(found);
        }
    }
}

impl Workload for FollowsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let follower = chance.below(self.users);
        let other = (follower + 1 + chance.below(self.users - 1)) % self.users;
        let pair = (self.user(follower), self.user(other));
        let is_follow = chance.flips();
        if !self.busy.insert(pair) {
            // Another request is in flight: of two at once it is unknown which came last.
            self.last.insert(pair, None);
        }
        self.pending.begin(client, (pair, is_follow));
        let (follower, user) = (FollowerId(pair.0), pair.1);
        let follow = Call::command(&follower, &Follow { user });
        let unfollow = Call::command(&follower, &Unfollow { user });
        Some(if is_follow { follow } else { unfollow })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (pair, is_follow) = self.pending.end(client);
        self.busy.remove(&pair);
        let fate = OperationFate::of(done);
        holds(fate != OperationFate::Refused, || format!("{pair:?} was refused"))?;
        let last = self.last.entry(pair).or_insert(Some(false));
        *last = last.and((fate == OperationFate::Done).then_some(is_follow));
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut followers: BTreeMap<UserId, u32> = BTreeMap::new();
        for number in 0..self.users {
            let user = self.user(number);
            let found = followed(view, user)?;
            let counts = view.ask(&FollowerId(user), &Counts {})?;
            holds(counts.following as usize == found.len(), || {
                format!("{user} follows {found:?}, and counts {counts:?}")
            })
            .under(&user)?;
            for other in &found {
                *followers.entry(*other).or_default() += 1;
            }
            for (pair, last) in self.last.iter().filter(|((follower, _), _)| *follower == user) {
                let is = found.contains(&pair.1);
                holds(last.is_none_or(|last| last == is), || {
                    format!("{pair:?} should be {last:?}, and is {is}")
                })
                .under(&user)?;
            }
        }
        for number in 0..self.users {
            let user = self.user(number);
            let counted = view.ask(&AuthorId(user), &AuthorCounts {})?.followers;
            let expected = followers.get(&user).copied().unwrap_or(0);
            let checked = holds(counted == expected, || {
                format!("{user} counts {counted} followers, and {expected} follow")
            });
            let asked = self.last.keys().filter(|(_, followed)| *followed == user);
            asked.fold(checked.map_err(Violation::from), |it, (follower, _)| it.under(follower))?;
        }
        Ok(())
    }
}
