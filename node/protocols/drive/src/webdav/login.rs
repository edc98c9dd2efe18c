//! Credentials of `WebDAV`. File managers send them with every request, so they are a key or a token, and never the password.

use axum::http::{HeaderMap, header};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ObjectClient;
use entity::digest::{same, sha256};
use entity::route::Access;
use entity::{Caller, Problem};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId};
use gateway::adapter::AdapterRequest;
use gateway::door::{Credentials, Pass};
use gateway::keys::key_id;
use gateway::problem::{TOKEN_INVALID, UNAUTHENTICATED};

/// The bucket of the access keys that open the drive. No bucket of S3 has such a name, so neither kind of key opens the other.
const BUCKET: &str = ".drive";

const ADVICE: &str = "Log in with the id and the secret of an access key for the bucket `.drive`.";

/// What a request logs in with.
pub(super) enum Login {
    /// An access key; without an id, a key of the keyring.
    Key {
        id: Option<AccessKeyId>,
        secret: String,
    },
    Token(String),
}

impl Login {
    /// Reads `Basic` with an access key, or with any name and a token or a key of the keyring; or `Bearer`.
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        let of = |id: Option<AccessKeyId>, secret: &str| {
            if id.is_some() || key_id(secret).is_some() {
                Self::Key { id, secret: secret.to_owned() }
            } else {
                Self::Token(secret.to_owned())
            }
        };
        let read = || {
            let (scheme, text) =
                headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
            if scheme.eq_ignore_ascii_case("Bearer") {
                return Some(of(None, text));
            }
            let pair = BASE64_STANDARD
                .decode(text)
                .ok()
                .filter(|_| scheme.eq_ignore_ascii_case("Basic"))?;
            let (name, secret) = str::from_utf8(&pair).ok()?.split_once(':')?;
            Some(of(name.parse().ok(), secret))
        };
        read().ok_or_else(|| UNAUTHENTICATED.because(ADVICE))
    }

    /// Enters through the door, and says whether the credentials may write.
    pub(super) async fn enter(
        &self,
        request: &AdapterRequest,
        objects: &ObjectClient,
    ) -> Result<(Pass, bool), Problem> {
        match self {
            Self::Token(token) => {
                Ok((request.enter(Access::Account, Credentials::Token(token)).await?, true))
            }
            Self::Key { id, secret } => {
                let (caller, may_write) = verify(*id, secret, request, objects).await?;
                let text = id.map_or_else(|| secret.clone(), |it| it.to_string());
                Ok((
                    request.enter(Access::Account, Credentials::Key(&text, caller)).await?,
                    may_write,
                ))
            }
        }
    }

    /// Verifies them again: they may be revoked while a body streams.
    pub(super) async fn verify(
        &self,
        request: &AdapterRequest,
        objects: &ObjectClient,
    ) -> Result<(), Problem> {
        let (authenticator, trace) = (&request.gateway.authenticator, request.arrival.trace);
        match self {
            Self::Token(token) => authenticator.identify(token, trace).await.map(|_caller| ()),
            Self::Key { id, secret } => {
                let (caller, _) = verify(*id, secret, request, objects).await?;
                authenticator.verify_key_owner(&caller, trace).await
            }
        }
    }
}

/// The account of a key, and whether the key may write.
async fn verify(
    id: Option<AccessKeyId>,
    secret: &str,
    request: &AdapterRequest,
    objects: &ObjectClient,
) -> Result<(Caller, bool), Problem> {
    let found = if let Some(AccessKeyId { owner, number }) = id {
        let is_right =
            |it: &AccessKey| same(&sha256(it.secret.as_bytes()), &sha256(secret.as_bytes()));
        let key = objects.ask_recent(StorageId(owner), FindKey { number }).await;
        key.map(|it| is_right(&it).then_some((owner, it)))
    } else {
        let key = request.gateway.keys().verify(secret).await;
        key.map(|key| key.scopes.iter().find_map(|it| AccessKey::of_scope(it)))
    };
    match found {
        Ok(Some((owner, key))) if key.bucket.as_deref() == Some(BUCKET) => {
            Ok((Caller::Account(owner.0), !key.is_read_only))
        }
        Err(problem) if problem.class.status >= 500 => Err(problem),
        Ok(_) | Err(_) => Err(TOKEN_INVALID.because(ADVICE)),
    }
}
