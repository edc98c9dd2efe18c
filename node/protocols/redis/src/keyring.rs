//! Stores in the keyring: the scopes that open one, and its own access keys in the list of all keys.

use entity::permission::narrowed;
use entity::{Operating, Stop};
use gateway::keys::{ApiKey, KeyKind, KeySource, ListedKey, ScopeForm};
use keys::stores::api::{
    CATALOG, DeleteStoreKey, FindStore, PAGE_STORES_MAX, PageStores, STORES_SCOPE, StoreKeyView,
    StoreName,
};

pub(crate) const FORM: ScopeForm =
    ScopeForm { name: "stores:STORE[:read]", fits: |it| store_of(it).is_some(), signs: false };

/// The store of a key, if its scopes name exactly one.
pub(crate) fn only_store(scopes: &[String]) -> Option<StoreName> {
    let mut stores = scopes.iter().filter_map(|it| store_of(it));
    stores.next().filter(|first| stores.all(|it| it == *first))
}

fn store_of(scope: &str) -> Option<StoreName> {
    narrowed(scope, STORES_SCOPE)?.0.parse().ok()
}

/// The access keys in the catalog of stores.
#[derive(Debug)]
pub(crate) struct StoreKeys;

impl KeySource for StoreKeys {
    fn list(&self, cx: &mut Operating<'_>) -> Result<Vec<ListedKey>, Stop> {
        let (mut keys, mut from) = (Vec::new(), None);
        loop {
            let page = cx.ask(&CATALOG, &PageStores { from, limit: u32::MAX })??.0;
            let names = || page.iter().take(PAGE_STORES_MAX).map(|it| &it.0);
            let stores = cx.ask_many(names().map(|it| (CATALOG, FindStore(it.clone()))))?;
            for (name, store) in names().zip(stores) {
                keys.extend(
                    store.into_iter().flat_map(|it| it.access_keys).map(|it| listed(name, it.view)),
                );
            }
            let Some((next, _)) = page.get(PAGE_STORES_MAX) else { return Ok(keys) };
            from = Some(next.clone());
        }
    }

    fn revoke(&self, key: &ListedKey, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let store = only_store(&key.scopes).expect("it is listed with its store");
        Ok(cx.call(&CATALOG, &DeleteStoreKey { store, id: key.id })??)
    }
}

fn listed(store: &StoreName, key: StoreKeyView) -> ListedKey {
    let scopes =
        vec![format!("{STORES_SCOPE}:{store}{}", if key.is_read_only { ":read" } else { "" })];
    ListedKey::of(
        KeyKind::StoreKey,
        ApiKey { id: key.id, name: key.label, scopes, expires_at: None },
    )
}
