//! Target URLs of links.

use base::url::{self, URL_CHARS_MAX, UrlError};
use entity::data;

use crate::links::types::TargetError;

/// Longest address of a link, in characters.
pub const TARGET_CHARS_MAX: usize = URL_CHARS_MAX;

/// An absolute `http` or `https` address, in ASCII as it is sent.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub struct Target(pub String);

impl Target {
    /// Reads an address as people paste it. What is not ASCII behind the host is escaped.
    pub fn read(text: &str) -> Result<Self, TargetError> {
        url::normalize(text).map(Self).map_err(|error| match error {
            UrlError::Scheme => TargetError::Scheme,
            UrlError::Host => TargetError::Host,
            UrlError::Size { chars } => TargetError::Size { chars },
        })
    }
}
