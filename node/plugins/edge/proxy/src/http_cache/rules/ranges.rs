//! Byte ranges of a stored response (RFC 9110, 14).

use std::ops::Range;

use http::header::{ETAG, HeaderMap, IF_RANGE, LAST_MODIFIED, RANGE};
use http_range_header::parse_range_header;

/// The part of a stored response that a client gets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RangeSelection {
    /// All of it: no range is asked for, several, or one in another unit.
    Whole,
    /// These bytes.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_parts_of_what_is_stored() {
        let cases = [
            ("bytes=0-1", RangeSelection::Bytes(0..2)),
            ("Bytes=0-1", RangeSelection::Bytes(0..2)),
            ("bytes=1-", RangeSelection::Bytes(1..10)),
            ("bytes=-3", RangeSelection::Bytes(7..10)),
            ("bytes=-30", RangeSelection::Bytes(0..10)),
            ("bytes=8-30", RangeSelection::Bytes(8..10)),
            ("bytes=0-18446744073709551615", RangeSelection::Bytes(0..10)),
            ("bytes=10-", RangeSelection::Unsatisfiable),
            ("bytes=-0", RangeSelection::Unsatisfiable),
            ("bytes=3-1", RangeSelection::Whole),
            ("bytes=0-1,3-4", RangeSelection::Whole),
            ("bytes=+0-1", RangeSelection::Whole),
            ("bytes=a-1", RangeSelection::Whole),
            ("bytes=-", RangeSelection::Whole),
            ("lines=0-1", RangeSelection::Whole),
        ];
        for (text, expected) in cases {
            let request = [(RANGE, text.parse().unwrap())].into_iter().collect();
            assert_eq!(part(&request, &HeaderMap::new(), 10), expected, "{text}");
        }
    }

    #[test]
    fn ranges_of_another_version_are_not_mixed() {
        let cases =
            [("\"a\"", "\"a\"", true), ("\"a\"", "\"b\"", false), ("W/\"a\"", "W/\"a\"", false)];
        for (stored, condition, expected) in cases {
            let stored = [(ETAG, stored.parse().unwrap())].into_iter().collect();
            let request = [(RANGE, "bytes=0-1"), (IF_RANGE, condition)];
            let request = request.map(|(name, it)| (name, it.parse().unwrap()));
            let found = part(&request.into_iter().collect(), &stored, 10);
            assert_eq!(found == RangeSelection::Bytes(0..2), expected, "{condition}");
        }
    }
}
