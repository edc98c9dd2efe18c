//! Bodies of requests and responses.

use std::error::Error;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Empty, Full};

/// A body that streams.
pub type CacheBody = UnsyncBoxBody<Bytes, BodyError>;

/// Why a body ends early.
pub type BodyError = Box<dyn Error + Send + Sync>;

pub fn body(bytes: impl Into<Bytes>) -> CacheBody {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

pub fn empty() -> CacheBody {
    Empty::new().map_err(|never| match never {}).boxed_unsync()
}
