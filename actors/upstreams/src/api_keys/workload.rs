//! Simulation workload: keys are added and deleted. Exactly those that exist are listed, and only their secrets work.

use std::collections::BTreeMap;
use std::convert::identity;

use base::accounts::api::Digest;
use base::page::PageLimit;
use entity::Id;
use entity::setting::Settings;
use workload::model::{Model, Step, workload_of};
use workload::{Chance, Workload};

use crate::api_keys::api::{AddApiKey, ApiKey, ApiKeyPage, DeleteApiKey, FindApiKey, ListApiKeys};
use crate::upstreams::api::CatalogId;

/// The ids of keys, and their secrets. They are few, so that keys compete for both.
const NUMBERS: [u8; 3] = [0, 1, 2];

/// The workload of API keys.
pub fn workload(_chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    workload_of::<Keys>()
}

/// The secret of each key, by its id.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Keys(BTreeMap<u8, u8>);

impl Model for Keys {
    fn command(&self, chance: &mut Chance) -> Step<Self> {
        let (id, secret) = (*chance.pick(&NUMBERS), *chance.pick(&NUMBERS));
        if chance.below(5) < 2 { delete(id) } else { add(id, secret) }
    }

    fn queries() -> Vec<Step<Self>> {
        NUMBERS.into_iter().map(find).chain([list()]).collect()
    }
}

fn key(id: u8, secret: u8) -> ApiKey {
    ApiKey { id: Id(id.into()), name: format!("key{secret}"), scopes: Vec::new(), expires_at: None }
}

fn add(id: u8, secret: u8) -> Step<Keys> {
    let add = AddApiKey { key: key(id, secret), digest: Digest([secret; 32]) };
    Step::command(&CatalogId::ONLY, &add, identity, move |Keys(keys)| {
        let is_new = keys.values().all(|it| *it != secret) && keys.insert(id, secret).is_none();
        is_new.then(|| key(id, secret))
    })
}

fn delete(id: u8) -> Step<Keys> {
    let delete = DeleteApiKey { id: Id(id.into()) };
    Step::command(&CatalogId::ONLY, &delete, identity, move |Keys(keys)| {
        keys.remove(&id);
        Some(())
    })
}

fn find(secret: u8) -> Step<Keys> {
    Step::query(&CatalogId::ONLY, &FindApiKey(Digest([secret; 32])), identity, move |Keys(keys)| {
        keys.iter().find(|it| *it.1 == secret).map(|(id, _)| key(*id, secret))
    })
}

fn list() -> Step<Keys> {
    let list = ListApiKeys { limit: PageLimit::MAX, cursor: None };
    Step::query(&CatalogId::ONLY, &list, identity, |Keys(keys)| {
        let api_keys = keys.iter().map(|(id, secret)| key(*id, *secret)).collect();
        Some(ApiKeyPage { api_keys, next: None })
    })
}
