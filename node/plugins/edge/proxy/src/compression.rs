//! Compression of responses with gzip. Buffered output is flushed as soon as that server pauses.

use std::io::Write;
use std::mem::take;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_MATCH,
    IF_NONE_MATCH, VARY,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use flate2::Compression;
use flate2::write::GzEncoder;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Bytes, Frame};

use crate::http_cache::rules::headers::{combined, members};
use crate::http_cache::{BodyError, CacheBody};

/// Shortest body that is compressed, in bytes. A shorter one fits a packet anyway.
const BYTES_MIN: u64 = 1024;

/// Most bytes that are compressed before other tasks get their turn: about a millisecond.
const TURN_BYTES_MAX: usize = 64 * 1024;

/// zlib's quickest level that builds its codes from the data.
const LEVEL: u32 = 2;

/// Endings of the media types that compress well, besides `text/*`.
const ENDINGS: [&str; 6] = ["/javascript", "/otf", "/ttf", "/wasm", "json", "xml"];

/// Headers that describe the bytes before compression.
const OF_PLAIN: [&str; 6] =
    ["accept-ranges", "content-digest", "content-length", "content-md5", "digest", "repr-digest"];

/// How a strong `ETag` begins after compression. The mark distinguishes it from a weak one of the server.
const QUOTED_MARK: &str = "W/\"roost-gzip-";

/// How the tag of a server that omits the quotes begins after compression.
const BARE_MARK: &str = "W/roost-gzip-";

/// A request's preferences for the compression of its response.
pub struct CompressionPreferences {
    accepts_gzip: bool,
    /// `If-None-Match` as the client has sent it.
    cached_tags: String,
}

/// A body that is compressed while it streams.
struct GzipBody {
    body: CacheBody,
    /// None after the end of the data.
    encoder: Option<GzEncoder<Vec<u8>>>,
    /// Input that is not compressed yet.
    plain: Bytes,
    needs_flush: bool,
    trailers: Option<Frame<Bytes>>,
}

impl CompressionPreferences {
    /// Reads a request, and restores the tags of the server in its conditions. `If-Range` keeps the mark, because a
    /// range of the plain bytes does not continue the compressed ones.
    pub fn begin(head: &mut Parts) -> Self {
        let cached_tags = combined(&head.headers, &IF_NONE_MATCH);
        for (name, value) in &mut head.headers {
            if (*name == IF_MATCH || *name == IF_NONE_MATCH)
                && let Ok(tags) = str::from_utf8(value.as_bytes())
            {
                let tags = tags.replace(QUOTED_MARK, "\"").replace(BARE_MARK, "");
                *value = HeaderValue::try_from(tags.into_bytes()).expect("it was a value");
            }
        }
        let accepts_gzip = head.method != Method::HEAD && gateway::accepts_gzip(&head.headers);
        Self { accepts_gzip, cached_tags }
    }

    /// Compresses a response if it is fit for that. A 304 gets the tag under which the client has stored the response.
    pub fn finish(self, mut response: Response<CacheBody>) -> Response<CacheBody> {
        let status = response.status();
        let headers = response.headers_mut();
        if status == StatusCode::NOT_MODIFIED {
            if let Some(tag) = marked_tag(headers)
                && self.cached_tags.contains(&*String::from_utf8_lossy(tag.as_bytes()))
            {
                headers.insert(ETAG, tag);
                add_vary(headers);
            }
        } else if !matches!(status.as_u16(), ..200 | 204..=206) && is_compressible(headers) {
            add_vary(headers);
            if self.accepts_gzip {
                return compress(response);
            }
        }
        response
    }
}

/// The `ETag` of a response after compression. A weak one stays as it is.
fn marked_tag(headers: &HeaderMap) -> Option<HeaderValue> {
    let (mark, rest): (&str, &[u8]) = match headers.get(ETAG)?.as_bytes() {
        weak @ [b'W', b'/', ..] => ("", weak),
        [b'"', rest @ ..] => (QUOTED_MARK, rest),
        bare => (BARE_MARK, bare),
    };
    Some(HeaderValue::from_bytes(&[mark.as_bytes(), rest].concat()).expect("it was a value"))
}

/// Adds `Vary: Accept-Encoding`, unless it is there.
fn add_vary(headers: &mut HeaderMap) {
    if !members(&combined(headers, &VARY)).any(|it| ACCEPT_ENCODING == it) {
        headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
    }
}

fn compress(mut response: Response<CacheBody>) -> Response<CacheBody> {
    let headers = response.headers_mut();
    for name in OF_PLAIN {
        headers.remove(name);
    }
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    if let Some(tag) = marked_tag(headers) {
        headers.insert(ETAG, tag);
    }
    let encoder = Some(GzEncoder::new(Vec::new(), Compression::new(LEVEL)));
    response.map(|body| {
        GzipBody { body, encoder, plain: Bytes::new(), needs_flush: false, trailers: None }
            .boxed_unsync()
    })
}

fn is_compressible(headers: &HeaderMap) -> bool {
    let kind = combined(headers, &CONTENT_TYPE).to_ascii_lowercase();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    let length = combined(headers, &CONTENT_LENGTH).parse().unwrap_or(u64::MAX);
    (kind.starts_with("text/") || ENDINGS.iter().any(|it| kind.ends_with(it)))
        // An idle stream would hold an encoder of 300 KiB, and gRPC has its own compression.
        && kind != "text/event-stream"
        && !kind.starts_with("application/grpc")
        && length >= BYTES_MIN
        && !headers.contains_key(CONTENT_ENCODING)
        && !combined(headers, &CACHE_CONTROL).to_ascii_lowercase().contains("no-transform")
}

impl HttpBody for GzipBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Self { body, encoder: slot, plain, needs_flush, trailers } = self.get_mut();
        let data =
            |bytes: &mut Vec<u8>| Poll::Ready(Some(Ok(Frame::data(Bytes::from(take(bytes))))));
        let Some(encoder) = slot.as_mut() else { return Poll::Ready(trailers.take().map(Ok)) };
        while encoder.get_ref().is_empty() {
            if !plain.is_empty() {
                encoder.write_all(&plain.split_to(plain.len().min(TURN_BYTES_MAX)))?;
                *needs_flush = true;
                if !plain.is_empty() {
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
                continue;
            }
            let frame = match Pin::new(&mut *body).poll_frame(cx) {
                Poll::Ready(frame) => frame.transpose()?,
                Poll::Pending if *needs_flush => {
                    *needs_flush = false;
                    encoder.flush()?;
                    continue;
                }
                Poll::Pending => return Poll::Pending,
            };
            match frame.map(Frame::into_data) {
                Some(Ok(bytes)) => *plain = bytes,
                end => {
                    *trailers = end.and_then(Result::err);
                    return data(&mut slot.take().expect("it was in use").finish()?);
                }
            }
        }
        data(encoder.get_mut())
    }
}
