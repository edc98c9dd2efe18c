//! The one list of keys: those of the keyring, and those that services and settings hold themselves.

use std::collections::BTreeMap;
use std::fmt::Debug;

use base::api_keys::api::{
    ApiKey, KeyringId, ListApiKeys, ReadKeyCreators, ReadKeyUses, ReadScopedKeys, USES_MAX,
};
use base::page::PageLimit;
use entity::digest::sha256;
use entity::{Id, Operating, Problem, ProblemClass, Stop, Time};
use schemars::JsonSchema;
use serde::Serialize;

use super::KeyCache;
use crate::admission::Pass;
use crate::part::Mount;

/// The key is part of some settings, and ends when they change.
pub const NOT_REVOCABLE: ProblemClass = ProblemClass { status: 409, code: "key_not_revocable" };

/// A key without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ListedKey {
    /// Names the key.
    pub id: Id,
    /// Names its holder.
    pub name: String,
    /// Its permissions.
    pub scopes: Vec<String>,
    /// How it was created.
    pub kind: KeyKind,
    /// When it was created, if that is known.
    pub created_at: Option<Time>,
    /// The key that has created it, and with which it is revoked.
    pub created_by: Option<Id>,
    /// When it expires.
    pub expires_at: Option<Time>,
    /// When it was last used. Only the kinds `keyring` and `api_key` record that.
    pub last_used_at: Option<Time>,
}

/// How a key was created.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyKind {
    /// By `CreateKey`.
    Keyring,
    /// By `CreateApiKey`.
    ApiKey,
    /// As an access key of a store.
    StoreKey,
    /// Among the `capture_keys` of the warehouse.
    CaptureKey,
    /// In the settings of the node that answers.
    Setting,
}

/// Keys that are held outside the keyring.
pub trait KeySource: Debug + Send + Sync {
    /// Lists all of them.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
    fn list(&self, cx: &mut Operating<'_>) -> Result<Vec<ListedKey>, Stop>;

    /// Revokes one that it has listed.
    ///
    /// # Errors
    ///
    /// [`NOT_REVOCABLE`], with what to do instead.
    fn revoke(&self, key: &ListedKey, cx: &mut Operating<'_>) -> Result<(), Stop>;
}

/// A key in the settings of the node.
#[derive(Debug)]
struct SettingKey(ListedKey);

impl KeySource for SettingKey {
    fn list(&self, _: &mut Operating<'_>) -> Result<Vec<ListedKey>, Stop> {
        Ok(vec![self.0.clone()])
    }

    fn revoke(&self, key: &ListedKey, _: &mut Operating<'_>) -> Result<(), Stop> {
        let detail =
            format!("Remove `{}` from the settings of each node, and restart it.", key.name);
        Err(Stop::Refused(NOT_REVOCABLE.because(detail)))
    }
}

impl Mount<'_> {
    /// Adds keys to the list.
    pub fn key_source(&mut self, source: impl KeySource + 'static) {
        self.declarations.sources.push(Box::new(source));
    }

    /// Adds the key of a setting to the list, with the scope that replaces it.
    pub fn setting_key(&mut self, setting: &str, scope: &str) {
        self.key_source(SettingKey(ListedKey::named(KeyKind::Setting, setting, scope)));
    }
}

impl ListedKey {
    /// A key that has an id.
    pub fn of(kind: KeyKind, ApiKey { id, name, scopes, expires_at }: ApiKey) -> Self {
        Self {
            id,
            name,
            scopes,
            kind,
            created_at: Some(id.time()),
            created_by: None,
            expires_at,
            last_used_at: None,
        }
    }

    /// A key whose id follows from its name.
    pub fn named(kind: KeyKind, name: &str, scope: &str) -> Self {
        let bits = *sha256(name.as_bytes()).first_chunk().expect("a digest has 32 bytes");
        let (id, scopes) = (Id(u64::from_be_bytes(bits).into()), vec![scope.to_owned()]);
        let key = ApiKey { id, name: name.to_owned(), scopes, expires_at: None };
        Self { created_at: None, ..Self::of(kind, key) }
    }
}

/// The scoped keys and the plain API keys: all of them, or the one with an id.
pub(super) async fn of_keyring(
    pass: &Pass,
    cache: &KeyCache,
    only: Option<Id>,
) -> Result<Vec<ListedKey>, Problem> {
    let (keyring, read) = (&KeyringId::ONLY, ReadScopedKeys { known: None });
    let scoped = pass.run(|cx| Ok(cx.ask(keyring, &read)??.keys)).await?;
    let creators =
        pass.run(|cx| cx.if_supported(|cx| Ok(cx.ask(keyring, &ReadKeyCreators {})??.creators)));
    let creators: BTreeMap<_, _> = creators.await?.into_iter().flatten().collect();
    let listed = |key: ApiKey| ListedKey {
        created_by: creators.get(&key.id).copied(),
        ..ListedKey::of(KeyKind::Keyring, key)
    };
    let mut keys: Vec<_> = scoped.into_iter().map(|it| listed(it.key)).collect();
    let mut cursor = only.or(Some(Id::MIN));
    while cursor.is_some() {
        let list = ListApiKeys { limit: PageLimit::MAX, cursor };
        let page = pass.run(|cx| Ok(cx.ask(keyring, &list)??)).await?;
        keys.extend(
            page.api_keys.into_iter().map(|it| ListedKey::of(KeyKind::ApiKey, it.into_scoped())),
        );
        cursor = page.next.filter(|_| only.is_none());
    }
    keys.retain(|it| only.is_none_or(|id| id == it.id));

    let unreported = cache.uses.with(|it| it.clone());
    for keys in keys.chunks_mut(USES_MAX) {
        let read = ReadKeyUses { ids: keys.iter().map(|it| it.id).collect() };
        let uses = pass.run(|cx| Ok(cx.ask(keyring, &read)??.uses)).await?;
        let uses: BTreeMap<_, _> = uses.into_iter().collect();
        for key in keys {
            key.last_used_at = uses.get(&key.id).max(unreported.get(&key.id)).copied();
        }
    }
    Ok(keys)
}
