//! Validation: conditional requests of clients, answered from a stored response, and those to the origin (RFC 9111, 4.3).

use http::header::{
    CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, HeaderMap, HeaderName, IF_MATCH,
    IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE, LAST_MODIFIED, RANGE,
};

use super::freshness::date;
use super::headers::{combined, members, remove_of_connection};

/// Headers with which a client requests less than a whole response.
const PARTIAL: [HeaderName; 6] =
    [IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE, RANGE];

/// Headers that describe the stored bytes: "not modified" does not change them.
const OF_BODY: [HeaderName; 5] =
    [CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, ETAG, HeaderName::from_static("content-md5")];

/// Whether a client has what is stored: the answer is 304 then.
pub fn is_not_modified(request: &HeaderMap, stored: &HeaderMap) -> bool {
    let tags = combined(request, &IF_NONE_MATCH);
    if !tags.is_empty() {
        let stored = stored.get(ETAG).map(|it| String::from_utf8_lossy(it.as_bytes()));
        let is_stored = |it| stored.as_deref().is_some_and(|stored| weak(stored) == weak(it));
        return tags == "*" || members(&tags).any(is_stored);
    }
    let Some(since) = date(request, &IF_MODIFIED_SINCE) else { return false };
    let modified = date(stored, &LAST_MODIFIED).or_else(|| date(stored, &DATE));
    modified.is_some_and(|it| it <= since)
}

/// An entity tag without the mark of weak ones.
fn weak(tag: &str) -> &str {
    tag.trim().trim_start_matches("W/")
}

/// Requests a whole response.
pub fn ask_for_all(request: &mut HeaderMap) {
    for name in PARTIAL {
        request.remove(name);
    }
}

/// Makes a request conditional on the validators of a stored response. False if that has none.
pub fn ask_if_modified(request: &mut HeaderMap, stored: &HeaderMap) -> bool {
    let mut has_validator = false;
    for (validator, condition) in [(ETAG, IF_NONE_MATCH), (LAST_MODIFIED, IF_MODIFIED_SINCE)] {
        if let Some(value) = stored.get(validator) {
            request.insert(condition, value.clone());
            has_validator = true;
        }
    }
    has_validator
}

/// The headers of a stored response after the origin has said that it is still valid (RFC 9111, 3.2).
#[must_use]
pub fn updated(stored: &HeaderMap, not_modified: &HeaderMap) -> HeaderMap {
    let mut news = not_modified.clone();
    remove_of_connection(&mut news);
    for name in OF_BODY {
        news.remove(name);
    }
    let mut headers = stored.clone();
    headers.remove(http::header::AGE);
    for name in news.keys() {
        headers.remove(name);
    }
    for (name, value) in &news {
        headers.append(name, value.clone());
    }
    headers
}
