//! Creation of keys.

use entity::digest::{hex, sha256};
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::accounts::api::Digest;
use crate::api_keys::api::{
    API_KEY_PREFIX, AddApiKey, AddDependentKey, AddScopedKey, ApiKey, ApiKeyError, KeyringError,
    KeyringId, ScopedKey, SigningSecret,
};
use crate::released::call_new;

/// Random bytes in the secret of a scoped key.
const RANDOM_BYTES: usize = 24;

/// Creates an API key. Its secret is shown only in this reply.
#[data]
pub(super) struct CreateApiKey {
    /// Names its holder to servers: 1 to 63 characters of a-z, 0-9, `_` and `-`. Keys may share a name, as during a rotation.
    name: String,
    /// The scopes that it grants, at most 50.
    #[serde(default)]
    scopes: Vec<String>,
    /// When it is deleted; never when not given.
    expires_at: Option<Time>,
}

/// A new key.
#[data(secret)]
pub(super) struct CreatedApiKey {
    /// The key.
    key: ApiKey,
    /// Clients send it as `X-Api-Key`, or as a bearer token.
    secret: String,
    /// When it was created.
    created_at: Time,
}

impl Operation for CreateApiKey {
    type Reply = CreatedApiKey;

    fn problems() -> Vec<ProblemClass> {
        ApiKeyError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CreatedApiKey, Stop> {
        let Self { name, scopes, expires_at } = self.clone();
        let secret = format!("{API_KEY_PREFIX}{}", hex(&cx.secret()?));
        let key = ApiKey { id: cx.request()?, name, scopes, expires_at };
        let key = cx.call(&KeyringId::ONLY, &AddApiKey { key, digest: digest(&secret) })??;
        Ok(CreatedApiKey { created_at: key.id.time(), key, secret })
    }
}

/// Creates a key. Its secret is shown only in this reply.
#[data]
pub struct CreateKey {
    /// Names its holder: 1 to 63 characters of a-z, 0-9, `_` and `-`. Keys may share a name, as during a rotation.
    pub name: String,
    /// Its permissions: 1 to 50 scopes, of at most 400 bytes together.
    pub scopes: Vec<String>,
    /// When it expires; never when not given.
    pub expires_at: Option<Time>,
}

impl CreateKey {
    /// Adds the key, and yields it with its secret. The keyring keeps the secret if a scope `signs` requests.
    /// The key is revoked with its `creator`.
    ///
    /// # Errors
    ///
    /// [`KeyringError`]
    pub fn run(
        &self,
        creator: Option<Id>,
        signs: impl Fn(&str) -> bool,
        cx: &mut Operating<'_>,
    ) -> Result<(ApiKey, String), Stop> {
        let Self { name, scopes, expires_at } = self.clone();
        let key = ApiKey { id: cx.request()?, name, scopes, expires_at };
        let secret = format!("{API_KEY_PREFIX}{}_{}", key.id, hex(&cx.secret()?[..RANDOM_BYTES]));
        let add = AddScopedKey {
            scoped: ScopedKey { key: key.clone(), digest: digest(&secret) },
            secret: key.scopes.iter().any(|it| signs(it)).then(|| SigningSecret(secret.clone())),
        };
        match creator {
            Some(creator) => call_new(
                &KeyringId::ONLY,
                &AddDependentKey { add, creator },
                KeyringError::Upgrade,
                cx,
            )?,
            None => cx.call(&KeyringId::ONLY, &add)??,
        }
        Ok((key, secret))
    }
}

fn digest(secret: &str) -> Digest {
    Digest(sha256(secret.as_bytes()))
}
