//! Simulation workload: an account links and unlinks identities, and browsers race for the ticket of another one. The list
//! has what was linked, within its limit. Only the latest ticket is valid, and only once.

use std::collections::BTreeSet;
use std::convert::identity;
use std::time::Duration;

use base::accounts::api::{Digest, UserId};
use entity::Id;
use entity::setting::Settings;
use workload::model::{Model, Step, Transition, workload_of};
use workload::{Rng, Workload};

use crate::identities::api::{
    AddIdentity, IDENTITIES_MAX, IdentityId, IdentityList, IdentityOwnerId, IssueTicket,
    LinkedIdentity, ListIdentities, ReadTicket, TICKET_TTL, Ticket, UnlinkIdentity, UseTicket,
};

const OWNER: IdentityOwnerId = IdentityOwnerId(UserId(Id(60_000_000)));

/// The identity with the ticket. The account never lists it.
const PROVED: IdentityId = IdentityId(Id(60_000_001));

/// The secrets of the browsers.
const SECRETS: [u8; 2] = [0, 1];

/// The workload of identities.
pub fn workload(_chance: &mut Rng, _settings: &Settings) -> Box<dyn Workload> {
    workload_of::<Links>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Links {
    listed: BTreeSet<IdentityId>,
    /// The secret of the valid ticket.
    ticket: Option<u8>,
    /// The account that has used a ticket last.
    user: Option<UserId>,
}

impl Model for Links {
    fn command(&self, chance: &mut Rng) -> Step<Self> {
        let (id, secret) =
            (Id(chance.below(15).into()), SECRETS[usize::from(chance.below(5) == 0)]);
        match (chance.below(10), self.ticket) {
            (0, _) => unlink(IdentityId(id)),
            (1..5, _) => add(IdentityId(id)),
            (5, _) | (6 | 7, None) => issue_ticket(secret),
            _ => use_ticket(secret, UserId(id)),
        }
    }

    fn queries() -> Vec<Step<Self>> {
        SECRETS.into_iter().map(read_ticket).chain([list()]).collect()
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        vec![(TICKET_TTL, Transition::wake_up(|it: &mut Self| it.ticket = None))]
    }
}

fn linked(id: IdentityId) -> LinkedIdentity {
    LinkedIdentity { identity: id, provider: "example".into(), label: id.0.0.to_string() }
}

fn add(id: IdentityId) -> Step<Links> {
    Step::command(&OWNER, &AddIdentity(linked(id)), identity, move |links: &mut Links| {
        links.listed.insert(id);
        (links.listed.len() <= IDENTITIES_MAX).then_some(())
    })
}

fn unlink(id: IdentityId) -> Step<Links> {
    Step::command(&OWNER, &UnlinkIdentity { identity: id }, identity, move |links: &mut Links| {
        links.listed.remove(&id);
        Some(())
    })
}

fn list() -> Step<Links> {
    let sorted = |IdentityList { mut identities }| {
        identities.sort_by_key(|it| it.identity);
        identities
    };
    Step::query(&OWNER, &ListIdentities {}, sorted, |links: &Links| {
        Some(links.listed.iter().copied().map(linked).collect())
    })
}

fn issue_ticket(secret: u8) -> Step<Links> {
    let issue = IssueTicket { digest: Digest([secret; 32]), shown: linked(PROVED) };
    Step::command(&PROVED, &issue, identity, move |links: &mut Links| {
        links.ticket = Some(secret);
        Some(())
    })
}

fn use_ticket(secret: u8, user: UserId) -> Step<Links> {
    let command = UseTicket { digest: Digest([secret; 32]), user };
    Step::command(&PROVED, &command, proof, move |links: &mut Links| {
        (links.ticket.take()? == secret).then(|| (linked(PROVED), links.user.replace(user)))
    })
}

fn read_ticket(secret: u8) -> Step<Links> {
    Step::query(&PROVED, &ReadTicket(Digest([secret; 32])), proof, move |links: &Links| {
        (links.ticket? == secret).then(|| (linked(PROVED), links.user))
    })
}

fn proof(ticket: Ticket) -> (LinkedIdentity, Option<UserId>) {
    (ticket.issued.shown, ticket.user)
}
