//! Names of hashtags: syntax and normal form.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::{Key, data};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// Longest tag, in characters. Its bytes are the key of an entity.
pub const TAG_CHARS_MAX: usize = 60;

/// Names a hashtag, without the `#`: 1 to 60 letters, digits and `_` of any script, one of them a letter. Capital
/// letters become small ones, and characters that differ only in their form (`ｃ`, `c`) one.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("minLength" = 1, "maxLength" = TAG_CHARS_MAX, "examples" = ["roost"]))]
pub struct TagName(String);

/// The text is no tag.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoTag;

impl fmt::Display for NoTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a tag: 1 to {TAG_CHARS_MAX} letters, digits and _, without #")
    }
}

impl std::error::Error for NoTag {}

impl FromStr for TagName {
    type Err = NoTag;

    fn from_str(text: &str) -> Result<Self, NoTag> {
        // Longer ones are not worth the work.
        let text: String = text.nfkc().take(TAG_CHARS_MAX + 1).collect();
        let name: String = text.to_lowercase().nfkc().collect();
        let is_valid = name.chars().count() <= TAG_CHARS_MAX
            && name.chars().all(is_of_tag)
            && name.chars().any(char::is_alphabetic);
        is_valid.then_some(Self(name)).ok_or(NoTag)
    }
}

impl fmt::Display for TagName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(TagName);

impl Key for TagName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let text = String::decode(from)?;
        text.parse().ok().filter(|it: &Self| it.0 == text)
    }
}

/// Whether a character may be in a tag: letters with their marks, digits, `_`, and what joins letters or keeps them
/// apart in Persian and in scripts of India.
pub(super) fn is_of_tag(it: char) -> bool {
    it.is_alphanumeric() || is_combining_mark(it) || matches!(it, '_' | '\u{200C}' | '\u{200D}')
}
