//! Responses out of stored ones: whole, a range, or "not modified".

use std::time::SystemTime;

use http::header::{ACCEPT_RANGES, AGE, CONTENT_LENGTH, CONTENT_RANGE, HeaderValue};
use http::request::Parts;
use http::{HeaderMap, Method, Response, StatusCode};

use super::body::{Body, empty};
use super::entry::CacheEntry;
use crate::http_cache::rules::ranges::{RangeSelection, part};
use crate::http_cache::rules::status::CacheHandling;
use crate::http_cache::rules::validation::is_not_modified;

/// How far ahead of what has arrived a range may begin. For one farther ahead the origin is asked for the range.
pub(crate) const AHEAD_BYTES_MAX: u64 = 4 << 20;

/// The response to a request. None if it asks for a range that begins so far ahead of what has arrived.
pub(crate) fn answer(
    entry: &CacheEntry,
    request: &Parts,
    handling: CacheHandling,
    now: SystemTime,
    ahead_bytes_max: u64,
) -> Option<Response<Body>> {
    let mut headers = entry.headers.clone();
    if !matches!(handling, CacheHandling::Forwarded { is_collapsed: false, .. }) {
        headers.insert(AGE, entry.freshness.age_seconds(now).into());
    }
    handling.add_to(&mut headers);
    if entry.status == StatusCode::OK && is_not_modified(&request.headers, &entry.headers) {
        headers.remove(CONTENT_LENGTH);
        return Some(respond(StatusCode::NOT_MODIFIED, headers, empty()));
    }
    let length = entry.body.length();
    if request.method == Method::HEAD {
        return Some(respond(entry.status, headers, empty()));
    }
    let Some(length) = length else {
        return Some(respond(entry.status, headers, entry.body.read(None)));
    };
    let part = match entry.status {
        StatusCode::OK => part(&request.headers, &entry.headers, length),
        _ => RangeSelection::Whole,
    };
    match part {
        RangeSelection::Whole => {
            if entry.status != StatusCode::NO_CONTENT {
                headers.insert(CONTENT_LENGTH, length.into());
            }
            Some(respond(entry.status, headers, entry.body.read(None)))
        }
        RangeSelection::Unsatisfiable => {
            headers.insert(CONTENT_RANGE, text(&format!("bytes */{length}")));
            headers.remove(CONTENT_LENGTH);
            Some(respond(StatusCode::RANGE_NOT_SATISFIABLE, headers, empty()))
        }
        RangeSelection::Bytes(range) => {
            if range.start.saturating_sub(entry.body.arrived_bytes()) > ahead_bytes_max {
                return None;
            }
            let (first, last) = (range.start, range.end - 1);
            headers.insert(CONTENT_RANGE, text(&format!("bytes {first}-{last}/{length}")));
            headers.insert(CONTENT_LENGTH, (range.end - first).into());
            headers.entry(ACCEPT_RANGES).or_insert(HeaderValue::from_static("bytes"));
            let body = entry.body.read(Some(range));
            Some(respond(StatusCode::PARTIAL_CONTENT, headers, body))
        }
    }
}

fn respond(status: StatusCode, headers: HeaderMap, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response
}

fn text(text: &str) -> HeaderValue {
    HeaderValue::from_bytes(text.as_bytes()).expect("it has no control characters")
}
