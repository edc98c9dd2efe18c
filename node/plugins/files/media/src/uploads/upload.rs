//! `POST /files/upload`: takes a file of any type as the body.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use blobs::{FileName, FileStorage};
use bytes::Bytes;
use entity::{Problem, Refusal};
use files::media::api::{
    AddFile, AddFileError, CheckUpload, FILE_BYTES_MAX, FileId, FileObject, FileView, LibraryId,
};
use futures::stream::{BoxStream, try_unfold};
use futures::{StreamExt, TryStreamExt};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::idempotency::{IdempotencyKey, fingerprint, sent_key};
use gateway::problem::{BODY_INCOMPLETE, INVALID_INPUT, ProblemEffect};
use gateway::query::parameters;
use ring::digest::{Context, SHA256};
use tokio::time::timeout;

use crate::uploads::{Uploader, UploadsState};

pub(crate) const UPLOAD: Adapter =
    Adapter { name: "UploadFile", method: MethodFilter::POST, path: "/files/upload" };

/// The default file name.
pub(crate) const NAME: &str = "file";

/// Longest pause between two pieces of a body. A phone that changes its network takes some seconds.
const PAUSE_MAX: Duration = Duration::from_secs(30);

pub(crate) async fn serve(
    files: Arc<UploadsState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let view = attempt(files.enter(&request).await?, &request, body).await?;
    let view = serde_json::to_string(&view).expect("plain data has a JSON form");
    Ok((StatusCode::CREATED, [(header::CONTENT_TYPE, "application/json")], view).into_response())
}

async fn attempt(
    uploader: Uploader,
    request: &AdapterRequest,
    body: Body,
) -> Result<FileView, Problem> {
    let AdapterRequest { gateway, arrival, head, .. } = request;
    let Uploader { mut pass, user: owner, objects } = uploader;
    let name = name(head.uri.query().unwrap_or_default())?;
    let content_type = head.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let content_type = content_type.unwrap_or_default().to_owned();
    let file = FileId(gateway.driver.ports.id());
    let mut add = AddFile { file, name, content_type, bytes: 0 };
    let (storage, stored) = (FileStorage::new(objects), FileName { owner, file });
    let (mut key, mut is_repeat) = (None, false);
    if let Some(sent) = sent_key(&head.headers)? {
        // The request's fingerprint is known only once the body has arrived.
        let sent = sent.of(&gateway.driver, pass.caller(), Default::default()).await?;
        is_repeat = gateway.driver.knows(pass.caller(), &sent).await?;
        key = Some(sent);
    }

    let mut digest = Context::new(&SHA256);
    let mut body = pieces(body, FILE_BYTES_MAX).inspect_ok(|piece| {
        if key.is_some() {
            digest.update(piece);
        }
    });
    if is_repeat {
        // It is only compared: the first may have taken the last room. If the key expires meanwhile, the library refuses
        // a file of this size.
        add.bytes = u64::MAX;
        let broken = |error| BODY_INCOMPLETE.because(format!("The body was not read: {error}."));
        while body.try_next().await.map_err(broken)?.is_some() {}
    } else {
        let check = CheckUpload { name: add.name.clone(), bytes: length(&head.headers) };
        pass.run_anew(async |cx| cx.ask(&LibraryId(owner), &check).await).await?;
        storage.check_room(owner, check.bytes.unwrap_or(0)).await?;
        add.bytes = storage.write(stored, FileObject::Upload, &mut body).await?;
    }
    drop(body);

    let fingerprint = fingerprint(&head.method, &head.uri, digest.finish().as_ref());
    pass.set_key(key.map(|it| IdempotencyKey { fingerprint, ..it }));
    let added = async {
        if add.bytes == 0 {
            return Err(AddFileError::Empty.problem());
        }
        pass.verify_after_upload(&head.headers).await?;
        pass.run_anew(async |cx| cx.call(&LibraryId(owner), &add).await).await
    };
    let added = added.await;
    let is_unused = match &added {
        // Another request with the same key was quicker.
        Ok(view) => view.file != file,
        // The library may have the file although its answer was lost: then it needs its bytes.
        Err(problem) => ProblemEffect::of(problem.class) == ProblemEffect::None,
    };
    if is_unused
        && !is_repeat
        && let Err(error) = storage.delete(stored, [FileObject::Upload]).await
    {
        tracing::warn!(trace = %arrival.trace, error = error.detail, "deleting an unused upload failed");
    }
    added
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

/// The pieces of a body. It fails if it pauses for too long, and with the first byte above `bytes_max`.
pub fn pieces(body: Body, bytes_max: u64) -> BoxStream<'static, io::Result<Bytes>> {
    let next = move |(mut body, taken): (BodyDataStream, u64)| async move {
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the body pauses for too long");
        let piece = timeout(PAUSE_MAX, body.next()).await.map_err(late)?;
        let Some(piece) = piece.transpose().map_err(io::Error::other)? else { return Ok(None) };
        let taken = taken + piece.len() as u64;
        if taken > bytes_max {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the body is too long"));
        }
        Ok(Some((piece, (body, taken))))
    };
    try_unfold((body.into_data_stream(), 0), next).boxed()
}
