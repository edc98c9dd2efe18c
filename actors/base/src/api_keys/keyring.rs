//! Keyring entity: all keys, by id and by the digest of their secret.

use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};
use entity::permission::ALL;
use entity::sealing::{CredentialVisitor, is_sealed};

use crate::accounts::api::TokenDigest;
use crate::api_keys::types::{
    API_KEY_PREFIX, AddApiKey, AddScopedKey, ApiKey, ApiKeyError, ApiKeyPage, CLIENT_SEPARATOR,
    ClientKeyPage, ClientKeyRecord, FindApiKey, ForgetKeyUse, KeyringChanges, KeyringError,
    KeyringId, ListApiKeys, ListClientKeys, NAME, ReadSigningSecret, SCOPED_KEYS_MAX,
    SCOPED_KEYS_SHARED, SCOPED_SEPARATOR, SCOPES, SCOPES_BYTES_MAX, ScopedKey, ScopedKeys,
    SigningSecret, SweepKeys, are_scopes, is_name,
};

/// The client keys that one [`SweepKeys`] reads.
const SWEPT_KEYS_MAX: usize = 200;

type Cx<'a> = Context<'a, Keyring>;

#[data]
#[derive(Default)]
pub struct Keyring {}

tables! {
    /// The plain API keys by id.
    1: pub PlainKeys "keys": Id => AddApiKey;
    /// The plain API keys and the client keys by digest.
    2: pub Digests "digests": String => ApiKey;
    3: pub Scoped "scoped": Id => ScopedKey;
    /// The creator of each scoped key that another one has created.
    6: pub Creators "creators": Id => Id;
    /// The client keys by id.
    7: pub ClientKeys "client_keys": Id => ClientKeyRecord;
}

/// The secrets of the keys that sign requests.
pub enum Secrets {}

impl Table for Secrets {
    const NAME: &'static str = "secrets";
    const TAG: u8 = 4;
    const CREDENTIALS: CredentialVisitor<Self::Row> =
        Some(|row, visit| visit("signing secret", &mut row.0));
    type Key = Id;
    type Row = SigningSecret;
}

#[actor(
    "api_keys.keyring", key = KeyringId, tables(PlainKeys, Digests, Scoped, Secrets, Creators,
    ClientKeys, Revoked, Owners, AdoptionComplete), streams(KeyringChanges)
)]
impl Keyring {
    #[command(1)]
    fn add_api_key(&mut self, add: AddApiKey, cx: &mut Context) -> Result<ApiKey, ApiKeyError> {
        let ApiKey { id, expires_at, .. } = add.key;
        if let Some((field, expected)) = invalid_field(&add.key, add.digest, cx) {
            return Err(ApiKeyError::Invalid { field, expected });
        }

        cx.put::<PlainKeys>(&id, &add);
        cx.put::<Digests>(&add.digest.to_string(), &add.key);
        // A deletion is a commit, which invalidates the answers that nodes have cached.
        if let Some(at) = expires_at {
            cx.wake_at(at, &DeleteApiKey { id });
        }
        Ok(add.key)
    }

    #[command(3)]
    fn add_scoped_key(&mut self, add: AddScopedKey, cx: &mut Context) -> Result<(), KeyringError> {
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

    /// Adds a key, and replies whether it has become a scoped key. Otherwise it is a client key.
    #[command(5)]
    #[data(release = 5)]
    fn add_key(
        &mut self,
        cx: &mut Context,
        add: AddScopedKey,
        /// The digest of the secret that it has as a client key.
        client_digest: TokenDigest,
        /// The id of the key that creates it, and with which it is deleted.
        creator: Option<Id>,
    ) -> Result<bool, KeyringError> {
        // The creator key may have been revoked since the node verified it.
        if is_orphan(creator, cx) {
            let (field, expected) = ("creator".to_owned(), "a key that is not revoked".to_owned());
            return Err(KeyringError::Invalid { field, expected });
        }

        let key = add.scoped.key.clone();
        if key.is_for_clients()
            && cx.scan_all::<Scoped>(SCOPED_KEYS_SHARED).len() == SCOPED_KEYS_SHARED
        {
            check_scoped(&key, client_digest, cx)?;
            let row = ClientKeyRecord { key, digest: client_digest, creator, is_adopted: false };
            put_client_key(&row, cx);
            return Ok(false);
        }
        self.add_scoped_key(add, cx)?;
        if let Some(creator) = creator {
            cx.put::<Creators>(&key.id, &creator);
        }
        Ok(true)
    }

    /// Deletes a key, and the keys that it has created: all nodes refuse them within a second. A repeat changes nothing.
    #[command(2, frees_space)]
    fn delete_api_key(&mut self, cx: &mut Context, id: Id) {
        if let Some(row) = cx.get::<PlainKeys>(&id) {
            cx.remove::<PlainKeys>(&id);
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
    }

    #[command(6, frees_space)]
    fn sweep_keys(&mut self, sweep: SweepKeys, cx: &mut Context) {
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
    }

    #[query(1)]
    fn find_api_key(&self, it: FindApiKey, cx: &Context) -> Result<ApiKey, ApiKeyError> {
        let creator = |key: &ApiKey| cx.get::<ClientKeys>(&key.id)?.creator;
        find(it.0, cx).filter(|key| !is_orphan(creator(key), cx)).ok_or(ApiKeyError::Unknown)
    }

    #[query(2)]
    fn list_api_keys(&self, it: ListApiKeys, cx: &Context) -> ApiKeyPage {
        let mut rows = cx.scan::<PlainKeys>(&it.cursor.unwrap_or(Id::MIN), it.limit.items() + 1);
        let next = rows.drain(it.limit.items().min(rows.len())..).next().map(|it| it.0);
        ApiKeyPage { api_keys: rows.into_iter().map(|it| it.1.key).collect(), next }
    }

    /// Reads all scoped keys.
    #[query(3)]
    fn read_scoped_keys(
        &self,
        cx: &Context,
        /// The version that the node has.
        known: Option<Offset>,
    ) -> ScopedKeys {
        let version = cx.last::<KeyringChanges>();
        let is_known = known == Some(version);
        let rows = if is_known { Vec::new() } else { cx.scan_all::<Scoped>(SCOPED_KEYS_MAX) };
        ScopedKeys { version, keys: rows.into_iter().map(|it| it.1).collect() }
    }

    #[query(4)]
    fn read_signing_secret(
        &self,
        read: ReadSigningSecret,
        cx: &Context,
    ) -> Result<SigningSecret, ApiKeyError> {
        cx.get::<Secrets>(&read.0).filter(|it| !is_sealed(&it.0)).ok_or(ApiKeyError::Unknown)
    }

    #[query(6)]
    fn list_client_keys(&self, list: ListClientKeys, cx: &Context) -> ClientKeyPage {
        let ListApiKeys { limit, cursor } = list.0;
        let rows = cx.scan::<ClientKeys>(&cursor.unwrap_or(Id::MIN), limit.items() + 1);
        let keys = rows.into_iter().map(|it| it.1).collect();
        ClientKeyPage { keys, creators: cx.scan_all::<Creators>(SCOPED_KEYS_MAX) }
    }

    /// Adopts up to 50 keys that a store or the warehouse has held itself, except deleted ones. A repeat changes
    /// nothing.
    #[command(7)]
    #[data(release = 5)]
    fn adopt_keys(
        &mut self,
        cx: &mut Context,
        /// The store or warehouse that has held them.
        owner: Id,
        /// At most 50.
        keys: Vec<ClientKeyRecord>,
        /// Whether this is the last batch: no owner holds any more keys.
        is_last: bool,
    ) {
        let mut ids = cx.get::<Owners>(&owner).unwrap_or_default();
        for row in keys {
            if cx.get::<Revoked>(&row.key.id).is_none() && !ids.0.contains(&row.key.id) {
                put_client_key(&row, cx);
                ids.0.push(row.key.id);
            }
        }
        if !ids.0.is_empty() {
            cx.put::<Owners>(&owner, &ids);
        }
        if is_last {
            cx.put::<AdoptionComplete>(&(), &());
        } else {
            cx.remove::<AdoptionComplete>(&());
        }
    }

    #[query(7)]
    fn read_adopted(&self, read: ReadAdopted, cx: &Context) -> AdoptedKeys {
        let ids = cx.get::<Owners>(&read.0).unwrap_or_default();
        let keys = ids.0.iter().filter_map(|it| cx.get::<ClientKeys>(it)).collect();
        AdoptedKeys { keys, is_complete: cx.get::<AdoptionComplete>(&()).is_some() }
    }

    #[query(8)]
    fn is_revoked(&self, key: IsRevoked, cx: &Context) -> bool {
        cx.get::<Revoked>(&key.0).is_some()
    }
}

fn put_client_key(row: &ClientKeyRecord, cx: &mut Cx<'_>) {
    cx.put::<ClientKeys>(&row.key.id, row);
    cx.put::<Digests>(&row.digest.to_string(), &row.key);
}

fn remove_client_key(row: &ClientKeyRecord, cx: &mut Cx<'_>) {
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

fn check_scoped(key: &ApiKey, digest: TokenDigest, cx: &Cx<'_>) -> Result<(), KeyringError> {
    if let Some((field, expected)) = invalid_field(key, digest, cx) {
        return Err(KeyringError::Invalid { field, expected });
    }
    if !(1..=SCOPES_BYTES_MAX).contains(&key.scopes.concat().len()) {
        let expected = format!("at least one scope, and at most {SCOPES_BYTES_MAX} bytes in all");
        return Err(KeyringError::Invalid { field: "scopes".to_owned(), expected });
    }
    Ok(())
}

/// The first invalid field of a new key, and what is expected there.
fn invalid_field(key: &ApiKey, digest: TokenDigest, cx: &Cx<'_>) -> Option<(String, String)> {
    let checks = [
        (is_name(&key.name), "name", NAME),
        (are_scopes(&key.scopes), "scopes", SCOPES),
        (key.expires_at.is_none_or(|it| it > cx.now()), "expires_at", "a time in the future"),
        (!exists(key.id, cx) && find(digest, cx).is_none(), "id", "a value that no other key has"),
    ];
    checks.into_iter().find(|it| !it.0).map(|it| (it.1.to_owned(), it.2.to_owned()))
}

fn exists(id: Id, cx: &Cx<'_>) -> bool {
    cx.get::<PlainKeys>(&id).is_some()
        || cx.get::<Scoped>(&id).is_some()
        || cx.get::<ClientKeys>(&id).is_some()
}

fn find(digest: TokenDigest, cx: &Cx<'_>) -> Option<ApiKey> {
    cx.get::<Digests>(&digest.to_string())
}

/// Reads the keys that an owner has held. One cached answer serves for all secrets.
#[data(release = 5)]
pub struct ReadAdopted(pub Id);

/// The keys that were adopted from one store or warehouse.
#[data]
#[derive(Default)]
pub struct AdoptedKeys {
    /// At most 50.
    pub keys: Vec<ClientKeyRecord>,
    /// Whether the latest [`AdoptKeys`] was the last.
    pub is_complete: bool,
}

/// Checks whether a key was deleted that its owner may still hold.
#[data(release = 5)]
pub struct IsRevoked(pub Id);

/// The ids of the keys that one owner has held, at most 50.
#[data]
#[derive(Default)]
pub struct KeyIds(Vec<Id>);

tables! {
    /// The adopted keys by their owner.
    9: pub Owners "owners": Id => KeyIds;
    /// Has a row after the last [`AdoptKeys`].
    10: pub AdoptionComplete "adoption_complete": () => ();
    /// The deleted keys that an [`AdoptKeys`] may still bring, because it has read them earlier or from a restored backup.
    8: pub Revoked "revoked": Id => ();
}

/// The last use of each key. It is a separate entity, because each write to the keyring invalidates the answers that
/// nodes have cached.
#[data]
#[derive(Default)]
pub struct KeyUsage {}

tables! {
    /// The last use of each key.
    1: pub Uses "uses": Id => Time;
}

#[actor("api_keys.usage", key = KeyringId, tables(Uses))]
impl KeyUsage {
    /// Records when keys were used. The latest time wins.
    #[command(1)]
    fn note_key_uses(
        &mut self,
        cx: &mut Context,
        /// At most `USES_MAX`.
        uses: Vec<(Id, Time)>,
    ) {
        cx.prefetch::<Uses>(uses.iter().map(|it| it.0));
        for (id, at) in uses {
            if cx.get::<Uses>(&id) < Some(at) {
                cx.put::<Uses>(&id, &at);
            }
        }
    }

    #[command(2, frees_space)]
    fn forget_key_use(&mut self, forget: ForgetKeyUse, cx: &mut Context) {
        cx.remove::<Uses>(&forget.0);
    }

    /// Returns when keys were last used.
    #[query(1)]
    fn read_key_uses(
        &self,
        cx: &Context,
        /// At most `USES_MAX`.
        ids: Vec<Id>,
    ) -> NoteKeyUses {
        cx.prefetch::<Uses>(ids.iter().copied());
        let uses = ids.into_iter().filter_map(|id| Some((id, cx.get::<Uses>(&id)?)));
        NoteKeyUses { uses: uses.collect() }
    }
}

/// Random bytes in a secret.
const RANDOM_BYTES: usize = 24;

/// Creates a key. Its secret is shown only in this reply.
#[data(json)]
pub struct CreateKey {
    /// Names its holder: 1 to 63 characters of a-z, 0-9, `_` and `-`. Keys may share a name, as during a rotation.
    pub name: String,
    /// Its permissions: 1 to 50 scopes, of at most 400 bytes together.
    pub scopes: Vec<String>,
    /// When it expires; never when not given.
    pub expires_at: Option<Time>,
}

impl CreateKey {
    /// Adds the key, and returns it with its secret, and with the `creator` if the keyring has recorded that.
    /// The keyring keeps the secret if a scope `signs` requests.
    pub async fn run(
        &self,
        creator: Option<Id>,
        signs: impl Fn(&str) -> bool,
        cx: &RequestContext,
    ) -> Result<(ApiKey, String, Option<Id>), Problem> {
        let Self { name, scopes, expires_at } = self.clone();
        let key = ApiKey { id: cx.request().await?, name, scopes, expires_at };
        let random = hex(&cx.secret().await?[..RANDOM_BYTES]);
        let [secret, client_secret] = [SCOPED_SEPARATOR, CLIENT_SEPARATOR]
            .map(|separator| format!("{API_KEY_PREFIX}{}{separator}{random}", key.id));
        let add = AddScopedKey {
            scoped: ScopedKey { key: key.clone(), digest: digest(&secret) },
            secret: key.scopes.iter().any(|it| signs(it)).then(|| SigningSecret(secret.clone())),
        };
        let new = AddKey { add, client_digest: digest(&client_secret), creator };
        let Some(is_scoped) = cx.if_supported(cx.try_call(&KeyringId::ONLY, &new)).await? else {
            cx.call(&KeyringId::ONLY, &new.add).await?;
            return Ok((key, secret, None));
        };
        Ok((key, if is_scoped? { secret } else { client_secret }, creator))
    }
}

fn digest(secret: &str) -> TokenDigest {
    TokenDigest(sha256(secret.as_bytes()))
}
