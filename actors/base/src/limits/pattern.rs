//! Route patterns: `POST /v2/sessions`, `/v2/me/*`.

use std::fmt;
use std::str::FromStr;

use entity::data;

use crate::text::text;

/// Longest pattern, in bytes.
pub const PATTERN_BYTES_MAX: usize = 128;

/// Methods that a pattern may begin with.
const METHODS: [&str; 5] = ["DELETE", "GET", "PATCH", "POST", "PUT"];

/// Routes: perhaps a method, then a path as `/openapi.json` has it. A `*` at its end stands for any rest.
#[data]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^((DELETE|GET|PATCH|POST|PUT) )?/[!-~]*$", "maxLength" = 128, "examples" = ["POST /v2/sessions"]))]
pub struct RoutePattern(String);

/// The text is no pattern.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoPattern;

impl fmt::Display for NoPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected a route such as POST /v2/sessions, or /v2/me/*")
    }
}

impl std::error::Error for NoPattern {}

impl FromStr for RoutePattern {
    type Err = NoPattern;

    fn from_str(text: &str) -> Result<Self, NoPattern> {
        let path = text
            .split_once(' ')
            .map_or(text, |(method, path)| if METHODS.contains(&method) { path } else { "" });
        let is_path = path.starts_with('/') && path.bytes().all(|it| it.is_ascii_graphic());
        let is_end = path.find('*').is_none_or(|it| it + 1 == path.len());
        let is_pattern = is_path && is_end && text.len() <= PATTERN_BYTES_MAX;
        is_pattern.then(|| Self(text.to_owned())).ok_or(NoPattern)
    }
}

impl fmt::Display for RoutePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(RoutePattern);

impl RoutePattern {
    /// Whether it stands for a route.
    pub fn fits(&self, method: &str, path: &str) -> bool {
        let pattern = match self.0.split_once(' ') {
            Some((only, _)) if only != method => return false,
            Some((_, pattern)) => pattern,
            None => &self.0,
        };
        match pattern.strip_suffix('*') {
            Some(beginning) => path.starts_with(beginning),
            None => path == pattern,
        }
    }
}
