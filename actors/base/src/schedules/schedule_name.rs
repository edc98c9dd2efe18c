//! Names of schedules.

use std::fmt;
use std::str::FromStr;

use entity::{Key, data};

use crate::text::text;

/// Longest name of a schedule, in characters. With a time it fits into a deduplication key.
pub const NAME_CHARS_MAX: usize = 64;

/// Names a schedule among those of its owner: at least 1 and at most 64 characters of A-Z, a-z, 0-9, `-` and `_`.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[A-Za-z0-9_-]{1,64}$", "examples" = ["report"]))]
pub struct ScheduleName(String);

impl FromStr for ScheduleName {
    type Err = NoScheduleName;

    fn from_str(text: &str) -> Result<Self, NoScheduleName> {
        let is_allowed = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_');
        let is_name = (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed);
        is_name.then(|| Self(text.to_owned())).ok_or(NoScheduleName)
    }
}

impl fmt::Display for ScheduleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(ScheduleName);

impl Key for ScheduleName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        // Names are checked where people write them.
        String::decode(from).map(Self)
    }
}

impl ScheduleName {
    pub(super) const MIN: Self = Self(String::new());

    /// The scan start after this name. It is not a valid name itself.
    pub(super) fn behind(&self) -> Self {
        Self(format!("{self}\0"))
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoScheduleName;

impl fmt::Display for NoScheduleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the name of a schedule: 1 to 64 characters of A-Z, a-z, 0-9, - and _")
    }
}

impl std::error::Error for NoScheduleName {}
