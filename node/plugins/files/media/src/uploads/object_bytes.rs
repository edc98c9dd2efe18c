//! Responses with the bytes of an object, or of what was made of it: whole, a range, or "not modified".

use std::ops::Range;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use blobs::client::STORE_FAILED;
use blobs::file_storage::ResolvedObject;
use blobs::{ByteStream, FileStorage};
use bytes::Bytes;
use cluster::request::Trace;
use entity::Problem;
use futures::{StreamExt, TryStreamExt, stream};
use gateway::problem::{RANGE_NOT_SATISFIABLE, respond};
use http_range_header::parse_range_header;

/// Bytes that clients see as a whole.
pub struct ObjectBytes {
    size: u64,
    /// `ETag`, without its quotation marks.
    tag: String,
    read: Box<dyn FnOnce(Range<u64>) -> ByteStream + Send>,
    /// Headers that say what they are, and how long they may be cached.
    described: HeaderMap,
}

/// The range that a client requests.
#[derive(Debug, Eq, PartialEq)]
enum RangeRequest {
    /// The client has the bytes already.
    Nothing,
    Whole,
    Part(Range<u64>),
    /// A range that is not there.
    Outside,
}

impl ObjectBytes {
    /// Bytes that `read` streams by range. `tag` is their `ETag` without its quotation marks.
    pub fn new(
        size: u64,
        tag: String,
        read: impl FnOnce(Range<u64>) -> ByteStream + Send + 'static,
        described: HeaderMap,
    ) -> Self {
        Self { size, tag, read: Box::new(read), described }
    }

    /// A range of the bytes of an object.
    pub fn of(
        storage: FileStorage,
        found: ResolvedObject,
        range: Range<u64>,
        described: HeaderMap,
    ) -> Self {
        let (from, tag) = (range.start, found.version());
        let read = move |it: Range<u64>| storage.read(&found, from + it.start..from + it.end);
        Self::new(range.end - from, tag, read, described)
    }

    /// Bytes that were made for a request.
    pub fn made(bytes: Bytes, tag: String, described: HeaderMap) -> Self {
        let place = |it: u64| usize::try_from(it).expect("it is in memory");
        let size = bytes.len() as u64;
        let read = move |it: Range<u64>| {
            stream::iter([Ok(bytes.slice(place(it.start)..place(it.end)))]).boxed()
        };
        Self::new(size, tag, read, described)
    }

    /// The response to a request of this trace with these headers.
    ///
    /// # Errors
    ///
    /// The first bytes cannot be read from the blob store.
    pub async fn respond(self, asked: &HeaderMap, trace: Trace) -> Result<Response, Problem> {
        let Self { size, tag, read, described } = self;
        let tag = format!("\"{tag}\"");
        let mut response = match wanted(asked, &tag, size) {
            RangeRequest::Nothing => with_status(StatusCode::NOT_MODIFIED, Body::empty()),
            RangeRequest::Whole => {
                let mut response = with_status(StatusCode::OK, begun(read(0..size)).await?);
                response.headers_mut().insert(header::CONTENT_LENGTH, HeaderValue::from(size));
                response
            }
            RangeRequest::Part(range) => part(begun(read(range.clone())).await?, &range, size),
            RangeRequest::Outside => {
                let detail = format!("There are {size} bytes; ask for a range within them.");
                let mut response = respond(&RANGE_NOT_SATISFIABLE.because(detail), trace);
                let range = ascii(&format!("bytes */{size}"));
                response.headers_mut().insert(header::CONTENT_RANGE, range);
                return Ok(response);
            }
        };
        let headers = response.headers_mut();
        headers.extend(described);
        headers.insert(header::ETAG, ascii(&tag));
        headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        Ok(response)
    }
}

/// A body whose first piece is read before the status is sent, so that a lost blob is an error and not a short body.
async fn begun(mut bytes: ByteStream) -> Result<Body, Problem> {
    let first = bytes.try_next().await.map_err(|error| {
        tracing::error!(%error, "reading a file from the blob store failed");
        STORE_FAILED.because("The blob store does not yield the bytes of this file.")
    })?;
    Ok(Body::from_stream(stream::iter(first.map(Ok)).chain(bytes)))
}

/// Reads the conditions of a request. Of several ranges, all is sent: a server may ignore ranges.
fn wanted(headers: &HeaderMap, tag: &str, bytes: u64) -> RangeRequest {
    let text = |name| headers.get(name)?.to_str().ok();
    let is_known = |it: &str| it == "*" || it.strip_prefix("W/").unwrap_or(it) == tag;
    if text(header::IF_NONE_MATCH).is_some_and(|it| it.split(',').map(str::trim).any(is_known)) {
        return RangeRequest::Nothing;
    }
    let range = text(header::RANGE).filter(|_| text(header::IF_RANGE).is_none_or(|it| it == tag));
    let Some(ranges) = range.and_then(|it| parse_range_header(it).ok()) else {
        return RangeRequest::Whole;
    };
    match ranges.validate(bytes).as_deref() {
        Ok([range]) => RangeRequest::Part(*range.start()..*range.end() + 1),
        Ok(_) => RangeRequest::Whole,
        Err(_) => RangeRequest::Outside,
    }
}

fn part(body: Body, range: &Range<u64>, size: u64) -> Response {
    let mut response = with_status(StatusCode::PARTIAL_CONTENT, body);
    let content_range = format!("bytes {}-{}/{size}", range.start, range.end - 1);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_RANGE, ascii(&content_range));
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(range.end - range.start));
    response
}

fn with_status(status: StatusCode, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response
}

/// A text as the value of a header.
pub fn ascii(text: &str) -> HeaderValue {
    HeaderValue::from_bytes(text.as_bytes()).expect("it has no control characters")
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderName;

    use super::*;

    #[test]
    fn conditions_and_ranges_are_read() {
        use header::{IF_NONE_MATCH, IF_RANGE, RANGE};
        let cases: [(&[(HeaderName, &'static str)], RangeRequest); 9] = [
            (&[], RangeRequest::Whole),
            (&[(IF_NONE_MATCH, "\"a\"")], RangeRequest::Nothing),
            (&[(IF_NONE_MATCH, "\"b\", W/\"a\"")], RangeRequest::Nothing),
            (&[(IF_NONE_MATCH, "\"b\"")], RangeRequest::Whole),
            (&[(RANGE, "bytes=0-3")], RangeRequest::Part(0..4)),
            (&[(RANGE, "bytes=-2")], RangeRequest::Part(8..10)),
            (&[(RANGE, "bytes=0-0,5-6")], RangeRequest::Whole),
            (&[(RANGE, "bytes=10-")], RangeRequest::Outside),
            (&[(RANGE, "bytes=0-3"), (IF_RANGE, "\"b\"")], RangeRequest::Whole),
        ];
        for (given, expected) in cases {
            let given = given.iter().map(|(name, it)| (name.clone(), HeaderValue::from_static(it)));
            let headers: HeaderMap = given.collect();
            assert_eq!(wanted(&headers, "\"a\"", 10), expected, "{headers:?}");
        }
    }
}
