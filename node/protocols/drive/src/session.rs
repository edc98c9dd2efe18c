//! Sessions: a caller who was let in, and the drive or share that the request is about.

use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use blobs::ObjectClient;
use clamd::Clamd;
use drive::drive::api::{DriveId, Drives, ShareKey, open_drive};
use entity::route::Access;
use entity::{Command, Problem, Query};
use files::objects::api::StorageId;
use gateway::adapter::AdapterRequest;
use gateway::door::{Credentials, Pass};
use serde::Serialize;

use crate::parameters::Parameters;
use crate::part::Stores;

/// A request that was let in. Each of its steps passes the access rule again, and has a deadline of its own.
pub(crate) struct Session {
    pub(crate) pass: Pass,
    pub(crate) share: Option<ShareKey>,
    pub(crate) drive: DriveId,
    pub(crate) objects: ObjectClient,
    pub(crate) scanner: Option<Clamd>,
}

impl Session {
    /// Lets in a request with the usual token, or with none.
    pub(crate) async fn enter(
        stores: &Stores,
        request: &AdapterRequest,
        share: Option<ShareKey>,
    ) -> Result<Arc<Self>, Problem> {
        let pass =
            request.enter(Access::Anyone, Credentials::Headers(&request.head.headers)).await?;
        Self::open(stores, pass, share).await
    }

    /// Lets in a request that needs an account, and only then reads its parameters, among them `share`.
    pub(crate) async fn enter_account(
        stores: &Stores,
        request: &AdapterRequest,
        names: &[&str],
    ) -> Result<(Arc<Self>, Parameters), Problem> {
        let pass =
            request.enter(Access::Account, Credentials::Headers(&request.head.headers)).await?;
        let given = Parameters::of(request, names)?;
        Ok((Self::open(stores, pass, given.get("share")?).await?, given))
    }

    pub(crate) async fn open(
        stores: &Stores,
        pass: Pass,
        share: Option<ShareKey>,
    ) -> Result<Arc<Self>, Problem> {
        let drive = pass.run(|cx| open_drive(share, cx)).await?;
        let objects = stores.objects.on_behalf(pass.caller(), pass.trace());
        Ok(Arc::new(Self { pass, share, drive, objects, scanner: stores.scanner.clone() }))
    }

    pub(crate) fn storage(&self) -> StorageId {
        StorageId(self.drive.0)
    }

    pub(crate) async fn ask<Q: Query<Kind = Drives>>(
        &self,
        query: &Q,
    ) -> Result<Q::Reply, Problem> {
        self.pass
            .run_anew(|cx| Ok(open_drive(self.share, cx).and_then(|it| cx.ask(&it, query))??))
            .await
    }

    pub(crate) async fn call<C: Command<Kind = Drives>>(
        &self,
        command: &C,
    ) -> Result<C::Reply, Problem> {
        self.pass
            .run_anew(|cx| Ok(open_drive(self.share, cx).and_then(|it| cx.call(&it, command))??))
            .await
    }
}

pub(crate) fn json(reply: &impl Serialize) -> Response {
    let body = serde_json::to_string(reply).expect("plain data has a JSON form");
    ([(CONTENT_TYPE, "application/json")], body).into_response()
}
