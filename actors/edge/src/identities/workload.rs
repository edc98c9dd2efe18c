//! Simulation workload: an account links and unlinks identities, and browsers race for the ticket of another one. The list
//! has what was linked, within its limit. Only the latest ticket is valid, and only once. The first generated
//! password outlasts all later ones.

use std::collections::BTreeSet;
use std::convert::identity;
use std::time::Duration;

use base::accounts::api::{PasswordHash, TokenDigest, UserId};
use entity::Id;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, Transition, workload_of};
use workload::{Rng, Workload};

use crate::identities::identity::{
    AddIdentity, GENERATED_PASSWORDS_MAX, GeneratedPasswords, IDENTITIES_MAX, IdentityId,
    IdentityList, IdentityOwnerId, IssueTicket, LinkedIdentity, ListIdentities, LoginTicket,
    NoteGeneratedPassword, ReadGeneratedPasswords, ReadTicket, TICKET_TTL, UnlinkIdentity,
    UnlinkSpareIdentity, UseTicket,
};

const OWNER: IdentityOwnerId = IdentityOwnerId(UserId(Id(60_000_000)));

/// The identity with the ticket. The account never lists it.
const PROVED: IdentityId = IdentityId(Id(60_000_001));

/// The secrets of the browsers.
const SECRETS: [u8; 2] = [0, 1];

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<IdentitiesModel>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct IdentitiesModel {
    listed: BTreeSet<IdentityId>,
    /// The secret of the valid ticket.
    ticket: Option<u8>,
    /// The account that has used a ticket last.
    user: Option<UserId>,
    /// The first generated password.
    hidden: Option<String>,
    /// How many generated passwords are kept.
    generated: usize,
}

impl Model for IdentitiesModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let (id, secret) =
            (Id(chance.below(15).into()), SECRETS[usize::from(chance.below(5) == 0)]);
        match (chance.below(14), self.ticket) {
            (0, _) => unlink(IdentityId(id)),
            (1..5, _) => add(IdentityId(id)),
            (5, _) | (6 | 7, None) => issue_ticket(secret),
            (10, _) => unlink_spare(self.listed.first().copied().unwrap_or(IdentityId(id))),
            (11 | 12, _) => note_password(id),
            _ => use_ticket(secret, UserId(id)),
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        SECRETS.into_iter().map(read_ticket).chain([list(), read_passwords()]).collect()
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        vec![(TICKET_TTL, Transition::wake_up(|it: &mut Self| it.ticket = None))]
    }
}

fn linked(id: IdentityId) -> LinkedIdentity {
    LinkedIdentity { identity: id, provider: "example".into(), label: id.0.0.to_string() }
}

fn add(id: IdentityId) -> ModelStep<IdentitiesModel> {
    ModelStep::command(
        &OWNER,
        &AddIdentity(linked(id)),
        identity,
        move |links: &mut IdentitiesModel| {
            links.listed.insert(id);
            (links.listed.len() <= IDENTITIES_MAX).then_some(())
        },
    )
}

fn unlink(id: IdentityId) -> ModelStep<IdentitiesModel> {
    ModelStep::command(
        &OWNER,
        &UnlinkIdentity { identity: id },
        identity,
        move |links: &mut IdentitiesModel| {
            links.listed.remove(&id);
            Some(())
        },
    )
}

fn unlink_spare(id: IdentityId) -> ModelStep<IdentitiesModel> {
    let command = UnlinkSpareIdentity(UnlinkIdentity { identity: id });
    ModelStep::command(&OWNER, &command, identity, move |links: &mut IdentitiesModel| {
        (!links.listed.remove(&id) || !links.listed.is_empty()).then_some(())
    })
}

fn note_password(id: Id) -> ModelStep<IdentitiesModel> {
    let note = NoteGeneratedPassword(PasswordHash(id.to_string()));
    ModelStep::command(
        &OWNER,
        &note,
        |it: PasswordHash| it.0,
        move |links: &mut IdentitiesModel| {
            links.hidden.get_or_insert_with(|| id.to_string());
            links.generated = GENERATED_PASSWORDS_MAX.min(links.generated + 1);
            Some(id.to_string())
        },
    )
}

fn read_passwords() -> ModelStep<IdentitiesModel> {
    let summary = |GeneratedPasswords { password_hashes: all }| {
        (all.first().map(|it| it.0.clone()), all.len())
    };
    ModelStep::query(&OWNER, &ReadGeneratedPasswords {}, summary, |links: &IdentitiesModel| {
        Some((links.hidden.clone(), links.generated))
    })
}

fn list() -> ModelStep<IdentitiesModel> {
    let sorted = |IdentityList { mut identities }| {
        identities.sort_by_key(|it| it.identity);
        identities
    };
    ModelStep::query(&OWNER, &ListIdentities {}, sorted, |links: &IdentitiesModel| {
        Some(links.listed.iter().copied().map(linked).collect())
    })
}

fn issue_ticket(secret: u8) -> ModelStep<IdentitiesModel> {
    let issue = IssueTicket { digest: TokenDigest([secret; 32]), shown: linked(PROVED) };
    ModelStep::command(&PROVED, &issue, identity, move |links: &mut IdentitiesModel| {
        links.ticket = Some(secret);
        Some(())
    })
}

fn use_ticket(secret: u8, user: UserId) -> ModelStep<IdentitiesModel> {
    let command = UseTicket { digest: TokenDigest([secret; 32]), user };
    ModelStep::command(&PROVED, &command, proof, move |links: &mut IdentitiesModel| {
        (links.ticket.take()? == secret).then(|| (linked(PROVED), links.user.replace(user)))
    })
}

fn read_ticket(secret: u8) -> ModelStep<IdentitiesModel> {
    ModelStep::query(
        &PROVED,
        &ReadTicket(TokenDigest([secret; 32])),
        proof,
        move |links: &IdentitiesModel| {
            (links.ticket? == secret).then(|| (linked(PROVED), links.user))
        },
    )
}

fn proof(ticket: LoginTicket) -> (LinkedIdentity, Option<UserId>) {
    (ticket.issued.shown, ticket.user)
}
