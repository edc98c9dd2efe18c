//! Keys, their syntax, limits and refusals.
//!
//! Every node has a copy of the *scoped keys*. There may be any number of *client keys*, which give no rights of an operator,
//! so nodes look those up by digest and cache the ones in use. A plain *API key* is looked up too, and has its scopes
//! without the prefix `api:`.

use entity::builtin::prelude::*;

use crate::accounts::api::TokenDigest;
use crate::page::PageLimit;

/// Prefix of every secret, so that scanners of leaked secrets find it.
pub const API_KEY_PREFIX: &str = "roost_key_";

/// Prefix of the secret of a store's own key. The name of the store, `_` and hexadecimal digits follow.
pub const STORE_SECRET_PREFIX: &str = "roostkey_";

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

/// Key of the singleton entity.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct KeyringId(pub u8);

entity::key! { KeyringId(u8) }

impl KeyringId {
    pub const ONLY: Self = Self(0);
}

streams! {
    /// The scoped keys that were added or deleted. Nodes follow it to keep their copies current.
    5: pub KeyringChanges "changes": [Id; 16];
}

/// A key without its secret.
#[data(json)]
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
    pub key: ApiKey,
    /// The digest of its secret.
    pub digest: TokenDigest,
}

/// Reads the client key or plain API key whose secret has this digest.
#[data]
pub struct FindApiKey(pub TokenDigest);

/// Reads the plain API keys, oldest first.
#[data]
pub struct ListApiKeys {
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
}

#[data]
pub struct ApiKeyPage {
    /// At most 100.
    #[serde(rename = "items")]
    pub api_keys: Vec<ApiKey>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// A scoped key, as nodes verify it.
#[data]
pub struct ScopedKey {
    pub key: ApiKey,
    /// The digest of its secret.
    pub digest: TokenDigest,
}

/// The secret of a key that signs requests, at most 100 bytes. A digest cannot verify a signature.
#[data(secret)]
pub struct SigningSecret(pub String);

/// Adds a scoped key. It stays after its expiry, until it is deleted.
#[data]
pub struct AddScopedKey {
    pub scoped: ScopedKey,
    /// Its secret, if it signs requests.
    pub secret: Option<SigningSecret>,
}

/// A key that nodes look up.
#[data(json)]
pub struct ClientKeyRecord {
    /// The key.
    pub key: ApiKey,
    /// The digest by which it is found.
    pub digest: TokenDigest,
    /// The scoped key that has created it. It works only while that exists.
    pub creator: Option<Id>,
    /// Whether the key was migrated by `AdoptKeys`.
    pub is_adopted: bool,
}

/// Removes a page of client keys whose creators are deleted, from this id on. The keyring sends this to itself.
#[data(release = 5)]
pub struct SweepKeys(pub Id);

/// Lists client keys by id. It returns one more than the limit, to show whether another page follows.
#[data(release = 5)]
pub struct ListClientKeys(pub ListApiKeys);

#[data]
#[derive(Default)]
pub struct ClientKeyPage {
    /// At most 101.
    pub keys: Vec<ClientKeyRecord>,
    /// The id of each scoped key that another has created, with that of its creator. At most [`SCOPED_KEYS_MAX`].
    pub creators: Vec<(Id, Id)>,
}

#[data]
#[derive(Default)]
pub struct ScopedKeys {
    /// The number of changes to the scoped keys.
    pub version: Offset,
    /// In the order of their ids, at most [`SCOPED_KEYS_MAX`]. Empty if the node has this version.
    pub keys: Vec<ScopedKey>,
}

/// Forgets the use of a key that was deleted.
#[data]
pub struct ForgetKeyUse(pub Id);

/// Reads the secret of a key that signs requests.
#[data]
pub struct ReadSigningSecret(pub Id);

refusals! {
    /// Why there is no key.
    pub ApiKeyError {
        Unknown => 401 "api_key_invalid" "The API key is unknown, deleted or expired.",
        Invalid { field: String, expected: String } => 422 "api_key_field" "The field {field} needs {expected}.",
    }

    /// Why a scoped key is not added.
    pub KeyringError {
        Invalid { field: String, expected: String } => 422 "api_key_field" "The field {field} needs {expected}.",
        Full => 409 "keyring_full" "The nodes have copies of {SCOPED_KEYS_MAX} keys. Revoke one first, such as one that has expired.",
        #[retired]
        Upgrade => 409 "keyring_upgrade" "The cluster was being upgraded; send a new request.",
    }
}

/// The separator after the id in the secret of a scoped key. A node needs no other one to refuse such a secret.
pub(super) const SCOPED_SEPARATOR: char = '_';

/// The separator after the id in the secret of a client key.
pub(super) const CLIENT_SEPARATOR: char = '-';

/// Longest name, in characters.
pub const NAME_CHARS_MAX: usize = 63;

/// Most scopes of a key or a route.
const SCOPES_MAX: usize = 50;

/// Longest scope, in characters. Some issuers use URLs.
const SCOPE_CHARS_MAX: usize = 100;

/// The syntax that [`is_name`] accepts.
pub const NAME: &str = "1 to 63 characters of a-z, 0-9, _ and -";

/// The syntax that [`are_scopes`] accepts.
pub const SCOPES: &str = "at most 50 words of up to 100 characters of ASCII";

/// Whether a text can be a name.
pub fn is_name(text: &str) -> bool {
    let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Whether texts can be scopes. Source: RFC 6749, 3.3.
pub fn are_scopes(scopes: &[String]) -> bool {
    let is_scope = |it: &String| {
        (1..=SCOPE_CHARS_MAX).contains(&it.len())
            && it.bytes().all(|it| it.is_ascii_graphic() && !b"\"\\".contains(&it))
    };
    scopes.len() <= SCOPES_MAX && scopes.iter().all(is_scope)
}

/// The id in a secret that `CreateKey` has made. No other secret has one.
pub fn key_id(secret: &str) -> Option<Id> {
    let rest = secret.strip_prefix(API_KEY_PREFIX)?;
    rest.split_once([SCOPED_SEPARATOR, CLIENT_SEPARATOR])?.0.parse().ok()
}

/// Whether a secret has the form of those that nodes verify with their copy of the keyring.
pub fn is_copied(secret: &str) -> bool {
    key_id(secret).is_some() && !secret.contains(CLIENT_SEPARATOR)
}

/// Whether a token has the form of a key that may open routes of roost itself.
pub fn is_key(token: &str) -> bool {
    key_id(token).is_some() || token.starts_with(STORE_SECRET_PREFIX)
}

/// The secret of a request: the value of its header, or its bearer token if that is one.
pub fn find_api_key<'a>(header: Option<&'a str>, bearer: Option<&'a str>) -> Option<&'a str> {
    header.or(bearer.filter(|it| it.starts_with(API_KEY_PREFIX)))
}

impl ApiKey {
    /// Converts a plain API key to a scoped one. Its scopes are an application's own words, so `all` becomes `api:all`.
    #[must_use]
    pub fn into_scoped(self) -> Self {
        let mut scopes: Vec<_> = self.scopes.iter().map(|it| format!("{API_SCOPE}:{it}")).collect();
        if scopes.is_empty() {
            scopes.push(API_SCOPE.to_owned());
        }
        Self { scopes, ..self }
    }

    /// The application's own words among the scopes of a scoped key.
    pub fn api_scopes(&self) -> impl Iterator<Item = &str> {
        self.scopes.iter().filter_map(|it| it.strip_prefix(API_SCOPE)?.strip_prefix(':'))
    }

    /// Whether it has only scopes that an application hands to its clients.
    pub(super) fn is_for_clients(&self) -> bool {
        self.scopes.iter().all(|scope| match scope.split_once(':') {
            Some((system, _)) => [API_SCOPE, "stores"].contains(&system),
            None => [API_SCOPE, CAPTURE_SCOPE].contains(&scope.as_str()),
        })
    }

    /// Whether a scoped key has a scope, or all rights.
    pub fn has_scope(&self, scope: &str) -> bool {
        self.scopes.iter().any(|it| it == scope || it == entity::permission::ALL)
    }
}
