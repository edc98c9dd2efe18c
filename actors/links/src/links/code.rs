//! Short codes and targets of links.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use base::url::URL_CHARS_MAX;
use entity::{Key, data};

/// Longest custom code, in characters.
pub const CODE_CHARS_MAX: usize = 64;

/// Characters of a code that is drawn: 62^7 are 3.5 million millions, so that one in a million is taken when there
/// are three million links.
pub const DRAWN_CHARS: usize = 7;

const ALPHABET: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// Names a link: at least 1 and at most 64 characters of A-Z, a-z, 0-9, `-` and `_`. Capital letters are others than small ones.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[A-Za-z0-9_-]{1,64}$", "examples" = ["spring-sale"]))]
pub struct LinkCode(String);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCode;

impl fmt::Display for NoCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a code: 1 to {CODE_CHARS_MAX} characters of A-Z, a-z, 0-9, - and _")
    }
}

impl std::error::Error for NoCode {}

impl LinkCode {
    /// The code of a random number, in base 62.
    pub fn drawn(mut bits: u64) -> Self {
        let mut digit = || {
            let digit = ALPHABET[usize::try_from(bits % 62).expect("below 62")];
            bits /= 62;
            char::from(digit)
        };
        Self((0..DRAWN_CHARS).map(|_| digit()).collect())
    }
}

impl FromStr for LinkCode {
    type Err = NoCode;

    fn from_str(text: &str) -> Result<Self, NoCode> {
        let is_code = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_');
        let is_valid = (1..=CODE_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_code);
        is_valid.then(|| Self(text.to_owned())).ok_or(NoCode)
    }
}

impl fmt::Display for LinkCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Key for LinkCode {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from)?.parse().ok()
    }
}

text! { LinkCode }

/// Longest address of a link, in characters.
pub const TARGET_CHARS_MAX: usize = URL_CHARS_MAX;

/// An absolute `http` or `https` address, in ASCII as it is sent: at most 2,048 characters.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct LinkTarget(pub String);
