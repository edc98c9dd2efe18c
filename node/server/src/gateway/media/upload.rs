//! `POST /files/upload`: takes a file of any type as the body.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use base::accounts::api::UserId;
use blobs::FileName;
use bytes::Bytes;
use entity::route::Access;
use entity::{Caller, Operating, Problem, Stop};
use files::media::api::{
    AddFile, CheckUpload, FILE_BYTES_MAX, FileId, FileView, LibraryId, Stored,
};
use futures::stream::{BoxStream, try_unfold};
use futures::{FutureExt, StreamExt, TryStreamExt};
use ring::digest::{Context, SHA256};
use tokio::time::{Instant, timeout};

use super::super::adapter::{Adapter, AdapterRequest};
use super::super::driver::Drive;
use super::super::idempotency::{IdempotencyKey, fingerprint, sent_key};
use super::super::problem::{BODY_INCOMPLETE, Effect, INVALID_INPUT, UNAUTHENTICATED, respond};
use super::super::query::parameters;
use super::show::storage;

/// Takes uploads.
pub(crate) const UPLOAD: Adapter = Adapter {
    name: "UploadFile",
    method: MethodFilter::POST,
    path: "/files/upload",
    serve: |request, body| serve(request, body).boxed(),
};

/// What a file is called whose client does not say.
pub(super) const NAME: &str = "file";

/// Longest pause between two pieces of a body. A phone that changes its network takes some seconds.
const PAUSE_MAX: Duration = Duration::from_secs(30);

async fn serve(request: AdapterRequest, body: Body) -> Response {
    match attempt(&request, body).await {
        Ok(view) => {
            let view = serde_json::to_string(&view).expect("plain data has a JSON form");
            let mut response = Response::new(Body::from(view));
            *response.status_mut() = StatusCode::CREATED;
            let json = HeaderValue::from_static("application/json");
            response.headers_mut().insert(header::CONTENT_TYPE, json);
            response
        }
        Err(problem) => respond(&problem, request.arrival.trace),
    }
}

async fn attempt(request: &AdapterRequest, body: Body) -> Result<FileView, Problem> {
    let AdapterRequest { gateway, arrival, head, .. } = request;
    let admitting = gateway.authenticator.admit(&head.headers, Access::Account, arrival.trace);
    let caller = admitting.await?;
    let Caller::Account(owner) = caller else {
        return Err(
            UNAUTHENTICATED.because("Operators have no files; send the token of an account.")
        );
    };
    let owner = UserId(owner);
    let name = name(head.uri.query().unwrap_or_default())?;
    let content_type = head.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let content_type = content_type.unwrap_or_default().to_owned();
    let file = FileId(gateway.driver.ports.id());
    let mut add = AddFile { file, name, content_type, bytes: 0 };
    let (storage, stored) = (storage(gateway)?, FileName { owner, file });
    let (mut key, mut is_repeat) = (None, false);
    if let Some(sent) = sent_key(&head.headers)? {
        // Its fingerprint is known when the body has come.
        let sent = sent.of(&gateway.driver, &caller, Default::default()).await?;
        is_repeat = gateway.driver.knows(&caller, &sent).await?;
        key = Some(sent);
    }

    let mut digest = Context::new(&SHA256);
    let mut body = pieces(body).inspect_ok(|piece| {
        if key.is_some() {
            digest.update(piece);
        }
    });
    if is_repeat {
        // It is only compared: the first may have taken the last room. If the key expires meanwhile, the library refuses
        // a file without bytes.
        let broken = |error| BODY_INCOMPLETE.because(format!("The body was not read: {error}."));
        while body.try_next().await.map_err(broken)?.is_some() {}
    } else {
        let check = CheckUpload { name: add.name.clone(), bytes: length(&head.headers) };
        drive(request, &caller, None, |cx| Ok(cx.ask(&LibraryId(owner), &check)??)).await?;
        storage.check_room(owner, check.bytes.unwrap_or(0)).await?;
        add.bytes = storage.write(stored, Stored::Upload, &mut body).await?;
    }
    drop(body);

    let fingerprint = fingerprint(&head.method, &head.uri, digest.finish().as_ref());
    let key = key.map(|it| IdempotencyKey { fingerprint, ..it });
    let added = drive(request, &caller, key, |cx| Ok(cx.call(&LibraryId(owner), &add)??)).await;
    let is_unused = match &added {
        // Another request with the same key was quicker.
        Ok(view) => view.file != file,
        // The library may have the file although its answer was lost: then it needs its bytes.
        Err(problem) => Effect::of(problem.class) == Effect::None,
    };
    if is_unused
        && !is_repeat
        && let Err(error) = storage.delete(stored, [Stored::Upload]).await
    {
        tracing::warn!(trace = %arrival.trace, error = error.detail, "deleting an unused upload failed");
    }
    added
}

/// Asks or tells the library. The time for it begins anew: the body has taken its own.
async fn drive<T>(
    request: &AdapterRequest,
    caller: &Caller,
    key: Option<IdempotencyKey>,
    operation: impl Fn(&mut Operating<'_>) -> Result<T, Stop>,
) -> Result<T, Problem> {
    let AdapterRequest { gateway, arrival, .. } = request;
    let deadline = Instant::now() + gateway.request_timeout;
    let (caller, trace) = (caller.clone(), arrival.trace);
    let drive = Drive { caller, key, deadline, trace, is_counted: true };
    gateway.driver.run(&drive, operation).await
}

/// The name in the query string.
fn name(query: &str) -> Result<String, Problem> {
    let mut parameters: BTreeMap<String, String> = parameters(query)?;
    let name = parameters.remove("name").unwrap_or_else(|| NAME.to_owned());
    match parameters.keys().next() {
        None => Ok(name),
        Some(other) => {
            Err(INVALID_INPUT.because(format!("Unknown parameter {other:?}; there is `name`.")))
        }
    }
}

fn length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// The pieces of a body. It fails if it pauses for too long, and with the first byte that is too much.
pub(crate) fn pieces(body: Body) -> BoxStream<'static, io::Result<Bytes>> {
    let next = async |(mut body, taken): (BodyDataStream, u64)| {
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the body pauses for too long");
        let piece = timeout(PAUSE_MAX, body.next()).await.map_err(late)?;
        let Some(piece) = piece.transpose().map_err(io::Error::other)? else { return Ok(None) };
        let taken = taken + piece.len() as u64;
        if taken > FILE_BYTES_MAX {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the body is too long"));
        }
        Ok(Some((piece, (body, taken))))
    };
    try_unfold((body.into_data_stream(), 0), next).boxed()
}
