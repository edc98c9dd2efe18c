//! Credentials of `WebDAV`. File managers send them with every request, so they are a key or a token, and never the password.

use axum::http::{HeaderMap, header};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ObjectClient;
use entity::digest::{same, sha256};
use entity::route::Access;
use entity::{Caller, Problem};
use files::objects::api::{AccessKeyId, FindKey, StorageId};
use gateway::adapter::AdapterRequest;
use gateway::door::{Credentials, Pass};
use gateway::problem::{TOKEN_INVALID, UNAUTHENTICATED};

/// The bucket of the access keys that open the drive. No bucket of S3 has such a name, so neither kind of key opens the other.
const BUCKET: &str = ".drive";

const ADVICE: &str = "Log in with the id and the secret of an access key for the bucket `.drive`.";

/// What a request logs in with.
pub(super) enum Login {
    Key { id: AccessKeyId, secret: String },
    Token(String),
}

impl Login {
    /// Reads `Basic` with an access key, or with any name and a token; or `Bearer`.
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        let read = || {
            let (scheme, text) =
                headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
            if scheme.eq_ignore_ascii_case("Bearer") {
                return Some(Self::Token(text.to_owned()));
            }
            let pair = BASE64_STANDARD
                .decode(text)
                .ok()
                .filter(|_| scheme.eq_ignore_ascii_case("Basic"))?;
            let (name, secret) = str::from_utf8(&pair).ok()?.split_once(':')?;
            Some(match name.parse() {
                Ok(id) => Self::Key { id, secret: secret.to_owned() },
                Err(_) => Self::Token(secret.to_owned()),
            })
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
                let may_write = verify(*id, secret, objects).await?;
                let (text, caller) = (id.to_string(), Caller::Account(id.owner.0));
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
                verify(*id, secret, objects).await?;
                authenticator.verify_key_owner(&Caller::Account(id.owner.0), trace).await
            }
        }
    }
}

async fn verify(id: AccessKeyId, secret: &str, objects: &ObjectClient) -> Result<bool, Problem> {
    let key = match objects.ask_recent(StorageId(id.owner), FindKey { number: id.number }).await {
        Err(problem) if problem.class.status >= 500 => return Err(problem),
        found => found.ok().filter(|it| it.bucket.as_deref() == Some(BUCKET)),
    };
    let key = key.filter(|it| same(&sha256(it.secret.as_bytes()), &sha256(secret.as_bytes())));
    key.map(|it| !it.is_read_only).ok_or_else(|| TOKEN_INVALID.because(ADVICE))
}
