//! The list of keys, in the order of their ids.

use std::collections::BTreeMap;

use base::api_keys::api::{
    ApiKey, CAPTURE_SCOPE, ClientKey, KeyringId, ListApiKeys, ListClientKeys, ReadKeyUses,
    ReadScopedKeys,
};
use base::page::PageLimit;
use entity::{Id, Operating, Problem, Stop, Time};
use schemars::JsonSchema;
use serde::Serialize;

use super::KeyCache;
use crate::admission::Pass;

/// A page of keys.
#[derive(JsonSchema, Serialize)]
pub(super) struct KeyPage {
    /// At most 100.
    pub(super) items: Vec<ListedKey>,
    /// Where to go on (`cursor`), when there are more.
    next: Option<Id>,
}

/// A key without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct ListedKey {
    /// Names the key.
    pub(super) id: Id,
    /// Names its holder.
    name: String,
    /// Its permissions.
    scopes: Vec<String>,
    /// How it was created.
    kind: KeyKind,
    /// When it was created, if that is known.
    created_at: Option<Time>,
    /// The key that has created it, and with which it is revoked.
    created_by: Option<Id>,
    /// When it expires.
    expires_at: Option<Time>,
    /// When it was last used.
    last_used_at: Option<Time>,
}

/// How a key was created. New keys have the kind `keyring`.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum KeyKind {
    /// By `CreateKey`.
    Keyring,
    /// As a plain API key.
    ApiKey,
    /// As a key of one store.
    StoreKey,
    /// In the settings of the warehouse.
    CaptureKey,
}

impl ListedKey {
    pub(super) fn of(kind: KeyKind, key: ApiKey, created_by: Option<Id>) -> Self {
        let ApiKey { id, name, scopes, expires_at } = key;
        let created_at = Some(id.time()).filter(|it| *it != Time(0));
        Self { id, name, scopes, kind, created_at, created_by, expires_at, last_used_at: None }
    }

    /// A key that a store or the warehouse has made.
    pub(super) fn old(key: ApiKey) -> Self {
        let kind =
            if key.has_scope(CAPTURE_SCOPE) { KeyKind::CaptureKey } else { KeyKind::StoreKey };
        Self::of(kind, key, None)
    }
}

/// The page that begins at an id, of the keyring's keys and those `outside` it.
pub(super) async fn page(
    pass: &Pass,
    cache: &KeyCache,
    (from, limit): (Id, PageLimit),
    outside: Vec<ApiKey>,
) -> Result<KeyPage, Problem> {
    let (inside, next_plain) = pass.run(|cx| of_keyring(from, limit, cx)).await?;
    let all = outside.into_iter().map(ListedKey::old).chain(inside);
    let all: BTreeMap<_, _> = all.map(|it| (it.id, it)).collect();
    let next = all.keys().nth(limit.items()).copied().into_iter().chain(next_plain).min();
    let mut items: Vec<_> = all.into_values().take(limit.items()).collect();

    let read = ReadKeyUses { ids: items.iter().map(|it| it.id).collect() };
    let uses = pass.run(|cx| Ok(cx.ask(&KeyringId::ONLY, &read)??.uses)).await?;
    let uses: BTreeMap<_, _> = uses.into_iter().collect();
    for key in &mut items {
        let unreported = cache.uses.with(|it| it.get(&key.id).copied());
        key.last_used_at = uses.get(&key.id).copied().max(unreported);
    }
    Ok(KeyPage { items, next })
}

/// The first keys of each table, and the id of the first plain API key that is not among them.
fn of_keyring(
    from: Id,
    limit: PageLimit,
    cx: &mut Operating<'_>,
) -> Result<(Vec<ListedKey>, Option<Id>), Stop> {
    let (keyring, list) = (&KeyringId::ONLY, ListApiKeys { limit, cursor: Some(from) });
    let scoped = cx.ask(keyring, &ReadScopedKeys { known: None })??.keys;
    let plain = cx.ask(keyring, &list)??;
    let list = ListClientKeys(list);
    let clients = cx.if_supported(|cx| Ok(cx.ask(keyring, &list)??))?.unwrap_or_default();

    let creators: BTreeMap<_, _> = clients.creators.into_iter().collect();
    let scoped = scoped.into_iter().filter(|it| it.key.id >= from).map(|it| {
        let creator = creators.get(&it.key.id).copied();
        ListedKey::of(KeyKind::Keyring, it.key, creator)
    });
    let client = |ClientKey { key, creator, is_adopted, .. }| {
        if is_adopted { ListedKey::old(key) } else { ListedKey::of(KeyKind::Keyring, key, creator) }
    };
    let of_plain = |key: ApiKey| ListedKey::of(KeyKind::ApiKey, key.into_scoped(), None);
    let keys = scoped.chain(clients.keys.into_iter().map(client));
    Ok((keys.chain(plain.api_keys.into_iter().map(of_plain)).collect(), plain.next))
}
