//! Formats that a node makes beyond JPEG and WebP.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use images::Pixels;

/// What a node offers to clients that accept it.
#[derive(Clone)]
pub struct Formats {
    /// None: it serves no AVIF.
    pub avif: Option<AvifEncoder>,
}

/// Encodes a picture as AVIF, within a time. The encoder is in `media-worker`.
#[derive(Clone)]
pub struct AvifEncoder(pub Arc<Encode>);

/// The function of an [`AvifEncoder`].
pub type Encode = dyn Fn(Pixels, Duration) -> BoxFuture<'static, io::Result<Vec<u8>>> + Send + Sync;
