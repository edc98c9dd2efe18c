//! Simulation workload: users who block and mute each other, and follow or request to. Both sides of a block know it,
//! and neither follows the other.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::blocks::blocker::{Block, BlockerId, FindHidden, HiddenUser, Mute, Unblock, Unmute};
use crate::follows::api::{AcceptRequest, FindRelation, Follow, FollowerId, RequestFollow};

/// The first user of this workload.
const USERS_FROM: u128 = 9_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(BlocksWorkload {
        clients: chance.within(1..=6).try_into().expect("a few"),
        users: chance.within(2..=8),
        pending: PendingOperations::default(),
        bars: BTreeMap::new(),
    })
}

/// A block or a mute of one user by another.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct BlockOrMute {
    reader: UserId,
    user: UserId,
    is_block: bool,
}

/// Expected state of a block or mute.
#[derive(Debug, Default)]
struct BlockOrMuteModel {
    /// Requests that are in flight.
    pending: u32,
    /// Whether it exists; `None` when it is unknown.
    is_there: Option<bool>,
}

#[derive(Clone, Copy, Debug)]
enum BlockAction {
    /// Sets a bar, or takes it away.
    Change(BlockOrMute, bool),
    /// Follows, requests to follow, or accepts requests. It may be refused.
    Follow,
}

#[derive(Debug)]
struct BlocksWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<BlockAction>,
    bars: BTreeMap<BlockOrMute, BlockOrMuteModel>,
}

impl BlocksWorkload {
    fn user(&self, number: u64) -> UserId {
        UserId(Id(USERS_FROM + u128::from(number % self.users)))
    }
}

/// The block or mute between a user and another one.
fn look(
    reader: UserId,
    user: UserId,
    view: &mut SettledWorld<'_>,
) -> Result<Option<HiddenUser>, String> {
    let found = view.ask(&BlockerId(reader), &FindHidden { users: vec![user] })?;
    Ok(found.users.first().copied())
}

/// Neither of two users follows the other, or requests to, if there is a block between them; both know of each request.
fn check_follows(
    (one, other): (UserId, UserId),
    view: &mut SettledWorld<'_>,
) -> Result<(), String> {
    let from = view.ask(&FollowerId(one), &FindRelation { user: other })?;
    let to = view.ask(&FollowerId(other), &FindRelation { user: one })?;
    let are_known = from.is_requested == to.has_requested && to.is_requested == from.has_requested;
    holds(are_known, || format!("{one} knows {from:?} of {other}, who knows {to:?}"))?;
    let is_apart = look(one, other, view)?.is_some_and(|it| it.is_blocked || it.is_blocking);
    let is_near = [from, to].iter().any(|it| it.is_following || it.is_requested);
    holds(!is_apart || !is_near, || {
        format!("{one} and {other} have a block between them, and {from:?} and {to:?}")
    })
}

impl Workload for BlocksWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let number = chance.below(self.users);
        let other = number + 1 + chance.below(self.users - 1);
        let (reader, user) = (self.user(number), self.user(other));
        if chance.hits(Probability(400_000)) {
            self.pending.begin(client, BlockAction::Follow);
            let follower = FollowerId(reader);
            return Some(match chance.below(4) {
                0 => Call::command(&follower, &RequestFollow { user }),
                1 => Call::command(&follower, &AcceptRequest { user }),
                _ => Call::command(&follower, &Follow { user }),
            });
        }
        let (is_block, is_there) = (chance.flips(), chance.flips());
        let bar = BlockOrMute { reader, user, is_block };
        let known =
            self.bars.entry(bar).or_insert(BlockOrMuteModel { pending: 0, is_there: Some(false) });
        known.pending += 1;
        self.pending.begin(client, BlockAction::Change(bar, is_there));
        let reader = BlockerId(reader);
        Some(match (is_block, is_there) {
            (true, true) => Call::command(&reader, &Block { user }),
            (true, false) => Call::command(&reader, &Unblock { user }),
            (false, true) => Call::command(&reader, &Mute { user }),
            (false, false) => Call::command(&reader, &Unmute { user }),
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let BlockAction::Change(bar, is_there) = self.pending.end(client) else { return Ok(()) };
        let known = self.bars.get_mut(&bar).expect("noted when it began");
        let was_alone = known.pending == 1;
        known.pending -= 1;
        // Of two requests at once it is unknown which came last.
        let is_known =
            was_alone && known.is_there.is_some() && OperationFate::of(done) == OperationFate::Done;
        known.is_there = is_known.then_some(is_there);
        holds(OperationFate::of(done) != OperationFate::Refused, || format!("{bar:?} was refused"))
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (bar, known) in &self.bars {
            let BlockOrMute { reader, user, is_block } = *bar;
            let found = look(reader, user, view)?;
            let is_there =
                found.is_some_and(|it| if is_block { it.is_blocked } else { it.is_muted });
            holds(known.is_there.is_none_or(|it| it == is_there), || {
                format!("{bar:?} should be {known:?}, and is {is_there}")
            })
            .under(&reader)?;
            let mirrored = look(user, reader, view)?.is_some_and(|it| it.is_blocking);
            holds(!is_block || mirrored == is_there, || {
                format!("{bar:?} is {is_there}, and the other side knows {mirrored}")
            })
            .under(&user)?;
        }
        for (number, other) in (0..self.users).flat_map(|it| (0..it).map(move |other| (it, other)))
        {
            let pair = (self.user(number), self.user(other));
            check_follows(pair, view).under(&pair.0).under(&pair.1)?;
        }
        Ok(())
    }
}
