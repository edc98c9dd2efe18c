//! Contract of the keyring: commands, queries, and limits.
//!
//! Every node has a copy of the *scoped keys*. There may be any number of *client keys*, which give no rights of an operator,
//! so nodes look those up by digest and cache the ones in use. A plain *API key* is looked up too, and has its scopes
//! without the prefix `api:`.

use entity::{Id, Offset, Stream, Time, contract, data};

use crate::accounts::api::Digest;
pub use crate::api_keys::migration::{
    AdoptKeys, Adopted, IsRevoked, ReadAdopted, STORE_SECRET_PREFIX,
};
pub use crate::api_keys::operations::CreateKey;
pub use crate::api_keys::refusals::{ApiKeyError, KeyringError};
pub use crate::api_keys::syntax::{
    NAME, NAME_CHARS_MAX, SCOPES, are_scopes, find_api_key, is_copied, is_key, is_name, key_id,
};
use crate::page::PageLimit;

contract! {
    /// The family of the one entity that has all keys.
    pub Keyrings(KeyringId) "api_keys.keyring" {
        commands {
            1: AddApiKey -> ApiKey | ApiKeyError,
            #[frees_space]
            2: DeleteApiKey -> (),
            3: AddScopedKey -> () | KeyringError,
            5: AddKey -> bool | KeyringError,
            #[frees_space]
            6: SweepKeys -> (),
            7: AdoptKeys -> (),
        }
        queries {
            1: FindApiKey -> ApiKey | ApiKeyError,
            2: ListApiKeys -> ApiKeyPage,
            3: ReadScopedKeys -> ScopedKeys,
            4: ReadSigningSecret -> SigningSecret | ApiKeyError,
            6: ListClientKeys -> ClientKeyPage,
            7: ReadAdopted -> Adopted,
            8: IsRevoked -> bool,
        }
    }

    /// The family of the one entity that has the last use of each key.
    pub KeyUsages(KeyringId) "api_keys.usage" {
        commands {
            1: NoteKeyUses -> (),
            #[frees_space]
            2: ForgetKeyUse -> (),
        }
        queries {
            1: ReadKeyUses -> NoteKeyUses,
        }
    }
}

/// How every secret begins, so that scanners of leaked secrets find it.
pub const API_KEY_PREFIX: &str = "roost_key_";

/// The header with a secret.
pub const API_KEY_HEADER: &str = "x-api-key";

/// The scope of an application's clients. `api:WORD` also grants a scope of the application.
pub const API_SCOPE: &str = "api";

/// The scope of the keys that send events to the warehouse.
pub const CAPTURE_SCOPE: &str = "capture";

/// Most scoped keys. All of them fit into one answer.
pub const SCOPED_KEYS_MAX: usize = 1_000;

/// With this many scoped keys, a new key for clients becomes a client key. The other places are left to operators.
pub const SCOPED_KEYS_SHARED: usize = 800;

/// Most bytes of the scopes of one scoped key together.
pub const SCOPES_BYTES_MAX: usize = 400;

/// Most keys whose last use is written or read at once.
pub const USES_MAX: usize = 500;

/// Names the entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct KeyringId(pub u8);

entity::key! { KeyringId(u8) }

impl KeyringId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// The scoped keys that were added or deleted. Nodes follow it to keep their copies current.
#[derive(Debug)]
pub enum KeyringChanges {}

impl Stream for KeyringChanges {
    const NAME: &'static str = "changes";
    const TAG: u8 = 5;
    const ITEMS_MAX: u64 = 16;
    type Item = Id;
}

/// A key without its secret.
#[data]
pub struct ApiKey {
    /// Names the key.
    pub id: Id,
    /// Names its holder to servers, at most 63 characters.
    pub name: String,
    /// The scopes that it grants, at most 50.
    pub scopes: Vec<String>,
    /// When it expires.
    pub expires_at: Option<Time>,
}

/// Adds a plain API key.
#[data]
pub struct AddApiKey {
    /// The key.
    pub key: ApiKey,
    /// The digest of its secret.
    pub digest: Digest,
}

/// Deletes a key, and the keys that it has created: all nodes refuse them within a second. A repeat changes nothing.
#[data]
pub struct DeleteApiKey {
    /// Which key.
    pub id: Id,
}

/// Asks for the client key or plain API key whose secret has this digest.
#[data]
pub struct FindApiKey(pub Digest);

/// Asks for the plain API keys, oldest first.
#[data]
pub struct ListApiKeys {
    /// How many at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
}

/// A page of keys.
#[data]
pub struct ApiKeyPage {
    /// At most 100.
    #[serde(rename = "items")]
    pub api_keys: Vec<ApiKey>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

/// A scoped key, as nodes verify it.
#[data]
pub struct ScopedKey {
    /// The key.
    pub key: ApiKey,
    /// The digest of its secret.
    pub digest: Digest,
}

/// The secret of a key that signs requests, at most 100 bytes. A digest cannot verify a signature.
#[data(secret)]
pub struct SigningSecret(pub String);

/// Adds a scoped key. It stays after its expiry, until it is deleted.
#[data]
pub struct AddScopedKey {
    /// The key.
    pub scoped: ScopedKey,
    /// Its secret, if it signs requests.
    pub secret: Option<SigningSecret>,
}

/// Adds a key, and replies whether it has become a scoped key. Otherwise it is a client key.
#[data(release = 5)]
pub struct AddKey {
    /// The new key.
    pub add: AddScopedKey,
    /// The digest of the secret that it has as a client key.
    pub client_digest: Digest,
    /// The id of the key that creates it, and with which it is deleted.
    pub creator: Option<Id>,
}

/// A key that nodes look up.
#[data]
pub struct ClientKey {
    /// The key.
    pub key: ApiKey,
    /// The digest by which it is found.
    pub digest: Digest,
    /// The scoped key that has created it. It works only while that exists.
    pub creator: Option<Id>,
    /// Whether it has come by [`AdoptKeys`].
    pub is_adopted: bool,
}

/// Removes some client keys whose creators are deleted, from this id on. The keyring tells itself so.
#[data(release = 5)]
pub struct SweepKeys(pub Id);

/// Asks for client keys in the order of their ids: one more than the limit, which tells whether a page is the last.
#[data(release = 5)]
pub struct ListClientKeys(pub ListApiKeys);

/// Some client keys.
#[data]
#[derive(Default)]
pub struct ClientKeyPage {
    /// At most 101.
    pub keys: Vec<ClientKey>,
    /// The id of each scoped key that another has created, with that of its creator. At most [`SCOPED_KEYS_MAX`].
    pub creators: Vec<(Id, Id)>,
}

/// Asks for all scoped keys.
#[data]
pub struct ReadScopedKeys {
    /// The version that the node has.
    pub known: Option<Offset>,
}

/// All scoped keys.
#[data]
#[derive(Default)]
pub struct ScopedKeys {
    /// Counts their changes.
    pub version: Offset,
    /// In the order of their ids, at most [`SCOPED_KEYS_MAX`]. Empty if the node has this version.
    pub keys: Vec<ScopedKey>,
}

/// Records when keys were used. A later time stays.
#[data]
pub struct NoteKeyUses {
    /// At most [`USES_MAX`].
    pub uses: Vec<(Id, Time)>,
}

/// Forgets the use of a key that was deleted.
#[data]
pub struct ForgetKeyUse(pub Id);

/// Asks when keys were last used.
#[data]
pub struct ReadKeyUses {
    /// At most [`USES_MAX`].
    pub ids: Vec<Id>,
}

/// Asks for the secret of a key that signs requests.
#[data]
pub struct ReadSigningSecret(pub Id);
