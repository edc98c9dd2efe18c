//! Simulation workload: keys come and go. Exactly the secrets of those that are listed work.

use base::accounts::api::Digest;
use base::page::PageLimit;
use entity::Id;
use entity::setting::Settings;
use workload::{Call, Chance, View, Workload, Wrong, holds};

use crate::api_keys::api::{AddApiKey, ApiKey, DeleteApiKey, FindApiKey, ListApiKeys};
use crate::random_calls::random_calls;
use crate::upstreams::api::CatalogId;

const KEYS: u8 = 4;

/// The workload of API keys.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    random_calls(chance, next, check)
}

fn next(chance: &mut Chance) -> Call {
    let id = Id(chance.below(KEYS.into()).into());
    if chance.below(3) == 0 {
        return Call::command(&CatalogId::ONLY, &DeleteApiKey { id });
    }
    let key = ApiKey { id, name: "a".to_owned(), scopes: Vec::new(), expires_at: None };
    let digest = Digest([chance.below(KEYS.into()).to_le_bytes()[0]; 32]);
    Call::command(&CatalogId::ONLY, &AddApiKey { key, digest })
}

fn check(view: &mut View<'_>) -> Result<(), Wrong> {
    let all = ListApiKeys { limit: PageLimit::MAX, cursor: None };
    let (listed, mut found) = (view.ask(&CatalogId::ONLY, &all)?.api_keys, Vec::new());
    for byte in 0..KEYS {
        found.extend(view.ask_or_refusal(&CatalogId::ONLY, &FindApiKey(Digest([byte; 32])))?);
    }
    found.sort_by_key(|it| it.id);
    Ok(holds(found == listed, || format!("{listed:?} are listed, {found:?} work"))?)
}
