//! Simulation workload: devices that come, go and flap. Presence converges: every user ends offline.
//!
//! Access to presence is checked by the `oracle`.

use std::collections::BTreeMap;

use base::accounts::api::{Open, PasswordHash, UserId};
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::presence::oracle::{PresenceOracle, UserRelation};
use crate::presence::user::{
    MyPresence, OwnPresence, PresenceId, PresenceStatus, SendHeartbeat, SetPresenceAudience,
    SignOffDevice, UserPresence,
};

/// The first user of this workload.
const USERS_FROM: u128 = 45_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let clients = chance.index(5) + 1;
    let (users, devices) = (chance.within(1..=4), chance.within(1..=20));
    let (pending, heard, seen) = Default::default();
    let facts = PresenceOracle::draw(&(0..users).map(user).collect::<Vec<_>>(), chance);
    Box::new(PresenceWorkload { clients, users, devices, pending, heard, seen, facts })
}

fn user(number: u64) -> UserId {
    UserId(Id(USERS_FROM + u128::from(number)))
}

#[derive(Clone, Copy, Debug)]
enum PresenceCall {
    Beat(PresenceId),
    SignOff,
    Look,
    Relation(UserRelation),
}

#[derive(Debug)]
struct PresenceWorkload {
    clients: usize,
    users: u64,
    devices: u64,
    pending: PendingOperations<PresenceCall>,
    /// Whether a heartbeat of a user was acknowledged.
    heard: BTreeMap<PresenceId, bool>,
    /// The statuses that clients saw, by user and version.
    seen: BTreeMap<(UserId, u64), PresenceStatus>,
    facts: PresenceOracle,
}

impl PresenceWorkload {
    /// Each version has one status, and another one than its neighbours: there is one event for each real change.
    fn see(&mut self, presence: UserPresence) -> Result<(), String> {
        let UserPresence { user, status, version, .. } = presence;
        let first = *self.seen.entry((user, version)).or_insert(status);
        let neighbours =
            [version.wrapping_sub(1), version + 1].map(|it| self.seen.get(&(user, it)));
        holds(first == status && !neighbours.contains(&Some(&status)), || {
            format!("{presence:?} was {first:?}, between {neighbours:?}")
        })
    }
}

impl Workload for PresenceWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let accounts = (0..self.users).map(|it| {
            let handle = format!("presence_{it}").parse().expect("a handle");
            Call::command(&user(it), &Open { handle, password_hash: PasswordHash("hash".into()) })
        });
        let audiences = self.facts.audiences.iter().map(|(user, audience)| {
            Call::command(&PresenceId(*user), &SetPresenceAudience { audience: *audience })
        });
        accounts.chain(audiences).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if chance.flips()
            && let Some(relation) = self.facts.begin()
        {
            self.pending.begin(client, PresenceCall::Relation(relation));
            return Some(relation.call());
        }
        let user = PresenceId(user(chance.below(self.users)));
        let device = chance.below(self.devices).to_string();
        let (action, call) = match chance.below(4) {
            0 => (PresenceCall::SignOff, Call::command(&user, &SignOffDevice { device })),
            1 => (PresenceCall::Look, Call::query(&user, &MyPresence {})),
            _ => {
                let beat = SendHeartbeat { device, is_away: chance.flips() };
                (PresenceCall::Beat(user), Call::command(&user, &beat))
            }
        };
        self.heard.entry(user).or_default();
        self.pending.begin(client, action);
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (action, fate) = (self.pending.end(client), OperationFate::of(done));
        match action {
            PresenceCall::Beat(user) => {
                *self.heard.entry(user).or_default() |= fate == OperationFate::Done;
            }
            PresenceCall::Look => {
                done.reply().map_or(Ok(()), |it: OwnPresence| self.see(it.presence))?;
            }
            PresenceCall::SignOff => {}
            PresenceCall::Relation(relation) => {
                // A follow across a block is refused.
                self.facts.end(relation, fate);
                return Ok(());
            }
        }
        holds(fate != OperationFate::Refused, || format!("{action:?} is refused"))
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (user, was_heard) in self.heard.clone() {
            let presence = view.ask(&user, &MyPresence {}).under(&user)?.presence;
            self.see(presence).under(&user)?;
            let is_right = match presence.status {
                PresenceStatus::Offline => !was_heard || presence.last_seen_at.is_some(),
                PresenceStatus::Away | PresenceStatus::Online => !view.is_at_rest(),
            };
            holds(is_right, || format!("it ends as {presence:?}")).under(&user)?;
        }
        for user in (0..self.users).map(user) {
            self.facts.check(user, view).under(&PresenceId(user))?;
        }
        Ok(())
    }
}
