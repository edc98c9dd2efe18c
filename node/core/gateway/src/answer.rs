//! HTTP responses from replies: JSON, redirects, and byte ranges.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use cluster::request::Trace;
use entity::digest::{hex, sha256};
use entity::reply::{Content, Redirect, Reply, ReplyForm};
use entity::{Caller, Problem};
use http_range_header::parse_range_header;

use crate::endpoint::Endpoint;
use crate::problem::{self, INTERNAL, RANGE_NOT_SATISFIABLE};

/// Bytes of the content digest in an `ETag`: enough to rule out accidental collisions.
const TAG_BYTES: usize = 16;

/// Headers of a usual response, with those of the middleware. Room for them saves growing the map.
const USUAL_HEADER_COUNT: usize = 12;

const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// Builds the response from a reply.
pub fn respond(
    endpoint: &Endpoint,
    trace: Trace,
    headers: &HeaderMap,
    reply: Reply,
) -> Result<Response, Problem> {
    match (reply, endpoint.route.form) {
        (Reply::Content(content), ReplyForm::Content(of)) => {
            let length = content.bytes.len();
            match self::content(headers, content, of) {
                Err(problem) if problem.class == RANGE_NOT_SATISFIABLE => {
                    Ok(outside(&problem, trace, length))
                }
                answered => answered,
            }
        }
        (Reply::Redirect(to), _) => redirect(&to),
        (Reply::Accepted(status), _) => {
            let mut response = with_status(StatusCode::ACCEPTED, Body::from(status));
            response.headers_mut().insert(header::CONTENT_TYPE, JSON);
            Ok(response)
        }
        (Reply::Json(_), _) if endpoint.reply.is_none() => {
            Ok(with_status(StatusCode::NO_CONTENT, Body::empty()))
        }
        (Reply::Json(reply), _) => {
            let status = StatusCode::from_u16(endpoint.route.success);
            let status = status.expect("routes have HTTP statuses");
            let tag = endpoint.versioned.as_ref().and_then(|it| it.tag(&reply));
            let mut response = with_status(status, Body::from(reply));
            response.headers_mut().insert(header::CONTENT_TYPE, JSON);
            if let Some(tag) = tag {
                response.headers_mut().insert(header::ETAG, tag);
            }
            Ok(response)
        }
        (Reply::Content(_), ReplyForm::Json | ReplyForm::Redirect) => {
            Err(INTERNAL.because("The route answers with bytes and declares no type. Report it."))
        }
    }
}

/// Lets the caller's browser cache a response, and shared caches too if the caller is anonymous.
pub(crate) fn allow_caching(headers: &mut HeaderMap, caller: &Caller, seconds: u32) {
    let scope = if *caller == Caller::Anyone { "public" } else { "private" };
    let value = HeaderValue::from_str(&format!("{scope}, max-age={seconds}"));
    headers.insert(header::CACHE_CONTROL, value.expect("it is ASCII"));
    headers.append(header::VARY, HeaderValue::from_static("Authorization, Cookie"));
}

/// The response to an unsatisfiable range, with the length of the content.
fn outside(problem: &Problem, trace: Trace, length: usize) -> Response {
    let mut response = problem::respond(problem, trace);
    let content_range =
        HeaderValue::from_str(&format!("bytes */{length}")).expect("digits are ASCII");
    response.headers_mut().insert(header::CONTENT_RANGE, content_range);
    response
}

fn with_status(status: StatusCode, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = HeaderMap::with_capacity(USUAL_HEADER_COUNT);
    response
}

fn redirect(to: &Redirect) -> Result<Response, Problem> {
    let status = StatusCode::from_u16(to.status.into()).expect("they are HTTP statuses");
    let location = HeaderValue::from_bytes(to.location.as_bytes());
    let location = location.map_err(|_not_ascii| {
        INTERNAL.because("The address cannot be written into a header. Report it.")
    })?;
    let mut response = with_status(status, Body::empty());
    response.headers_mut().insert(header::LOCATION, location);
    Ok(response)
}

/// Responds with the whole content, the requested range, or 304. Fails for an unsatisfiable range.
pub fn content(
    headers: &HeaderMap,
    Content { bytes }: Content,
    of: &'static str,
) -> Result<Response, Problem> {
    let tag = format!("\"{}\"", hex(&sha256(&bytes)[..TAG_BYTES]));
    let (bytes, text) = (Bytes::from(bytes), |name| headers.get(name)?.to_str().ok());
    let is_known = text(header::IF_NONE_MATCH)
        .is_some_and(|it| it.split(',').map(str::trim).any(|it| it == "*" || it.ends_with(&tag)));
    let range = text(header::RANGE).filter(|_| text(header::IF_RANGE).is_none_or(|it| it == tag));
    let mut response = if is_known {
        with_status(StatusCode::NOT_MODIFIED, Body::empty())
    } else {
        match range.and_then(|it| parse_range_header(it).ok()) {
            Some(ranges) => partial(&bytes, ranges.validate(bytes.len() as u64).ok())?,
            None => with_status(StatusCode::OK, Body::from(bytes)),
        }
    };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(of));
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(header::ETAG, HeaderValue::from_str(&tag).expect("digits are ASCII"));
    Ok(response)
}

/// Responds with a single range. For several ranges the whole content is sent: a server may ignore ranges.
fn partial(
    bytes: &Bytes,
    ranges: Option<Vec<std::ops::RangeInclusive<u64>>>,
) -> Result<Response, Problem> {
    let length = bytes.len();
    let Some(ranges) = ranges else {
        let detail = format!("The content has {length} bytes; ask for a range within them.");
        return Err(RANGE_NOT_SATISFIABLE.because(detail));
    };
    let [range] = &ranges[..] else {
        return Ok(with_status(StatusCode::OK, Body::from(bytes.clone())));
    };
    let place = |it: &u64| usize::try_from(*it).expect("within the content");
    let part = bytes.slice(place(range.start())..=place(range.end()));
    let mut response = with_status(StatusCode::PARTIAL_CONTENT, Body::from(part));
    let content_range = format!("bytes {}-{}/{length}", range.start(), range.end());
    let content_range = HeaderValue::from_str(&content_range).expect("digits are ASCII");
    response.headers_mut().insert(header::CONTENT_RANGE, content_range);
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(headers: &[(header::HeaderName, &str)]) -> Result<Response, Problem> {
        let value = |it: &str| HeaderValue::from_str(it).expect("ASCII");
        let headers = headers.iter().map(|(name, it)| (name.clone(), value(it))).collect();
        content(&headers, Content { bytes: b"0123456789".to_vec() }, "text/plain")
    }

    #[test]
    fn ranges_are_sent_as_asked() {
        let cases = [
            ("bytes=0-3", Some((206, Some("bytes 0-3/10")))),
            ("bytes=8-", Some((206, Some("bytes 8-9/10")))),
            ("bytes=-1", Some((206, Some("bytes 9-9/10")))),
            ("bytes=0-0,5-6", Some((200, None))),
            ("lines=1-2", Some((200, None))),
            ("bytes=10-", None),
        ];
        for (range, expected) in cases {
            let response = ask(&[(header::RANGE, range)]).ok();
            let found = response.as_ref().map(|it| {
                let part = it.headers().get(header::CONTENT_RANGE);
                (it.status().as_u16(), part.map(|it| it.to_str().expect("ASCII")))
            });
            assert_eq!(found, expected, "{range}");
        }
    }

    #[test]
    fn known_contents_are_not_sent_again() {
        let first = ask(&[]).expect("all of it");
        let tag = first.headers()[header::ETAG].to_str().expect("ASCII").to_owned();
        let again = ask(&[(header::IF_NONE_MATCH, &tag)]).expect("known");
        assert_eq!(again.status(), 304);
        let other = ask(&[(header::IF_RANGE, "\"other\""), (header::RANGE, "bytes=0-3")]);
        assert_eq!(other.expect("all of it").status(), 200);
    }
}
