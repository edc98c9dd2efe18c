//! Simulation workload: keys are added and deleted. Exactly those that exist are listed, and only their secrets work.
//! Each change of the scoped keys has a new version, by which nodes notice it. A key ends with its creator.

use std::collections::BTreeMap;
use std::convert::identity;

use entity::Id;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, workload_of};
use workload::{Rng, Workload};

use crate::accounts::api::TokenDigest;
use crate::api_keys::keyring::{AddKey, DeleteApiKey, ReadScopedKeys};
use crate::api_keys::types::{
    AddApiKey, AddScopedKey, ApiKey, ApiKeyPage, ClientKeyPage, FindApiKey, KeyringId, ListApiKeys,
    ListClientKeys, ScopedKey, ScopedKeys,
};
use crate::page::PageLimit;

/// The ids of keys, and their secrets. They are few, so that keys compete for both.
const NUMBERS: [u8; 3] = [0, 1, 2];

/// The ids and secrets of scoped keys.
const SCOPED_NUMBERS: [u8; 3] = [3, 4, 5];

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<KeyringModel>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct KeyringModel {
    /// The secret of each plain API key, by its id.
    plain: BTreeMap<u8, u8>,
    /// The creator of each scoped key, by its id.
    scoped: BTreeMap<u8, Option<u8>>,
    version: u64,
}

impl Model for KeyringModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        if chance.below(3) == 0 {
            let id = *chance.pick(&SCOPED_NUMBERS);
            let creator =
                Some(*chance.pick(&SCOPED_NUMBERS)).filter(|it| self.scoped.contains_key(it));
            return if self.scoped.contains_key(&id) {
                delete(id)
            } else {
                add_scoped(id, creator)
            };
        }
        let (id, secret) = (*chance.pick(&NUMBERS), *chance.pick(&NUMBERS));
        if chance.below(5) < 2 { delete(id) } else { add(id, secret) }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        NUMBERS.into_iter().map(find).chain([list(), list_scoped(), list_creators()]).collect()
    }
}

fn key(id: u8, secret: u8) -> ApiKey {
    ApiKey { id: Id(id.into()), name: format!("key{secret}"), scopes: Vec::new(), expires_at: None }
}

fn add(id: u8, secret: u8) -> ModelStep<KeyringModel> {
    let add = AddApiKey { key: key(id, secret), digest: TokenDigest([secret; 32]) };
    ModelStep::command(
        &KeyringId::ONLY,
        &add,
        identity,
        move |KeyringModel { plain: keys, .. }| {
            let is_new = keys.values().all(|it| *it != secret) && keys.insert(id, secret).is_none();
            is_new.then(|| key(id, secret))
        },
    )
}

fn delete(id: u8) -> ModelStep<KeyringModel> {
    let delete = DeleteApiKey { id: Id(id.into()) };
    ModelStep::command(&KeyringId::ONLY, &delete, identity, move |keys: &mut KeyringModel| {
        keys.plain.remove(&id);
        keys.version += u64::from(keys.scoped.remove(&id).is_some());
        for _ in SCOPED_NUMBERS {
            let left = keys.scoped.clone();
            keys.scoped.retain(|_, creator| creator.is_none_or(|it| left.contains_key(&it)));
        }
        Some(())
    })
}

fn find(secret: u8) -> ModelStep<KeyringModel> {
    ModelStep::query(
        &KeyringId::ONLY,
        &FindApiKey(TokenDigest([secret; 32])),
        identity,
        move |KeyringModel { plain: keys, .. }| {
            keys.iter().find(|it| *it.1 == secret).map(|(id, _)| key(*id, secret))
        },
    )
}

fn list() -> ModelStep<KeyringModel> {
    let list = ListApiKeys { limit: PageLimit::MAX, cursor: None };
    ModelStep::query(&KeyringId::ONLY, &list, identity, |KeyringModel { plain: keys, .. }| {
        let api_keys = keys.iter().map(|(id, secret)| key(*id, *secret)).collect();
        Some(ApiKeyPage { api_keys, next: None })
    })
}

fn scoped(id: u8) -> ScopedKey {
    ScopedKey { key: key(id, id).into_scoped(), digest: TokenDigest([id; 32]) }
}

fn add_scoped(id: u8, creator: Option<u8>) -> ModelStep<KeyringModel> {
    let add = AddScopedKey { scoped: scoped(id), secret: None };
    let apply = move |keys: &mut KeyringModel| {
        let is_valid = !keys.scoped.contains_key(&id)
            && creator.is_none_or(|it| keys.scoped.contains_key(&it));
        is_valid.then(|| {
            keys.scoped.insert(id, creator);
            keys.version += 1;
        })
    };
    match creator.map(|it| Id(it.into())) {
        creator @ Some(_) => {
            let add = AddKey { add, client_digest: TokenDigest([0; 32]), creator };
            ModelStep::command(&KeyringId::ONLY, &add, drop, apply)
        }
        None => ModelStep::command(&KeyringId::ONLY, &add, identity, apply),
    }
}

fn list_creators() -> ModelStep<KeyringModel> {
    let observe = |it: ClientKeyPage| it.creators;
    let list = ListClientKeys(ListApiKeys { limit: PageLimit::MAX, cursor: None });
    ModelStep::query(&KeyringId::ONLY, &list, observe, |keys: &KeyringModel| {
        let pairs = keys.scoped.iter().filter_map(|(id, creator)| Some((*id, (*creator)?)));
        Some(pairs.map(|(id, creator)| (Id(id.into()), Id(creator.into()))).collect())
    })
}

fn list_scoped() -> ModelStep<KeyringModel> {
    let observe = |it: ScopedKeys| (it.version.0, it.keys);
    ModelStep::query(
        &KeyringId::ONLY,
        &ReadScopedKeys { known: None },
        observe,
        |keys: &KeyringModel| {
            Some((keys.version, keys.scoped.keys().copied().map(scoped).collect()))
        },
    )
}
