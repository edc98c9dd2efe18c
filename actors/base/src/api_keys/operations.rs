//! Creation of keys.

use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};

use crate::accounts::api::Digest;
use crate::api_keys::keyring::AddKey;
use crate::api_keys::types::{
    API_KEY_PREFIX, AddScopedKey, ApiKey, CLIENT_SEPARATOR, KeyringId, SCOPED_SEPARATOR, ScopedKey,
    SigningSecret,
};

/// Random bytes in a secret.
const RANDOM_BYTES: usize = 24;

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
    /// Adds the key, and yields it with its secret, and with the `creator` if the keyring has recorded that.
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

fn digest(secret: &str) -> Digest {
    Digest(sha256(secret.as_bytes()))
}
