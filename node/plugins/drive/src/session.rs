//! Session of a request: the authenticated caller, the drive or share that it addresses, and its query string.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use blobs::ObjectClient;
use drive::drive::api::{Drive, DriveId, ShareKey, open_drive};
use entity::route::Access;
use entity::{Command, Problem, ProblemClass, Query};
use files::objects::api::StorageId;
use gateway::Ports;
use gateway::adapter::AdapterRequest;
use gateway::admission::Pass;
use gateway::picture_memory::PictureMemory;
use gateway::problem::INVALID_INPUT;
use gateway::query::parameters;
use media::clamd::Clamd;
use media::image_sizes::PictureDecoder;
use proxy::EdgeCache;
use serde::Serialize;
use tokio::sync::Semaphore;

use crate::login::DriveCredentials;

/// A header, address or body is malformed.
pub(crate) const BAD_REQUEST: ProblemClass =
    ProblemClass { status: 400, code: "drive_request_malformed" };

/// State shared by all drive requests.
pub(crate) struct DriveState {
    pub(crate) archive_budget: Arc<Semaphore>,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
    pub(crate) thumbnails: Thumbnails,
}

/// The resources with which thumbnails are made and cached.
pub(crate) struct Thumbnails {
    pub(crate) cache: Arc<EdgeCache>,
    pub(crate) decoder: Option<PictureDecoder>,
    pub(crate) memory: PictureMemory,
    pub(crate) ports: Ports,
    pub(crate) turns: Arc<Semaphore>,
}

/// A request that was let in. Each of its steps passes the access rule again, and has a deadline of its own.
pub(crate) struct DriveSession {
    login: DriveCredentials,
    pub(crate) pass: Pass,
    pub(crate) share: Option<ShareKey>,
    pub(crate) drive: DriveId,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
}

impl DriveSession {
    /// Lets in a request with a token or an access key, or with neither.
    pub(crate) async fn enter(
        stores: &DriveState,
        request: &AdapterRequest,
        share: Option<ShareKey>,
    ) -> Result<Arc<Self>, Problem> {
        let login = DriveCredentials::of_route(&request.head);
        let pass = login.enter(request, Access::Anyone, &stores.objects).await?;
        Self::open(stores, login, pass, share).await
    }

    /// Lets in a request that needs an account, and only then reads its parameters, among them `share`.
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
    /// Reads them, and refuses any but those with these names.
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
