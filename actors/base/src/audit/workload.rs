//! Simulation workload: beginnings and ends of changes arrive in any order, and often twice. Each change has one entry,
//! which keeps its first result.

use std::collections::BTreeMap;
use std::convert::identity;

use entity::Id;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, workload_of};
use workload::{Rng, Workload};

use crate::api_keys::api::KeyringId;
use crate::audit::log::{AddAuditEntries, AuditEntry, AuditPage, SearchAuditLog, UNKNOWN};

/// The number of changes. Every log retains at least this many entries.
const CHANGES: u64 = 8;

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<AuditLogModel>()
}

/// The result of each change.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct AuditLogModel(BTreeMap<Id, &'static str>);

impl Model for AuditLogModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let (id, result) = (Id(chance.below(CHANGES).into()), *chance.pick(&[UNKNOWN, "ok"]));
        let entries = vec![AuditEntry { id, result: result.to_owned(), ..AuditEntry::default() }];
        ModelStep::command(
            &KeyringId::ONLY,
            &AddAuditEntries { entries },
            identity,
            move |Self(all)| {
                if all.get(&id).is_none_or(|it| *it == UNKNOWN) {
                    all.insert(id, result);
                }
                Some(())
            },
        )
    }

    fn queries() -> Vec<ModelStep<Self>> {
        let observe =
            |page: AuditPage| page.items.into_iter().map(|it| (it.id, it.result)).collect();
        vec![ModelStep::query(
            &KeyringId::ONLY,
            &SearchAuditLog::default(),
            observe,
            |Self(all)| {
                Some(all.iter().rev().map(|(id, it)| (*id, (*it).to_owned())).collect::<Vec<_>>())
            },
        )]
    }
}
