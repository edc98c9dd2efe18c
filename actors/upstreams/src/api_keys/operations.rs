//! Creation and verification of keys.

use base::accounts::api::Digest;
use entity::digest::{hex, sha256};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::api_keys::api::{API_KEY_PREFIX, AddApiKey, ApiKey, ApiKeyError, FindApiKey};
use crate::upstreams::api::CatalogId;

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
        let key = cx.call(&CatalogId::ONLY, &AddApiKey { key, digest: digest(&secret) })??;
        Ok(CreatedApiKey { key, secret })
    }
}

/// The secret of a request: the value of its header, or its bearer token if that is one.
pub fn find_api_key<'a>(header: Option<&'a str>, bearer: Option<&'a str>) -> Option<&'a str> {
    header.or(bearer.filter(|it| it.starts_with(API_KEY_PREFIX)))
}

/// Finds the key of a secret, in the cache of the node.
///
/// # Errors
///
/// [`ApiKeyError::Unknown`]
pub fn verify_api_key(secret: &str, cx: &mut Operating<'_>) -> Result<ApiKey, Stop> {
    Ok(cx.ask_many_recent([(CatalogId::ONLY, FindApiKey(digest(secret)))])?.remove(0)?)
}

fn digest(secret: &str) -> Digest {
    Digest(sha256(secret.as_bytes()))
}
