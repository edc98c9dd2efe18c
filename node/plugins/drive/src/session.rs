//! Session of a request: the authenticated caller, the drive or share that it addresses, and its query string.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use axum::http::header::{self, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ObjectClient;
use drive::drive::api::{Drive, DriveError, DriveId, ShareKey, open_drive};
use entity::digest::{same, sha256};
use entity::route::Access;
use entity::{Caller, Command, Problem, ProblemClass, Query, Refusal};
use files::objects::api::{AccessKey, AccessKeyId, FindKey, StorageId};
use futures::FutureExt;
use gateway::Ports;
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::keys::{KeyCache, key_id};
use gateway::part::Mount;
use gateway::picture_memory::PictureMemory;
use gateway::problem::{INVALID_INPUT, TOKEN_INVALID, UNAUTHENTICATED};
use gateway::query::parameters;
use media::clamd::Clamd;
use media::image_sizes::PictureDecoder;
use proxy::EdgeCache;
use serde::Serialize;
use tokio::sync::Semaphore;

/// A header, address or body is malformed.
pub(crate) const BAD_REQUEST: ProblemClass =
    ProblemClass { status: 400, code: "drive_request_malformed" };

/// State shared by all drive requests.
pub(crate) struct DriveState {
    pub(crate) archive_budget: Arc<Semaphore>,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
    pub(crate) thumbnails: ThumbnailResources,
}

/// The resources with which thumbnails are made and cached.
pub(crate) struct ThumbnailResources {
    pub(crate) cache: Arc<EdgeCache>,
    pub(crate) decoder: Option<PictureDecoder>,
    pub(crate) memory: PictureMemory,
    pub(crate) ports: Ports,
    pub(crate) turns: Arc<Semaphore>,
}

/// An admitted request. Each of its steps checks access again, and has a deadline of its own.
pub(crate) struct DriveSession {
    login: DriveCredentials,
    pub(crate) pass: Pass,
    pub(crate) share: Option<ShareKey>,
    pub(crate) drive: DriveId,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
}

impl DriveSession {
    /// Admits a request with a token or an access key, or with neither.
    pub(crate) async fn enter(
        stores: &DriveState,
        request: &AdapterRequest,
        share: Option<ShareKey>,
    ) -> Result<Arc<Self>, Problem> {
        let login = DriveCredentials::of_route(&request.head);
        let pass = login.enter(request, Access::Anyone, &stores.objects).await?;
        Self::open(stores, login, pass, share).await
    }

    /// Admits a request that needs an account, and only then reads its parameters, among them `share`.
    pub(crate) async fn enter_account(
        stores: &DriveState,
        request: &AdapterRequest,
        names: &[&str],
    ) -> Result<(Arc<Self>, DriveQuery), Problem> {
        let login = DriveCredentials::of_route(&request.head);
        let pass = login.enter(request, Access::Account, &stores.objects).await?;
        let given = DriveQuery::of(request, names)?;
        Ok((Self::open(stores, login, pass, given.get("share")?).await?, given))
    }

    pub(crate) async fn open(
        stores: &DriveState,
        login: DriveCredentials,
        pass: Pass,
        share: Option<ShareKey>,
    ) -> Result<Arc<Self>, Problem> {
        let drive = pass.run(async |cx| open_drive(share, &cx).await).await?;
        let objects = stores.objects.on_behalf(pass.caller(), pass.trace());
        Ok(Arc::new(Self { login, pass, share, drive, objects, scanner: stores.scanner.clone() }))
    }

    /// Verifies the credentials again: they may be revoked while a body streams.
    pub(crate) async fn verify_login(&self, request: &AdapterRequest) -> Result<(), Problem> {
        let (authenticator, trace) = (&request.gateway.authenticator, request.arrival.trace);
        match &self.login {
            DriveCredentials::Headers => {
                self.pass.authenticate_anew(&request.head.headers).await.map(drop)
            }
            DriveCredentials::Token(token) => authenticator.identify(token, trace).await.map(drop),
            DriveCredentials::Key(key) => {
                let caller = key.verify(&authenticator.keys, &self.objects).await?;
                authenticator.verify_key_owner(&caller, trace).await
            }
        }
    }

    /// As [`DriveSession::verify_login`], but the token of a user may have expired meanwhile.
    pub(crate) async fn verify_after_upload(
        &self,
        request: &AdapterRequest,
    ) -> Result<(), Problem> {
        match &self.login {
            DriveCredentials::Headers => self.pass.verify_after_upload(&request.head.headers).await,
            DriveCredentials::Token(_) | DriveCredentials::Key(_) => {
                self.verify_login(request).await
            }
        }
    }

    pub(crate) fn storage(&self) -> StorageId {
        StorageId(self.drive.0)
    }

    pub(crate) async fn ask<Q: Query<Kind = Drive>>(&self, query: &Q) -> Result<Q::Reply, Problem> {
        self.pass
            .run_anew(async |cx| {
                let drive = open_drive(self.share, &cx).await?;
                cx.ask(&drive, query).await
            })
            .await
    }

    pub(crate) async fn call<C: Command<Kind = Drive>>(
        &self,
        command: &C,
    ) -> Result<C::Reply, Problem> {
        self.pass
            .run_anew(async |cx| {
                let drive = open_drive(self.share, &cx).await?;
                cx.call(&drive, command).await
            })
            .await
    }
}

pub(crate) fn json(reply: &impl Serialize) -> Response {
    let body = serde_json::to_string(reply).expect("plain data has a JSON form");
    ([(CONTENT_TYPE, "application/json")], body).into_response()
}

/// The parameters of a request.
pub(crate) struct DriveQuery(BTreeMap<String, String>);

impl DriveQuery {
    /// Parses the parameters, and refuses any that are not among the given names.
    pub(crate) fn of(request: &AdapterRequest, names: &[&str]) -> Result<Self, Problem> {
        Self::parse(request.head.uri.query().unwrap_or_default(), names)
    }

    /// As [`DriveQuery::of`], from the text of a query string or a form.
    pub(crate) fn parse(text: &str, names: &[&str]) -> Result<Self, Problem> {
        let all = parameters(text)?;
        match all.keys().find(|it| !names.contains(&it.as_str())) {
            None => Ok(Self(all)),
            Some(other) => {
                Err(INVALID_INPUT
                    .because(format!("Unknown parameter {other:?}; there are {names:?}.")))
            }
        }
    }

    pub(crate) fn get<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Problem> {
        let wrong = |error| INVALID_INPUT.because(format!("Invalid parameter {name:?}: {error}."));
        self.0.get(name).map(|it| it.parse().map_err(wrong)).transpose()
    }

    pub(crate) fn need<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, Problem> {
        self.get(name)?
            .ok_or_else(|| INVALID_INPUT.because(format!("The parameter {name:?} is missing.")))
    }
}

// Credentials of the drive. Devices and file managers store them, so they are a key or a token, and never the password.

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
    fn of_route(head: &Parts) -> Self {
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

    /// Passes the gateway's admission.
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

    /// Returns the account of the credentials, if they permit the intended access to the drive.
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
