//! Keyring entity: all keys, by id and by the digest of their secret.

use entity::permission::ALL;
use entity::registry::{Items, Rows};
use entity::sealing::{Credentials, is_sealed};
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, data};

use crate::accounts::api::Digest;
use crate::api_keys::api::{
    AddApiKey, AddKey, AddScopedKey, ApiKey, ApiKeyError, ApiKeyPage, ClientKey, ClientKeyPage,
    DeleteApiKey, FindApiKey, ForgetKeyUse, KeyringChanges, KeyringError, Keyrings, ListApiKeys,
    ListClientKeys, NAME, ReadScopedKeys, ReadSigningSecret, SCOPED_KEYS_MAX, SCOPED_KEYS_SHARED,
    SCOPES, SCOPES_BYTES_MAX, ScopedKey, ScopedKeys, SigningSecret, SweepKeys, are_scopes, is_name,
};
use crate::api_keys::migration::{Complete, Owners, Revoked};

/// The client keys that one [`SweepKeys`] reads.
const SWEPT_KEYS_MAX: usize = 200;

pub(super) type Cx<'a> = Context<'a, Keyring>;

/// All keys; they are in tables.
#[data]
#[derive(Default)]
pub(super) struct Keyring {}

impl Entity for Keyring {
    type Kind = Keyrings;
    type Tables = (
        Rows<Keys>,
        Rows<Digests>,
        Rows<Scoped>,
        Rows<Secrets>,
        Items<KeyringChanges>,
        Rows<Creators>,
        Rows<ClientKeys>,
        Rows<Revoked>,
        Rows<Owners>,
        Rows<Complete>,
    );
}

/// The plain API keys by id.
pub(super) enum Keys {}

impl Table for Keys {
    const NAME: &'static str = "keys";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = AddApiKey;
}

/// The plain API keys and the client keys by digest.
pub(super) enum Digests {}

impl Table for Digests {
    const NAME: &'static str = "digests";
    const TAG: u8 = 2;
    type Key = String;
    type Row = ApiKey;
}

/// The scoped keys.
pub(super) enum Scoped {}

impl Table for Scoped {
    const NAME: &'static str = "scoped";
    const TAG: u8 = 3;
    type Key = Id;
    type Row = ScopedKey;
}

/// The secrets of the keys that sign requests.
pub(super) enum Secrets {}

impl Table for Secrets {
    const NAME: &'static str = "secrets";
    const TAG: u8 = 4;
    const CREDENTIALS: Credentials<Self::Row> =
        Some(|row, visit| visit("signing secret", &mut row.0));
    type Key = Id;
    type Row = SigningSecret;
}

/// The creator of each scoped key that another one has created.
pub(super) enum Creators {}

impl Table for Creators {
    const NAME: &'static str = "creators";
    const TAG: u8 = 6;
    type Key = Id;
    type Row = Id;
}

/// The client keys by id.
pub(super) enum ClientKeys {}

impl Table for ClientKeys {
    const NAME: &'static str = "client_keys";
    const TAG: u8 = 7;
    type Key = Id;
    type Row = ClientKey;
}

impl Handle<AddApiKey> for Keyring {
    fn handle(&mut self, add: AddApiKey, cx: &mut Cx<'_>) -> Result<ApiKey, ApiKeyError> {
        let ApiKey { id, expires_at, .. } = add.key;
        if let Some((field, expected)) = invalid_field(&add.key, add.digest, cx) {
            return Err(ApiKeyError::Invalid { field, expected });
        }

        cx.put::<Keys>(&id, &add);
        cx.put::<Digests>(&add.digest.to_string(), &add.key);
        // A deletion is a commit, which ends the answers that nodes have cached.
        if let Some(at) = expires_at {
            cx.wake_at(at, &DeleteApiKey { id });
        }
        Ok(add.key)
    }
}

impl Handle<AddScopedKey> for Keyring {
    fn handle(&mut self, add: AddScopedKey, cx: &mut Cx<'_>) -> Result<(), KeyringError> {
        let ScopedKey { key, digest } = &add.scoped;
        check_scoped(key, *digest, cx)?;
        if cx.scan_all::<Scoped>(SCOPED_KEYS_MAX).len() == SCOPED_KEYS_MAX {
            return Err(KeyringError::Full);
        }

        cx.put::<Scoped>(&key.id, &add.scoped);
        if let Some(secret) = &add.secret {
            cx.put::<Secrets>(&key.id, secret);
        }
        cx.append::<KeyringChanges>(&key.id);
        Ok(())
    }
}

impl Handle<AddKey> for Keyring {
    fn handle(&mut self, new: AddKey, cx: &mut Cx<'_>) -> Result<bool, KeyringError> {
        let AddKey { add, client_digest: digest, creator } = new;
        // It may have been revoked since the node has verified it.
        if is_orphan(creator, cx) {
            let (field, expected) = ("creator".to_owned(), "a key that is not revoked".to_owned());
            return Err(KeyringError::Invalid { field, expected });
        }

        let key = add.scoped.key.clone();
        if key.is_for_clients()
            && cx.scan_all::<Scoped>(SCOPED_KEYS_SHARED).len() == SCOPED_KEYS_SHARED
        {
            check_scoped(&key, digest, cx)?;
            put_client_key(&ClientKey { key, digest, creator, is_adopted: false }, cx);
            return Ok(false);
        }
        self.handle(add, cx)?;
        if let Some(creator) = creator {
            cx.put::<Creators>(&key.id, &creator);
        }
        Ok(true)
    }
}

impl Handle<DeleteApiKey> for Keyring {
    fn handle(&mut self, DeleteApiKey { id }: DeleteApiKey, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(row) = cx.get::<Keys>(&id) {
            cx.remove::<Keys>(&id);
            if !probe::mutant!(DeletedApiKeyWorks) {
                cx.remove::<Digests>(&row.digest.to_string());
            }
        } else if let Some(scoped) = cx.get::<Scoped>(&id) {
            cx.remove::<Scoped>(&id);
            cx.remove::<Secrets>(&id);
            remove_dependents(id, cx);
            if scoped.key.has_scope(ALL) {
                cx.send(&cx.key(), &SweepKeys(Id::MIN));
            }
            if !probe::mutant!(RevocationUnannounced) {
                cx.append::<KeyringChanges>(&id);
            }
        } else {
            let row = cx.get::<ClientKeys>(&id).inspect(|it| remove_client_key(it, cx));
            if row.is_none_or(|it| it.is_adopted) && cx.release().is_finalized() {
                cx.put::<Revoked>(&id, &());
            }
        }
        cx.send(&cx.key(), &ForgetKeyUse(id));
        Ok(())
    }
}

impl Handle<SweepKeys> for Keyring {
    fn handle(&mut self, sweep: SweepKeys, cx: &mut Cx<'_>) -> Result<(), Never> {
        let rows = cx.scan::<ClientKeys>(&sweep.0, SWEPT_KEYS_MAX + 1);
        for (id, row) in rows.iter().take(SWEPT_KEYS_MAX) {
            if is_orphan(row.creator, cx) {
                remove_client_key(row, cx);
                cx.send(&cx.key(), &ForgetKeyUse(*id));
            }
        }
        if let Some((next, _)) = rows.get(SWEPT_KEYS_MAX) {
            cx.send(&cx.key(), &SweepKeys(*next));
        }
        Ok(())
    }
}

impl Answer<FindApiKey> for Keyring {
    fn answer(&self, it: FindApiKey, cx: &Cx<'_>) -> Result<ApiKey, ApiKeyError> {
        let creator = |key: &ApiKey| cx.get::<ClientKeys>(&key.id)?.creator;
        find(it.0, cx).filter(|key| !is_orphan(creator(key), cx)).ok_or(ApiKeyError::Unknown)
    }
}

impl Answer<ListApiKeys> for Keyring {
    fn answer(&self, it: ListApiKeys, cx: &Cx<'_>) -> Result<ApiKeyPage, Never> {
        let mut rows = cx.scan::<Keys>(&it.cursor.unwrap_or(Id::MIN), it.limit.items() + 1);
        let next = rows.drain(it.limit.items().min(rows.len())..).next().map(|it| it.0);
        Ok(ApiKeyPage { api_keys: rows.into_iter().map(|it| it.1.key).collect(), next })
    }
}

impl Answer<ReadScopedKeys> for Keyring {
    fn answer(&self, read: ReadScopedKeys, cx: &Cx<'_>) -> Result<ScopedKeys, Never> {
        let version = cx.last::<KeyringChanges>();
        let is_known = read.known == Some(version);
        let rows = if is_known { Vec::new() } else { cx.scan_all::<Scoped>(SCOPED_KEYS_MAX) };
        Ok(ScopedKeys { version, keys: rows.into_iter().map(|it| it.1).collect() })
    }
}

impl Answer<ReadSigningSecret> for Keyring {
    fn answer(&self, read: ReadSigningSecret, cx: &Cx<'_>) -> Result<SigningSecret, ApiKeyError> {
        cx.get::<Secrets>(&read.0).filter(|it| !is_sealed(&it.0)).ok_or(ApiKeyError::Unknown)
    }
}

impl Answer<ListClientKeys> for Keyring {
    fn answer(&self, list: ListClientKeys, cx: &Cx<'_>) -> Result<ClientKeyPage, Never> {
        let ListApiKeys { limit, cursor } = list.0;
        let rows = cx.scan::<ClientKeys>(&cursor.unwrap_or(Id::MIN), limit.items() + 1);
        let keys = rows.into_iter().map(|it| it.1).collect();
        Ok(ClientKeyPage { keys, creators: cx.scan_all::<Creators>(SCOPED_KEYS_MAX) })
    }
}

pub(super) fn put_client_key(row: &ClientKey, cx: &mut Cx<'_>) {
    cx.put::<ClientKeys>(&row.key.id, row);
    cx.put::<Digests>(&row.digest.to_string(), &row.key);
}

fn remove_client_key(row: &ClientKey, cx: &mut Cx<'_>) {
    cx.remove::<ClientKeys>(&row.key.id);
    cx.remove::<Digests>(&row.digest.to_string());
}

fn is_orphan(creator: Option<Id>, cx: &Cx<'_>) -> bool {
    creator.is_some_and(|it| cx.get::<Scoped>(&it).is_none())
}

/// Removes the scoped keys that a deleted key has created, and theirs in turn. All scoped keys fit into one transaction.
fn remove_dependents(deleted: Id, cx: &mut Cx<'_>) {
    let mut creators = cx.scan_all::<Creators>(SCOPED_KEYS_MAX);
    if creators.iter().any(|it| it.0 == deleted) {
        cx.remove::<Creators>(&deleted);
    }
    let mut removed = vec![deleted];
    while let Some(creator) = removed.pop() {
        for (id, _) in creators.extract_if(.., |it| it.1 == creator) {
            cx.remove::<Scoped>(&id);
            cx.remove::<Secrets>(&id);
            cx.remove::<Creators>(&id);
            cx.send(&cx.key(), &ForgetKeyUse(id));
            removed.push(id);
        }
    }
}

fn check_scoped(key: &ApiKey, digest: Digest, cx: &Cx<'_>) -> Result<(), KeyringError> {
    if let Some((field, expected)) = invalid_field(key, digest, cx) {
        return Err(KeyringError::Invalid { field, expected });
    }
    if !(1..=SCOPES_BYTES_MAX).contains(&key.scopes.concat().len()) {
        let expected = format!("at least one scope, and at most {SCOPES_BYTES_MAX} bytes in all");
        return Err(KeyringError::Invalid { field: "scopes".to_owned(), expected });
    }
    Ok(())
}

/// The first field of a new key that is wrong, and what it needs.
fn invalid_field(key: &ApiKey, digest: Digest, cx: &Cx<'_>) -> Option<(String, String)> {
    let checks = [
        (is_name(&key.name), "name", NAME),
        (are_scopes(&key.scopes), "scopes", SCOPES),
        (key.expires_at.is_none_or(|it| it > cx.now()), "expires_at", "a time in the future"),
        (!exists(key.id, cx) && find(digest, cx).is_none(), "id", "a value that no other key has"),
    ];
    checks.into_iter().find(|it| !it.0).map(|it| (it.1.to_owned(), it.2.to_owned()))
}

fn exists(id: Id, cx: &Cx<'_>) -> bool {
    cx.get::<Keys>(&id).is_some()
        || cx.get::<Scoped>(&id).is_some()
        || cx.get::<ClientKeys>(&id).is_some()
}

fn find(digest: Digest, cx: &Cx<'_>) -> Option<ApiKey> {
    cx.get::<Digests>(&digest.to_string())
}
