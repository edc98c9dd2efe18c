//! Simulation workload: an account links and unlinks identities. Its list has each once, and stays within its limit.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::Id;
use entity::setting::Settings;
use workload::{Call, Chance, View, Workload, Wrong, holds};

use crate::identities::api::{
    AddIdentity, IDENTITIES_MAX, IdentityId, IdentityOwnerId, LinkedIdentity, ListIdentities,
    UnlinkIdentity,
};
use crate::random_calls::random_calls;

const OWNER: IdentityOwnerId = IdentityOwnerId(UserId(Id(60_000_000)));

/// The workload of identities.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    random_calls(chance, next, check)
}

fn next(chance: &mut Chance) -> Call {
    let identity = IdentityId(Id(chance.below(15).into()));
    if chance.below(5) == 0 {
        return Call::command(&OWNER, &UnlinkIdentity { identity });
    }
    let (provider, label) = Default::default();
    Call::command(&OWNER, &AddIdentity(LinkedIdentity { identity, provider, label }))
}

fn check(view: &mut View<'_>) -> Result<(), Wrong> {
    let all = view.ask(&OWNER, &ListIdentities {})?.identities;
    let distinct: BTreeSet<_> = all.iter().map(|it| it.identity).collect();
    Ok(holds(distinct.len() == all.len() && all.len() <= IDENTITIES_MAX, || format!("{all:?}"))?)
}
