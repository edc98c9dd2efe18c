//! Pagination cursor of a feed.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::data;

use crate::feeds::api::HomeFeedError;
use crate::posts::api::PostId;

/// The text before the post's id.
const PREFIX: &str = "18446744073709551615-";

/// A reader's position: the last post of a page. The text is opaque to clients, and has 47 bytes.
#[data]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
pub struct Cursor(pub PostId);

impl Cursor {
    /// The position that a request names, the newest when it names none.
    pub(crate) fn read(text: Option<&str>) -> Result<Self, HomeFeedError> {
        text.map_or(Ok(Self(PostId::MAX)), str::parse).or(Err(HomeFeedError::CursorInvalid))
    }
}

/// The text is no cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCursor;

impl fmt::Display for NoCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a cursor: the `next` of the page before")
    }
}

impl std::error::Error for NoCursor {}

impl FromStr for Cursor {
    type Err = NoCursor;

    fn from_str(text: &str) -> Result<Self, NoCursor> {
        let cursor = Self(text.strip_prefix(PREFIX).ok_or(NoCursor)?.parse().or(Err(NoCursor))?);
        // An id may have several texts; a cursor has one.
        (cursor.to_string() == text).then_some(cursor).ok_or(NoCursor)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}", self.0)
    }
}

text!(Cursor);
