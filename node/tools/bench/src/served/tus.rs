//! Uploads over tus: all bytes in one request, as clients send them while nothing breaks.

use std::convert::Infallible;
use std::error::Error;

use axum::body::Body;
use axum::http::Request;
use axum::http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE};
use bytes::Bytes;
use futures::stream;
use http_body_util::BodyExt;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;

/// Uploads a file of the given size.
pub(super) async fn upload(
    url: &str,
    token: &str,
    bytes: u64,
    parts: impl Iterator<Item = Bytes> + Send + 'static,
) -> Result<(), Box<dyn Error>> {
    let request = Request::post(format!("{}/files/tus", url.trim_end_matches('/')))
        .header(AUTHORIZATION, format!("Bearer {token}"))
        .header(CONTENT_LENGTH, bytes)
        .header(CONTENT_TYPE, "application/offset+octet-stream")
        .header("tus-resumable", "1.0.0")
        .header("upload-length", bytes)
        .body(Body::from_stream(stream::iter(parts.map(Ok::<_, Infallible>))))?;
    let answer = Client::builder(TokioExecutor::new()).build_http().request(request).await?;
    if answer.headers().get("upload-offset").is_some_and(|it| *it == bytes.to_string()) {
        return Ok(());
    }
    let (status, said) = (answer.status(), answer.collect().await?.to_bytes());
    Err(format!("the upload over tus is incomplete: {status} {}", String::from_utf8_lossy(&said))
        .into())
}
