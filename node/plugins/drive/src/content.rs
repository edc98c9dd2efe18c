//! Whole files: uploads that the node cuts into blocks, and downloads.

use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use drive::drive::api::{
    DriveEntry, DriveError, DrivePath, FindRevision, Inspect, NewFile, PutFile, Role,
};
use entity::{Problem, Refusal};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::INVALID_INPUT;
use gateway::query::parameters;
use gateway::replay::Replay;

use crate::parameters::DriveQuery;
use crate::part::DriveState;
use crate::session::DriveSession;

pub(crate) const UPLOAD: Adapter =
    Adapter { name: "UploadDriveFile", method: MethodFilter::PUT, path: "/v2/drive/content" };

pub(crate) const DOWNLOAD: Adapter =
    Adapter { name: "DownloadDriveFile", method: MethodFilter::GET, path: "/v2/drive/content" };

pub(crate) const DOWNLOAD_FILE: Adapter =
    Adapter { name: "DownloadFile", method: MethodFilter::GET, path: "/files/download" };

/// Whether it is `POST /files/upload` with a path. Without one it uploads a file for posts and messages.
pub(crate) fn is_upload_to_path(head: &Parts) -> bool {
    head.method == Method::POST
        && head.uri.path() == "/files/upload"
        && parameters(head.uri.query().unwrap_or_default()).is_ok_and(|it| it.contains_key("path"))
}

pub(crate) async fn upload(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let names = ["base", "folder", "mode", "modified_at", "path", "share"];
    let (session, given) = DriveSession::enter_account(&stores, &request, &names).await?;
    let (share, headers) = (session.share, &request.head.headers);
    let path: DrivePath = given.need("path")?;
    let (base, mode, modified_at) =
        (given.get("base")?, given.get("mode")?, given.get("modified_at")?);
    let folder = given.get("folder")?;
    check_whole(headers)?;
    if headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH) {
        return Err(
            INVALID_INPUT.because("Name the revision that was edited in the parameter `base`.")
        );
    }
    if session.ask(&Inspect { share, path: path.clone() }).await?.role < Role::Editor {
        return Err(DriveError::Role.problem());
    }

    let (content, _) = session.receive(headers, body).await?;
    session.verify_after_upload(&request).await?;
    let digest = serde_json::to_vec(&content).expect("plain data has a JSON form");
    let put = PutFile { share, file: NewFile { path, content, base, modified_at, mode, folder } };
    let write = async {
        Ok(serde_json::to_string(&session.call(&put).await?).expect("plain data has a JSON form"))
    };
    let entry = Replay::of(&request, &session.pass, &digest).await?.once(Box::pin(write)).await?;
    Ok((StatusCode::CREATED, [(header::CONTENT_TYPE, "application/json")], entry).into_response())
}

pub(crate) async fn download(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let given = DriveQuery::of(&request, &["path", "revision", "share"])?;
    let (session, entry) = find_file(&stores, &request, &given).await?;
    session.download(&entry, &request.head.headers).await
}

/// Lets a request in, and finds the file that its `share`, `path` and `revision` name.
pub(crate) async fn find_file(
    stores: &DriveState,
    request: &AdapterRequest,
    given: &DriveQuery,
) -> Result<(Arc<DriveSession>, DriveEntry), Problem> {
    let (share, path, revision) =
        (given.get("share")?, given.get("path")?.unwrap_or_default(), given.get("revision")?);
    let session = DriveSession::enter(stores, request, share).await?;
    let entry = session.ask(&FindRevision { share, path, revision }).await?;
    Ok((session, entry))
}

/// Refuses a body that is a part of a file, or encoded.
pub(crate) fn check_whole(headers: &HeaderMap) -> Result<(), Problem> {
    let is_encoded = headers.get(header::CONTENT_ENCODING).is_some_and(|it| it != "identity");
    if is_encoded || headers.contains_key(header::CONTENT_RANGE) {
        return Err(crate::webdav::BAD_REQUEST
            .because("Send the whole file, without Content-Range or Content-Encoding."));
    }
    Ok(())
}
