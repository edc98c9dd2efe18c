//! The scopes that open a store.

use entity::permission::narrowed;
use gateway::keys::ScopeForm;
use stores::stores::api::{STORES_SCOPE, StoreName};

pub(crate) const KEY_FORM: ScopeForm =
    ScopeForm { name: "stores:STORE[:read]", fits: |it| store_of(it).is_some(), signs: false };

/// The store of a key, if its scopes name exactly one.
pub(crate) fn only_store(scopes: &[String]) -> Option<StoreName> {
    let mut stores = scopes.iter().filter_map(|it| store_of(it));
    stores.next().filter(|first| stores.all(|it| it == *first))
}

fn store_of(scope: &str) -> Option<StoreName> {
    narrowed(scope, STORES_SCOPE)?.0.parse().ok()
}
