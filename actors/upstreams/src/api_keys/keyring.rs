//! Keyring entity: all keys, by id and by the digest of their secret.

use base::accounts::api::Digest;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, data};

use crate::api_keys::api::{
    AddApiKey, ApiKey, ApiKeyError, ApiKeyPage, DeleteApiKey, FindApiKey, Keyrings, ListApiKeys,
};
use crate::syntax::{NAME, check_scopes, from_invalid, is_name, need};

type Cx<'a> = Context<'a, Keyring>;

/// All keys; they are in tables.
#[data]
#[derive(Default)]
pub(super) struct Keyring {}

impl Entity for Keyring {
    type Kind = Keyrings;
    type Tables = (Rows<Keys>, Rows<Digests>);
}

/// The keys by id.
pub(super) enum Keys {}

impl Table for Keys {
    const NAME: &'static str = "keys";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = AddApiKey;
}

/// The keys by digest.
pub(super) enum Digests {}

impl Table for Digests {
    const NAME: &'static str = "digests";
    const TAG: u8 = 2;
    type Key = String;
    type Row = ApiKey;
}

from_invalid!(ApiKeyError);

impl Handle<AddApiKey> for Keyring {
    fn handle(&mut self, add: AddApiKey, cx: &mut Cx<'_>) -> Result<ApiKey, ApiKeyError> {
        let ApiKey { id, ref name, ref scopes, expires_at } = add.key;
        need(is_name(name), "name", NAME)?;
        check_scopes(scopes, "scopes")?;
        need(expires_at.is_none_or(|it| it > cx.now()), "expires_at", "a time in the future")?;
        let is_new = cx.get::<Keys>(&id).is_none() && find(add.digest, cx).is_none();
        need(is_new, "id", "a value that no other key has")?;

        cx.put::<Keys>(&id, &add);
        cx.put::<Digests>(&add.digest.to_string(), &add.key);
        // A deletion is a commit, which ends the answers that nodes have cached.
        if let Some(at) = expires_at {
            cx.wake_at(at, &DeleteApiKey { id });
        }
        Ok(add.key)
    }
}

impl Handle<DeleteApiKey> for Keyring {
    fn handle(&mut self, delete: DeleteApiKey, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(row) = cx.get::<Keys>(&delete.id) {
            cx.remove::<Keys>(&delete.id);
            if !probe::mutant!(DeletedApiKeyWorks) {
                cx.remove::<Digests>(&row.digest.to_string());
            }
        }
        Ok(())
    }
}

impl Answer<FindApiKey> for Keyring {
    fn answer(&self, it: FindApiKey, cx: &Cx<'_>) -> Result<ApiKey, ApiKeyError> {
        find(it.0, cx).ok_or(ApiKeyError::Unknown)
    }
}

impl Answer<ListApiKeys> for Keyring {
    fn answer(&self, it: ListApiKeys, cx: &Cx<'_>) -> Result<ApiKeyPage, Never> {
        let mut rows = cx.scan::<Keys>(&it.cursor.unwrap_or(Id::MIN), it.limit.items() + 1);
        let next = rows.drain(it.limit.items().min(rows.len())..).next().map(|it| it.0);
        Ok(ApiKeyPage { api_keys: rows.into_iter().map(|it| it.1.key).collect(), next })
    }
}

fn find(digest: Digest, cx: &Cx<'_>) -> Option<ApiKey> {
    cx.get::<Digests>(&digest.to_string())
}
