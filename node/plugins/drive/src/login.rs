//! Credentials of the drive. Devices and file managers store them, so they are a key or a token, and never the password.

use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ObjectClient;
use drive::drive::api::DriveError;
use entity::digest::{same, sha256};
use entity::route::Access;
use entity::{Caller, Problem, Refusal};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId};
use futures::FutureExt;
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::keys::{KeyCache, key_id};
use gateway::part::Mount;
use gateway::problem::{TOKEN_INVALID, UNAUTHENTICATED};

/// The bucket of the access keys that open the drive. No bucket of S3 has such a name, so neither kind of key opens the other.
const BUCKET: &str = ".drive";

const ADVICE: &str = "Log in with the id and the secret of an access key for the bucket `.drive`.";

/// The routes under `/v2/drive/` that an access key opens. A lost device can neither share files nor empty the trash.
const ROUTES: [(DriveAccess, &str, &str); 5] = [
    (
        DriveAccess::Read,
        "GET",
        "archive blocks changes content entries entry history revisions shares thumbnail",
    ),
    (DriveAccess::Read, "POST", "archive blocks/missing ranges"),
    (DriveAccess::Write, "DELETE", "entry"),
    (DriveAccess::Write, "POST", "attributes blocks commits folders lists moves pins"),
    (DriveAccess::Write, "PUT", "content"),
];

/// The access that a request needs to the drive.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum DriveAccess {
    Read,
    Write,
}

/// The credentials of a request.
pub(crate) enum DriveCredentials {
    /// The usual bearer token or cookie, or neither.
    Headers,
    Key(PresentedKey),
    Token(String),
}

/// An access key as a request presents it; without an id, a key of the keyring.
pub(crate) struct PresentedKey {
    id: Option<AccessKeyId>,
    secret: String,
    intent: DriveAccess,
}

/// Has the gateway take access keys on those of [`ROUTES`] that it serves itself.
pub(crate) fn accept_keys(node: &mut Mount<'_>) {
    let verifiers = (node.gateway.keys().clone(), node.need::<ObjectClient>());
    node.account_keys(move |token, target| {
        let key = PresentedKey::of_route(token, target.method, target.path)?;
        let (keyring, objects) = verifiers.clone();
        Some(async move { key.verify(&keyring, &objects).await }.boxed())
    });
}

impl DriveCredentials {
    /// The login of a request to an adapter under `/v2/drive`.
    pub(crate) fn of_route(head: &Parts) -> Self {
        let method = if head.method == Method::HEAD { "GET" } else { head.method.as_str() };
        authorization(&head.headers, "Bearer")
            .and_then(|it| PresentedKey::of_route(it, method, head.uri.path()))
            .map_or(Self::Headers, Self::Key)
    }

    /// Reads `Basic` with an access key, or with any name and a token or a key of the keyring; or `Bearer`.
    pub(crate) fn of_webdav(headers: &HeaderMap, intent: DriveAccess) -> Result<Self, Problem> {
        let basic = || {
            let pair = BASE64_STANDARD.decode(authorization(headers, "Basic")?).ok()?;
            String::from_utf8(pair).ok().filter(|it| it.contains(':'))
        };
        let text = authorization(headers, "Bearer").map(str::to_owned).or_else(basic);
        let text = text.ok_or_else(|| UNAUTHENTICATED.because(ADVICE))?;
        let (name, secret) = text.split_once(':').unwrap_or(("", &text));
        let (id, secret) = (name.parse::<AccessKeyId>().ok(), secret.to_owned());
        let is_key = id.is_some() || key_id(&secret).is_some();
        Ok(if is_key {
            Self::Key(PresentedKey { id, secret, intent })
        } else {
            Self::Token(secret)
        })
    }

    /// Enters through the door.
    pub(crate) async fn enter(
        &self,
        request: &AdapterRequest,
        access: Access,
        objects: &ObjectClient,
    ) -> Result<Pass, Problem> {
        let text;
        let credentials = match self {
            Self::Headers => Credentials::Headers(&request.head.headers),
            Self::Token(token) => Credentials::Token(token),
            Self::Key(key) => {
                text =
                    key.id.map_or_else(|| key.secret.clone(), |it| format!("{it}:{}", key.secret));
                Credentials::Key(&text, key.verify(request.gateway.keys(), objects).await?)
            }
        };
        request.enter(access, credentials).await
    }
}

impl PresentedKey {
    /// Reads the token `ID:SECRET`, if such keys open the route.
    fn of_route(token: &str, method: &str, path: &str) -> Option<Self> {
        let (route, (id, secret)) = (path.strip_prefix("/v2/drive/")?, token.split_once(':')?);
        let found =
            ROUTES.iter().find(|it| it.1 == method && it.2.split(' ').any(|it| it == route));
        Some(Self { id: Some(id.parse().ok()?), secret: secret.to_owned(), intent: found?.0 })
    }

    /// Yields its account, if it opens the drive for its intent.
    pub(crate) async fn verify(
        &self,
        keyring: &KeyCache,
        objects: &ObjectClient,
    ) -> Result<Caller, Problem> {
        let found = if let Some(AccessKeyId { owner, number }) = self.id {
            let digest = sha256(self.secret.as_bytes());
            let key = objects.ask_recent(StorageId(owner), FindKey { number }).await;
            key.map(|it| same(&sha256(it.secret.as_bytes()), &digest).then_some((owner, it)))
        } else {
            let key = keyring.verify(&self.secret).await;
            key.map(|key| key.scopes.iter().find_map(|it| AccessKey::of_scope(it)))
        };
        match found {
            Ok(Some((owner, key))) if key.bucket.as_deref() == Some(BUCKET) => {
                if key.is_read_only && self.intent == DriveAccess::Write {
                    return Err(DriveError::Role
                        .problem()
                        .class
                        .because("This key can only read."));
                }
                Ok(Caller::Account(owner.0))
            }
            Err(problem) if problem.class.status >= 500 => Err(problem),
            Ok(_) | Err(_) => Err(TOKEN_INVALID.because(ADVICE)),
        }
    }
}

/// The credentials of the header `Authorization`, if it has this scheme.
fn authorization<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let (given, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    given.eq_ignore_ascii_case(scheme).then_some(text)
}
