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
