//! Pagination cursor of a feed.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::{Offset, data};

use crate::feeds::api::HomeFeedError;
use crate::posts::api::PostId;

/// A reader's position: the last post of a page. Cursors of the first pages, which were in the order of arrival, name
/// the last item of the stream as well; they are taken as long as clients have them.
///
/// The text is opaque to clients: offset and post id with a dash between them, at most 47 bytes.
#[data]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
pub struct Cursor {
    /// Items of the stream before this one have not been read. [`Offset::MAX`] in a cursor of today.
    pub pushed: Offset,
    /// Posts older than this one have not been read.
    pub pulled: PostId,
}

impl Cursor {
    /// Behind the newest of everything.
    pub const START: Self = Self { pushed: Offset::MAX, pulled: PostId::MAX };
    /// Before the oldest of everything: there is nothing more to read.
    pub const END: Self = Self { pushed: Offset(0), pulled: PostId::MIN };

    /// The position that a request names, the newest when it names none. Nothing if there is nothing more to read.
    pub(crate) fn read(text: Option<&str>) -> Result<Option<Self>, HomeFeedError> {
        let cursor = text.map_or(Ok(Self::START), str::parse);
        let cursor = cursor.or(Err(HomeFeedError::CursorInvalid))?;
        Ok(Some(cursor).filter(|it| *it != Self::END))
    }

    /// Behind a post.
    pub const fn behind(post: PostId) -> Self {
        Self { pushed: Offset::MAX, pulled: post }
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
        let (pushed, pulled) = text.split_once('-').ok_or(NoCursor)?;
        let pushed = Offset(pushed.parse().or(Err(NoCursor))?);
        let cursor = Self { pushed, pulled: pulled.parse().or(Err(NoCursor))? };
        // A number has several texts, such as 7, 07 and +7; a cursor has one.
        (cursor.to_string() == text).then_some(cursor).ok_or(NoCursor)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.pushed, self.pulled)
    }
}

text!(Cursor);
