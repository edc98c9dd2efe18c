//! Cache directives of a message: `Cache-Control`, and `CDN-Cache-Control` (RFC 9213).

use http::header::{CACHE_CONTROL, HeaderMap, HeaderName};
use sfv::{BareItem, Dictionary, Key, ListEntry, Parser};

use super::headers::combined;

/// Directives for shared caches in front of an origin. They replace `Cache-Control` and `Expires` there.
const CDN_CACHE_CONTROL: HeaderName = HeaderName::from_static("cdn-cache-control");

/// Largest number of seconds. Larger ones count as this (RFC 9111, 1.2.2).
pub const SECONDS_MAX: u64 = 1 << 31;

/// Directives, in the order in which they were written.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Directives(Vec<Directive>);

#[derive(Clone, Debug, Eq, PartialEq)]
struct Directive {
    name: String,
    value: Option<String>,
}

impl Directives {
    /// Reads `Cache-Control`.
    pub fn of(headers: &HeaderMap) -> Self {
        Self::parse(&combined(headers, &CACHE_CONTROL))
    }

    /// Reads `CDN-Cache-Control`. None if it is absent, empty or malformed: `Cache-Control` counts then.
    pub fn targeted(headers: &HeaderMap) -> Option<Self> {
        let members: Dictionary =
            Parser::new(combined(headers, &CDN_CACHE_CONTROL).as_bytes()).parse().ok()?;
        let directive = |(name, member): (Key, _)| {
            let ListEntry::Item(item) = member else { return None };
            let value = item.bare_item.as_integer().map(|it| it.to_string());
            let is_valid = value.is_some() || matches!(item.bare_item, BareItem::Boolean(true));
            is_valid.then(|| Directive { name: name.as_str().to_owned(), value })
        };
        (!members.is_empty()).then(|| Self(members.into_iter().filter_map(directive).collect()))
    }

    /// Reads a list whose quoted strings may contain commas.
    pub fn parse(text: &str) -> Self {
        let (mut is_quoted, mut is_escaped) = (false, false);
        let parts = text.split(|it: char| {
            if is_escaped {
                is_escaped = false;
                return false;
            }
            is_escaped = is_quoted && it == '\\';
            is_quoted ^= it == '"';
            it == ',' && !is_quoted
        });
        let directive = |it: &str| {
            let (name, value) = it.split_once('=').map_or((it, None), |(a, b)| (a, Some(b)));
            let value = value.map(|it| it.trim_matches('"').to_owned());
            Directive { name: name.to_ascii_lowercase(), value }
        };
        Self(parts.map(str::trim).filter(|it| !it.is_empty()).map(directive).collect())
    }

    /// Whether there is a directive, with or without a value.
    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|it| it.name == name)
    }

    /// The seconds of a directive, the first one of that name. What is no number counts as 0: stale.
    pub fn seconds(&self, name: &str) -> Option<u64> {
        let found = self.0.iter().find(|it| it.name == name)?;
        Some(found.value.as_deref().and_then(seconds).unwrap_or(0))
    }
}

/// Parses a number of seconds; `None` if the text is not one.
pub fn seconds(text: &str) -> Option<u64> {
    let is_number = !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    is_number.then(|| text.parse().map_or(SECONDS_MAX, |it: u64| it.min(SECONDS_MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_found_among_directives() {
        let cases = [
            ("max-age=60", Some(60)),
            ("MaX-aGe=60", Some(60)),
            ("foo, max-age=60", Some(60)),
            ("max-age=\"60\"", Some(60)),
            ("max-age=0060", Some(60)),
            ("max-age=1, max-age=60", Some(1)),
            ("max-age=99999999999999999999999", Some(SECONDS_MAX)),
            ("max-age='60'", Some(0)),
            ("max-age=-60", Some(0)),
            ("max-age", Some(0)),
            ("max-age =60", None),
            ("a=\"max-age=60\"", None),
            ("a=\"\\\", max-age=60\"", None),
            ("s-maxage=60", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(Directives::parse(text).seconds("max-age"), expected, "{text}");
        }
    }

    #[test]
    fn malformed_targeted_directives_are_ignored() {
        let cases = [
            ("max-age=60", Some(Some(60))),
            ("max-age=\"60\", private", Some(None)),
            ("max-age=1, a=(b c), max-age=2;d", Some(Some(2))),
            ("Max-Age=60", None),
            ("max-age=60, &&&", None),
            ("", None),
        ];
        for (text, expected) in cases {
            let headers = [(CDN_CACHE_CONTROL, text.parse().unwrap())].into_iter().collect();
            let found = Directives::targeted(&headers).map(|it| it.seconds("max-age"));
            assert_eq!(found, expected, "{text}");
        }
    }
}
