//! Names of categories, languages and topics.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::digest::sha256;
use entity::{Id, Key, data};

use crate::notifications::api::TopicId;

/// The text is no name of this type.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoName {
    /// The pattern that it does not match.
    pub pattern: &'static str,
}

impl fmt::Display for NoName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a name that matches {}", self.pattern)
    }
}

impl std::error::Error for NoName {}

/// Declares texts of small letters and some other characters.
macro_rules! names {
    ($(
        $(#[$meta:meta])*
        $name:ident $chars:pat => $length:pat => $pattern:literal $example:literal
    )+) => { $(
        $(#[$meta])*
        #[data]
        #[derive(Ord, PartialOrd)]
        #[serde(try_from = "String", into = "String")]
        #[schemars(inline, extend("pattern" = $pattern, "examples" = [$example]))]
        pub struct $name(String);

        impl FromStr for $name {
            type Err = NoName;

            fn from_str(text: &str) -> Result<Self, NoName> {
                let is_name = matches!(text.len(), $length) && text.bytes().all(|it| matches!(it, $chars));
                is_name.then(|| Self(text.to_owned())).ok_or(NoName { pattern: $pattern })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl Key for $name {
            fn encode(&self, to: &mut Vec<u8>) {
                self.0.encode(to);
            }

            fn decode(from: &mut &[u8]) -> Option<Self> {
                String::decode(from)?.parse().ok()
            }
        }

        text!($name);
    )+ };
}

names! {
    /// What a notification is about, such as `follow`. Any service may use new ones.
    Category b'a'..=b'z' | b'0'..=b'9' | b'_' => 1..=32 => "^[a-z0-9_]{1,32}$" "follow"

    /// A language by its code in ISO 639, such as `en` or `ko`.
    Language b'a'..=b'z' => 2..=3 => "^[a-z]{2,3}$" "en"

    /// Names a topic, such as `all`.
    TopicName b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' => 1..=64 => "^[a-z0-9_-]{1,64}$" "all"
}

impl Category {
    /// A category of a service.
    ///
    /// # Panics
    ///
    /// When `name` is none: an error of the programmer, found by the first test of the service.
    pub fn new(name: &'static str) -> Self {
        name.parse().expect("1 to 32 characters of a-z, 0-9 and _")
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Language {
    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for Language {
    fn default() -> Self {
        Self("en".to_owned())
    }
}

impl TopicName {
    /// The entity that has the topic.
    pub fn topic(&self) -> TopicId {
        TopicId(digest(&["topic", &self.0]))
    }
}

/// An id for what has these names: the same every time.
pub fn digest(names: &[&str]) -> Id {
    let mut bytes = Vec::new();
    for name in names {
        (*name).to_owned().encode(&mut bytes);
    }
    Id(u128::from_be_bytes(*sha256(&bytes).first_chunk().expect("a digest has 32 bytes")))
}
