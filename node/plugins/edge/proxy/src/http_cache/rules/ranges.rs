//! Byte ranges of a stored response (RFC 9110, 14).

use std::ops::Range;

use http::header::{ETAG, HeaderMap, IF_RANGE, LAST_MODIFIED, RANGE};
use http_range_header::parse_range_header;

/// What a client gets of a stored response.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Part {
    /// All of it: no range is asked for, several, or one in another unit.
    Whole,
    /// These bytes.
    Bytes(Range<u64>),
    /// Nothing: the range is beyond the end.
    Unsatisfiable,
}

/// Reads `Range` and `If-Range` of a request for a stored response of `length` bytes.
pub fn part(request: &HeaderMap, stored: &HeaderMap, length: u64) -> Part {
    let Some(range) = request.get(RANGE).and_then(|it| it.to_str().ok()) else {
        return Part::Whole;
    };
    let is_current = |condition| {
        // A weak tag does not say that bytes are the same.
        let tag = stored.get(ETAG).filter(|it| !it.as_bytes().starts_with(b"W/"));
        tag == Some(condition) || stored.get(LAST_MODIFIED) == Some(condition)
    };
    if !request.get(IF_RANGE).is_none_or(is_current) {
        return Part::Whole;
    }
    let Some(ranges) = parse_range_header(range).ok().filter(|it| it.len() == 1) else {
        return Part::Whole;
    };
    match ranges.validate(length).as_deref() {
        Ok([range]) => Part::Bytes(*range.start()..range.end() + 1),
        _ => Part::Unsatisfiable,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_parts_of_what_is_stored() {
        let cases = [
            ("bytes=0-1", Part::Bytes(0..2)),
            ("Bytes=0-1", Part::Bytes(0..2)),
            ("bytes=1-", Part::Bytes(1..10)),
            ("bytes=-3", Part::Bytes(7..10)),
            ("bytes=-30", Part::Bytes(0..10)),
            ("bytes=8-30", Part::Bytes(8..10)),
            ("bytes=0-18446744073709551615", Part::Bytes(0..10)),
            ("bytes=10-", Part::Unsatisfiable),
            ("bytes=-0", Part::Unsatisfiable),
            ("bytes=3-1", Part::Whole),
            ("bytes=0-1,3-4", Part::Whole),
            ("bytes=+0-1", Part::Whole),
            ("bytes=a-1", Part::Whole),
            ("bytes=-", Part::Whole),
            ("lines=0-1", Part::Whole),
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
            assert_eq!(found == Part::Bytes(0..2), expected, "{condition}");
        }
    }
}
