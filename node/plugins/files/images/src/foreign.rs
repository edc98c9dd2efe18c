//! Pictures that another process decodes: formats that need decoders in C, and files that the decoders here cannot read.

use image::RgbaImage;
use image::metadata::Orientation;

use crate::canvas::Canvas;
use crate::colours::ToSrgb;
use crate::picture::exif;
use crate::{ImageError, InputFormat, Picture, png};

/// A still picture as another process has decoded it, in the size that it is shown with.
#[derive(Debug)]
pub struct DecodedImage {
    /// Width in pixels.
    pub width: u32,
    /// Height in pixels.
    pub height: u32,
    /// Row by row, four bytes each. Exif data has not turned them yet.
    pub rgba: Vec<u8>,
    /// Their ICC profile; empty if there is none.
    pub profile: Vec<u8>,
    /// Their colour primaries, as ITU-T H.273 numbers them. They count if there is no profile.
    pub primaries: u8,
}

/// Whether another decoder may read a file that [`Picture::read`] has refused with `error`. It reads no animations.
pub fn second_try(file: &[u8], error: &ImageError) -> bool {
    let is_still = match InputFormat::of(file) {
        Some(InputFormat::Bmp | InputFormat::Heif | InputFormat::Jpeg | InputFormat::Tiff) => true,
        Some(InputFormat::Png) => png::frames(file) == 1,
        Some(InputFormat::Gif | InputFormat::Webp) | None => false,
    };
    is_still
        && matches!(
            error,
            ImageError::Foreign | ImageError::Pixels { .. } | ImageError::Damaged { .. }
        )
}

impl Picture<'_> {
    /// Takes what another process has decoded of `file`.
    ///
    /// # Errors
    ///
    /// The pixels do not fit the size.
    pub fn of_decoded(file: &[u8], decoded: DecodedImage) -> Result<Self, ImageError> {
        let DecodedImage { width, height, rgba, profile, primaries } = decoded;
        let format = InputFormat::of(file).ok_or(ImageError::Format)?;
        let image = RgbaImage::from_raw(width, height, rgba).filter(|_| width.min(height) > 0);
        let image = image.ok_or(ImageError::Pixels { width, height })?;
        let exif = exif(file, format);
        let colours = ToSrgb::new(&profile, exif).or_else(|| ToSrgb::of_primaries(primaries));
        let turn = exif.and_then(Orientation::from_exif_chunk).unwrap_or(Orientation::NoTransforms);
        Self::of_still(format, Canvas::new(image.into()), colours.as_ref(), turn)
    }
}
