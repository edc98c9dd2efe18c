//! `Cache-Status`: says how the cache has handled a request (RFC 9211).

use std::fmt;

use http::header::{HeaderMap, HeaderName, HeaderValue};

/// The header. Each cache on the way appends a line.
pub const CACHE_STATUS: HeaderName = HeaderName::from_static("cache-status");

/// Why a request was forwarded.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ForwardReason {
    /// Responses to this address are not stored.
    Bypass,
    /// The method is neither GET nor HEAD.
    Method,
    /// Nothing is stored for the address.
    UriMiss,
    /// The stored response is for other request headers.
    VaryMiss,
    /// The stored response is stale.
    Stale,
}

/// How a request was handled.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CacheHandling {
    /// Answered from the cache, with the remaining freshness in seconds: negative if it was stale.
    Hit { remaining: i64 },
    /// Answered from the second tier.
    SharedHit {
        /// Remaining freshness, in seconds.
        remaining: i64,
    },
    /// Forwarded to the origin.
    Forwarded {
        why: ForwardReason,
        /// Whether the response was stored.
        is_stored: bool,
        /// Whether another request had already been forwarded for it.
        is_collapsed: bool,
    },
}

impl CacheHandling {
    /// Adds the header.
    pub fn add_to(self, headers: &mut HeaderMap) {
        let value = HeaderValue::from_str(&self.to_string()).expect("it is ASCII");
        headers.append(CACHE_STATUS, value);
    }
}

impl fmt::Display for CacheHandling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hit { remaining } => write!(f, "roost; hit; ttl={remaining}"),
            Self::SharedHit { remaining } => {
                write!(f, "roost; hit; ttl={remaining}; detail=shared")
            }
            Self::Forwarded { why, is_stored, is_collapsed } => {
                let stored = if *is_stored { "; stored" } else { "" };
                let collapsed = if *is_collapsed { "; collapsed" } else { "" };
                write!(f, "roost; fwd={why}{stored}{collapsed}")
            }
        }
    }
}

impl fmt::Display for ForwardReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bypass => "bypass",
            Self::Method => "method",
            Self::UriMiss => "uri-miss",
            Self::VaryMiss => "vary-miss",
            Self::Stale => "stale",
        })
    }
}
