//! Uploads over tus: all bytes in one request, as clients send them while nothing breaks.

use std::convert::Infallible;
use std::error::Error;

use bytes::Bytes;
use client::transport::{self, ApiTransport};
use futures::stream;
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE};
use reqwest::{Body, Method};

/// Uploads a file of the given size.
pub(super) async fn upload(
    url: &str,
    token: &str,
    bytes: u64,
    parts: impl Iterator<Item = Bytes> + Send + 'static,
) -> Result<(), Box<dyn Error>> {
    let request = ApiTransport::new(&[url.to_owned()], "")?
        .request(0, Method::POST, "/files/tus")?
        .bearer_auth(token)
        .header(CONTENT_LENGTH, bytes)
        .header(CONTENT_TYPE, "application/offset+octet-stream")
        .header("tus-resumable", "1.0.0")
        .header("upload-length", bytes)
        .body(Body::wrap_stream(stream::iter(parts.map(Ok::<_, Infallible>))));
    let answer = transport::send(request).await?;
    if answer.headers().get("upload-offset").is_some_and(|it| *it == bytes.to_string()) {
        return Ok(());
    }
    Err("the upload over tus is incomplete".into())
}
