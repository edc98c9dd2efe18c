//! Byte ranges of a stored response (RFC 9110, 14).

use std::ops::Range;

use http::header::{ETAG, HeaderMap, IF_RANGE, LAST_MODIFIED, RANGE};
use http_range_header::parse_range_header;

/// The part of a stored response that a client gets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RangeSelection {
    /// The whole body: the request has no range, several, or one in another unit.
    Whole,
    Bytes(Range<u64>),
    /// Nothing: the range is beyond the end.
    Unsatisfiable,
}

/// Reads `Range` and `If-Range` of a request for a stored response of `length` bytes.
pub fn part(request: &HeaderMap, stored: &HeaderMap, length: u64) -> RangeSelection {
    let Some(range) = request.get(RANGE).and_then(|it| it.to_str().ok()) else {
        return RangeSelection::Whole;
    };
    let is_current = |condition| {
        // A weak tag does not say that bytes are the same.
        let tag = stored.get(ETAG).filter(|it| !it.as_bytes().starts_with(b"W/"));
        tag == Some(condition) || stored.get(LAST_MODIFIED) == Some(condition)
    };
    if !request.get(IF_RANGE).is_none_or(is_current) {
        return RangeSelection::Whole;
    }
    let Some(ranges) = parse_range_header(range).ok().filter(|it| it.len() == 1) else {
        return RangeSelection::Whole;
    };
    match ranges.validate(length).as_deref() {
        Ok([range]) => RangeSelection::Bytes(*range.start()..range.end() + 1),
        _ => RangeSelection::Unsatisfiable,
    }
}
