//! Sizes of uploaded pictures, for the worker that stores them and for downloads that request others.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use files::media::api::{
    AVATAR_SIDE, AnySize, CustomSize, FileObject, Picture as PictureView, PictureShape, PictureSize,
};
use futures::future::BoxFuture;
use images::{DecodedImage, DecodedPicture, ResizeSpec};
pub use images::{ImageError, PictureOutputFormat, Pixels, decoding_bytes};
use tokio::time::Instant;

/// A picture in all its sizes.
#[derive(Debug)]
pub struct RenderedSizes {
    pub picture: PictureView,
    pub objects: Vec<(FileObject, Bytes)>,
}

/// Makes all sizes of a picture. Takes a second of CPU for a photo, so call it on a thread that may block.
/// The deadline is checked between sizes and frames.
pub fn make(file: &[u8], deadline: Instant) -> Result<RenderedSizes, ImageError> {
    all_sizes(&DecodedPicture::read(file)?, deadline)
}

/// As [`make`], of what another process has decoded of the file.
pub fn make_decoded(
    file: &[u8],
    decoded: DecodedImage,
    deadline: Instant,
) -> Result<RenderedSizes, ImageError> {
    all_sizes(&DecodedPicture::of_decoded(file, decoded)?, deadline)
}

fn all_sizes(read: &DecodedPicture<'_>, deadline: Instant) -> Result<RenderedSizes, ImageError> {
    let facts = read.facts();
    let picture = PictureView {
        width: facts.width,
        height: facts.height,
        blurhash: facts.blurhash.clone(),
        is_animated: facts.is_animated,
        is_opaque: facts.is_opaque,
    };
    let is_late = || Instant::now() >= deadline;
    let mut objects = Vec::new();
    for stored in FileObject::of_all(&picture) {
        let bytes = match stored {
            FileObject::Jpeg(size) => {
                read.render_until(shape(size), PictureOutputFormat::Jpeg, &is_late)?
            }
            FileObject::Webp(size) => {
                read.render_until(shape(size), PictureOutputFormat::Webp, &is_late)?
            }
            FileObject::Upload => continue,
        };
        objects.push((stored, Bytes::from(bytes)));
    }
    Ok(RenderedSizes { picture, objects })
}

/// Makes a picture in a size that was requested, of a stored one that is larger. An animation becomes its first frame.
/// Takes up to a second of CPU.
pub fn resize(
    stored: &[u8],
    size: CustomSize,
    output: PictureOutputFormat,
) -> Result<Vec<u8>, ImageError> {
    DecodedPicture::read(stored)?.into_still().render(custom_shape(size), output)
}

/// The pixels of a picture in a size, of a stored one that is at least as large.
pub fn pixels(stored: &[u8], size: AnySize) -> Result<Pixels, ImageError> {
    DecodedPicture::read(stored)?.pixels(match size {
        AnySize::Named(size) => shape(size),
        AnySize::Custom(size) => custom_shape(size),
    })
}

fn custom_shape(size: CustomSize) -> ResizeSpec {
    match size.shape {
        PictureShape::Whole => ResizeSpec::Within { width: size.width },
        PictureShape::Square => ResizeSpec::Square { side: size.width },
    }
}

fn shape(size: PictureSize) -> ResizeSpec {
    match size {
        PictureSize::Avatar => ResizeSpec::Square { side: AVATAR_SIDE },
        PictureSize::Small | PictureSize::Medium | PictureSize::Large => {
            ResizeSpec::Within { width: size.width_max() }
        }
        PictureSize::Original => ResizeSpec::Whole,
    }
}

/// The formats that a node offers to clients that accept them.
#[derive(Clone)]
pub struct OfferedFormats {
    /// None: it serves no AVIF.
    pub avif: Option<AvifEncoder>,
}

/// Encodes a picture as AVIF, within a time. The encoder is in `media-worker`.
#[derive(Clone)]
pub struct AvifEncoder(pub Arc<EncodeAvifFn>);

/// The function of an [`AvifEncoder`].
pub type EncodeAvifFn =
    dyn Fn(Pixels, Duration) -> BoxFuture<'static, io::Result<Vec<u8>>> + Send + Sync;

/// Decodes a still picture that [`second_try`](images::second_try) names, within a time. The decoder is in `media-worker`.
#[derive(Clone)]
pub struct PictureDecoder(pub Arc<DecodePictureFn>);

/// The function of a [`PictureDecoder`]. The inner error is the message for a file that cannot be read; after the outer one
/// another attempt may succeed.
pub type DecodePictureFn = dyn Fn(Bytes, Duration) -> BoxFuture<'static, io::Result<Result<DecodedImage, String>>>
    + Send
    + Sync;
