//! JPEG files for print: their inks become colours by the profile of the press.

use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};
use zune_jpeg::JpegDecoder;
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;

use crate::canvas::{Canvas, Channels};

/// Inks of a pixel: cyan, magenta, yellow, black.
const INKS: usize = 4;

/// Decodes a file of CMYK to sRGB. None unless both it and `profile` are of CMYK, and can be read: the usual decoder then
/// mixes inks without a profile, or says what is wrong. The size of the picture has been checked.
pub(crate) fn decode(file: &[u8], profile: &[u8]) -> Option<Canvas> {
    let profile = ColorProfile::new_from_slice(profile).ok();
    let profile = profile.filter(|it| it.color_space == DataColorSpace::Cmyk)?;
    let (srgb, options) = (ColorProfile::new_srgb(), TransformOptions::default());
    let conversion =
        profile.create_transform_8bit(Layout::Rgba, &srgb, Layout::Rgb, options).ok()?;

    let options = DecoderOptions::default().set_strict_mode(false);
    let options = options.set_max_width(usize::MAX).set_max_height(usize::MAX);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(file), options);
    decoder.decode_headers().ok()?;
    let info = decoder.info().filter(|it| usize::from(it.components) == INKS)?;
    let space = decoder.input_colorspace()?;
    decoder.set_options(options.jpeg_set_out_colorspace(space));
    let mut pixels = decoder.decode().ok()?;

    // Row by row in the same memory: colours take less of it than inks.
    let (width, height) = (usize::from(info.width), usize::from(info.height));
    let mut row = Vec::with_capacity(width * INKS);
    for at in 0..height {
        let stored = pixels.get(at * width * INKS..(at + 1) * width * INKS)?;
        row.clear();
        row.extend(stored.as_chunks().0.iter().flat_map(|it| inks(*it, space)));
        conversion.transform(&row, &mut pixels[at * width * 3..][..width * 3]).ok()?;
    }
    pixels.truncate(height * width * 3);
    let (width, height) = (info.width.into(), info.height.into());
    Some(Canvas { width, height, channels: Channels::Rgb, pixels })
}

/// The inks of a pixel as it is stored. Source: Adobe's technical note 5116; its programs store 255 for no ink.
fn inks(stored: [u8; INKS], space: ColorSpace) -> [u8; INKS] {
    if space != ColorSpace::YCCK {
        return stored.map(|it| !it);
    }
    let [light, blue, red, _] = stored.map(f32::from);
    let (blue, red) = (blue - 128.0, red - 128.0);
    let inks = [light + 1.402 * red, light - 0.344 * blue - 0.714 * red, light + 1.772 * blue];
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
    let [cyan, magenta, yellow] = inks.map(|it| it.round() as u8);
    [cyan, magenta, yellow, !stored[3]]
}
