//! Variants of a response: which requests a stored response answers (RFC 9111, 4.1).

use http::header::{ACCEPT, ACCEPT_ENCODING, ACCEPT_LANGUAGE, HeaderMap, HeaderName, VARY};

use super::headers::{combined, members};

/// Lists in which neither case, space nor order means anything.
const NORMALISED: [HeaderName; 3] = [ACCEPT, ACCEPT_ENCODING, ACCEPT_LANGUAGE];

/// The request headers that a response depends on, with their values.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct VarySelection(Vec<(String, String)>);

impl VarySelection {
    /// Reads `Vary`. None if the response answers no other request: `*`.
    pub fn of(request: &HeaderMap, response: &HeaderMap) -> Option<Self> {
        let vary = combined(response, &VARY).to_ascii_lowercase();
        let mut names: Vec<&str> = members(&vary).collect();
        names.sort_unstable();
        names.dedup();
        if names.contains(&"*") {
            return None;
        }
        let selected = |it: &str| (it.to_owned(), value(request, it));
        Some(Self(names.into_iter().map(selected).collect()))
    }

    /// Whether the response answers a request.
    pub fn matches(&self, request: &HeaderMap) -> bool {
        self.0.iter().all(|(name, expected)| value(request, name) == *expected)
    }

    /// The values of the same headers in another request.
    #[must_use]
    pub fn in_request(&self, request: &HeaderMap) -> Self {
        let selected = |(name, _): &(String, String)| (name.clone(), value(request, name));
        Self(self.0.iter().map(selected).collect())
    }
}

fn value(request: &HeaderMap, name: &str) -> String {
    let Ok(name) = HeaderName::try_from(name) else { return String::new() };
    let value = combined(request, &name);
    if !NORMALISED.contains(&name) {
        return value;
    }
    let value = value.to_ascii_lowercase();
    let mut parts: Vec<&str> = members(&value).collect();
    parts.sort_unstable();
    parts.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(lines: &[(&'static str, &str)]) -> HeaderMap {
        let line = |(name, value): &(&'static str, &str)| {
            (HeaderName::from_static(name), value.parse().unwrap())
        };
        let mut headers = HeaderMap::new();
        for (name, value) in lines.iter().map(line) {
            headers.append(name, value);
        }
        headers
    }

    #[test]
    fn requests_match_by_the_headers_that_the_response_names() {
        type Lines<'a> = &'a [(&'static str, &'a str)];
        let cases: [(&str, Lines<'_>, Lines<'_>, bool); 10] = [
            ("", &[("a", "1")], &[("a", "2")], true),
            ("A", &[("a", "1")], &[("a", "1"), ("b", "2")], true),
            ("A", &[("a", "1")], &[("a", "2")], false),
            ("A", &[("a", "1")], &[], false),
            ("A", &[], &[("a", "1")], false),
            ("A, b", &[("a", "1"), ("b", "1")], &[("a", "1"), ("b", "2")], false),
            ("a", &[("a", "1, 2")], &[("a", "1"), ("a", "2")], true),
            (
                "accept-encoding",
                &[("accept-encoding", "gzip, br")],
                &[("accept-encoding", "BR,gzip")],
                true,
            ),
            (
                "accept-encoding",
                &[("accept-encoding", "gzip")],
                &[("accept-encoding", "br")],
                false,
            ),
            ("a, *", &[], &[], false),
        ];
        for (vary, stored, asked, expected) in cases {
            let selection = VarySelection::of(&headers(stored), &headers(&[("vary", vary)]));
            let found = selection.is_some_and(|it| it.matches(&headers(asked)));
            assert_eq!(found, expected, "{vary}: {stored:?}, {asked:?}");
        }
    }
}
