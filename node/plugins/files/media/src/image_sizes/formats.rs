//! Formats that a node writes and reads with the help of `media-worker`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use images::{DecodedImage, Pixels};

/// The formats that a node offers to clients that accept them.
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

/// Decodes a still picture that [`second_try`](images::second_try) names, within a time. The decoder is in `media-worker`.
#[derive(Clone)]
pub struct PictureDecoder(pub Arc<Decode>);

/// The function of a [`PictureDecoder`]. The inner error tells people why the file cannot be read; after the outer one
/// another attempt may succeed.
pub type Decode = dyn Fn(Bytes, Duration) -> BoxFuture<'static, io::Result<Result<DecodedImage, String>>>
    + Send
    + Sync;
