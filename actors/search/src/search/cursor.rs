//! Cursor of a search: the last hit of a page, and all that its rank has depended on.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use data_encoding::BASE64URL_NOPAD;
use entity::{Data, Release, Time, data};

use crate::search::index::{Place, Statistics};
use crate::search::parse::Matching;

/// Where a page begins. Any node takes it.
#[data]
#[serde(try_from = "String", into = "String")]
#[schemars(inline)]
pub struct SearchCursor {
    /// Tells the search from others.
    pub(super) fingerprint: u64,
    pub(super) matching: Matching,
    pub(super) after: Place,
    pub(super) now: Option<Time>,
    pub(super) statistics: Option<Statistics>,
}

impl FromStr for SearchCursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok();
        bytes.and_then(|it| Self::decode(&it).ok()).ok_or("expected the `next` of the page before")
    }
}

impl fmt::Display for SearchCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&BASE64URL_NOPAD.encode(&self.encoded(Release::NEWEST)))
    }
}

text!(SearchCursor);
