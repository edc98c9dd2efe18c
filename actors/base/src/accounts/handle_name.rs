//! Names of accounts: the syntax and normal form of handles, and the external ids that applications give.

use std::fmt;
use std::str::FromStr;

use entity::{Key, data};

use crate::text::text;

/// Shortest handle, in characters.
pub const HANDLE_CHARS_MIN: usize = 3;

/// Longest handle, in characters: it fits into every line that shows one.
pub const HANDLE_CHARS_MAX: usize = 30;

/// Names an account for people: at least 3 and at most 30 characters of a-z, 0-9 and `_`. Capital letters are accepted
/// and become small ones.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^[A-Za-z0-9_]{3,30}$", "examples" = ["ann"]))]
pub struct HandleName(String);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoHandle;

impl fmt::Display for NoHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "expected a handle: {HANDLE_CHARS_MIN} to {HANDLE_CHARS_MAX} characters of a-z, 0-9 and _"
        )
    }
}

impl std::error::Error for NoHandle {}

impl FromStr for HandleName {
    type Err = NoHandle;

    fn from_str(text: &str) -> Result<Self, NoHandle> {
        let name = Self(text.to_ascii_lowercase());
        name.is_valid().then_some(name).ok_or(NoHandle)
    }
}

impl fmt::Display for HandleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(HandleName);

impl Key for HandleName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from).map(Self).filter(Self::is_valid)
    }
}

impl HandleName {
    fn is_valid(&self) -> bool {
        let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_');
        (HANDLE_CHARS_MIN..=HANDLE_CHARS_MAX).contains(&self.0.len())
            && self.0.bytes().all(is_allowed)
    }
}

/// Longest external id, in bytes. It has to fit the key of an entity.
const EXTERNAL_ID_BYTES_MAX: usize = 200;

/// An application's own id of a user: at least 1 and at most 200 visible ASCII characters. Case matters.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[!-~]{1,200}$", "examples" = ["customer-42"]))]
pub struct ExternalId(String);

impl FromStr for ExternalId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_valid = (1..=EXTERNAL_ID_BYTES_MAX).contains(&text.len())
            && text.bytes().all(|it| it.is_ascii_graphic());
        is_valid.then(|| Self(text.to_owned())).ok_or_else(|| {
            format!(
                "expected an external id: 1 to {EXTERNAL_ID_BYTES_MAX} visible ASCII characters"
            )
        })
    }
}

impl fmt::Display for ExternalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(ExternalId);

impl Key for ExternalId {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from)?.parse().ok()
    }
}
