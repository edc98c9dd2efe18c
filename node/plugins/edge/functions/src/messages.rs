//! HTTP messages to and from a function. Headers are UTF-8, as on Workers.

use std::io;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt};
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Body as _, Frame, Incoming};
use hyper::ext::ReasonPhrase;
use isolate::{CHUNK_BYTES_MAX, ScriptBody};
use proxy::http_cache::BodyError;

/// A body from a function.
pub(crate) type OutgoingBody = UnsyncBoxBody<Bytes, io::Error>;

/// Headers that frame a message. The node sets them itself.
const FRAMING: [&str; 8] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "transfer-encoding",
    "upgrade",
];

pub(crate) async fn to_function(
    request: Request<proxy::http_cache::CacheBody>,
) -> Result<isolate::ScriptHttpRequest, String> {
    let (head, body) = request.into_parts();
    let (method, url) = (head.method.to_string(), head.uri.to_string());
    let body = incoming(body).await?;
    Ok(isolate::ScriptHttpRequest { method, url, headers: pairs(&head.headers), body })
}

/// The response to a `HEAD` may say how long the body would be.
pub(crate) fn from_function(
    response: isolate::ScriptHttpResponse,
    is_head: bool,
) -> Result<Response<proxy::http_cache::CacheBody>, String> {
    let claimed = response.headers.iter().find(|it| is_head && CONTENT_LENGTH == *it.0);
    let claimed = claimed.and_then(|it| it.1.parse::<u64>().ok());
    let (body, length) = outgoing(response.body);
    let length = claimed.or(length.filter(|it| *it > 0));
    let body = body.map_err(BodyError::from).boxed_unsync();
    let mut made = Response::new(if is_head { proxy::http_cache::body("") } else { body });
    *made.status_mut() = response.status.try_into().map_err(|_range| "The status is invalid.")?;
    *made.headers_mut() = header_map(response.headers)?;
    made.headers_mut().extend(length.map(|it| (CONTENT_LENGTH, it.into())));
    if !response.reason.is_empty() {
        let reason =
            ReasonPhrase::try_from(response.reason).or(Err("The status text is invalid."))?;
        made.extensions_mut().insert(reason);
    }
    Ok(made)
}

/// The request of a `fetch`. An empty body has its length stated too (RFC 9110, 8.6).
pub(crate) fn to_web(request: isolate::ScriptHttpRequest) -> Result<Request<OutgoingBody>, String> {
    let (body, length) = outgoing(request.body);
    let made = Request::builder().method(&*request.method).uri(request.url);
    let mut made = made.body(body).map_err(|it| it.to_string())?;
    *made.headers_mut() = header_map(request.headers)?;
    if ![Method::GET, Method::HEAD].contains(made.method()) {
        made.headers_mut().extend(length.map(|it| (CONTENT_LENGTH, it.into())));
    }
    Ok(made)
}

pub(crate) async fn from_web(
    response: Response<Incoming>,
) -> Result<isolate::ScriptHttpResponse, String> {
    let (head, body) = response.into_parts();
    let reason = match head.extensions.get::<ReasonPhrase>() {
        Some(reason) => String::from_utf8_lossy(reason.as_bytes()).into_owned(),
        None => head.status.canonical_reason().unwrap_or_default().to_owned(),
    };
    let (status, headers) = (head.status.as_u16(), pairs(&head.headers));
    let reading = incoming(body.map_err(BodyError::from).boxed_unsync());
    Ok(isolate::ScriptHttpResponse { status, reason, headers, body: reading.await? })
}

/// Reads a body that is known to be short, so that it reaches the process in one frame with its head.
fn incoming(body: proxy::http_cache::CacheBody) -> BoxFuture<'static, Result<ScriptBody, String>> {
    let length = body.size_hint().exact();
    let chunks = body.into_data_stream().map(|it| it.map(Vec::from).map_err(|it| it.to_string()));
    if length.is_some_and(|it| it <= CHUNK_BYTES_MAX as u64) {
        return chunks.try_concat().map_ok(ScriptBody::Whole).boxed();
    }
    std::future::ready(Ok(ScriptBody::Stream { chunks: chunks.boxed(), length })).boxed()
}

/// Returns a body with its length, if that is known.
fn outgoing(body: ScriptBody) -> (OutgoingBody, Option<u64>) {
    match body {
        ScriptBody::Whole(bytes) => {
            let length = Some(bytes.len() as u64);
            (Full::new(Bytes::from(bytes)).map_err(io::Error::other).boxed_unsync(), length)
        }
        ScriptBody::Stream { chunks, length } => {
            let frames = chunks.map_ok(|it| Frame::data(Bytes::from(it))).map_err(io::Error::other);
            (StreamBody::new(frames).boxed_unsync(), length)
        }
    }
}

fn pairs(headers: &HeaderMap) -> Vec<(String, String)> {
    let text = |it: &HeaderValue| String::from_utf8_lossy(it.as_bytes()).into_owned();
    headers.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
}

fn header_map(pairs: Vec<(String, String)>) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let invalid = || format!("The header {name:?} is invalid.");
        let value = HeaderValue::try_from(value.into_bytes());
        let (name, value) = HeaderName::try_from(&name).ok().zip(value.ok()).ok_or_else(invalid)?;
        if !FRAMING.contains(&name.as_str()) {
            headers.try_append(name, value).map_err(|_full| "There are too many headers.")?;
        }
    }
    Ok(headers)
}
