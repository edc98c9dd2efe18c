use std::fmt;
use std::io::Cursor;

use image::codecs::jpeg::JpegEncoder;
use image::metadata::Orientation;
use image::{DynamicImage, ExtendedColorType, ImageDecoder, ImageReader, RgbaImage};
use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};
use zune_jpeg::JpegDecoder;
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;

use crate::canvas::{Canvas, ColourChannels};
use crate::colours::ToSrgb;
use crate::error::{
    DECODED_BYTES_MAX, FILE_BYTES_MAX, PIXELS_MAX, SHOWN_PIXELS_MAX, SIDE_MAX, decoder_limits,
};
use crate::frames::{self, AnimationExtent};
use crate::markers::{self, has_end, is_misread};
use crate::webp::{self, WebpAnimation};
use crate::{ImageError, InputFormat, PictureOutputFormat, png, tiff};

/// Quality of JPEG, of 100.
const JPEG_QUALITY: u8 = 82;

/// Longer side of the picture that a blurhash is made of. It has 4 × 3 waves, so more pixels do not change it.
const BLURHASH_SIDE: u32 = 32;

/// A picture that was read: upright, in sRGB, without metadata.
pub struct DecodedPicture<'a> {
    facts: PictureInfo,
    /// The picture, or the first frame of an animation.
    still: Canvas,
    animation: Option<AnimationSource<'a>>,
}

/// The source of an animation, which is decoded again for each size.
struct AnimationSource<'a> {
    bytes: &'a [u8],
    colours: Option<ToSrgb>,
}

/// The properties of a picture.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PictureInfo {
    pub format: InputFormat,
    /// Width as shown, in pixels: behind turns, and at most what [`SHOWN_PIXELS_MAX`] and [`SIDE_MAX`] leave.
    pub width: u32,
    /// Height as shown, in pixels.
    pub height: u32,
    /// Whether it has several frames.
    pub is_animated: bool,
    /// Whether the picture, or its first frame, has no transparency.
    pub is_opaque: bool,
    /// Blurred preview as a text: <https://blurha.sh>.
    pub blurhash: String,
}

/// A picture for an encoder elsewhere.
#[derive(Debug)]
pub struct Pixels {
    pub width: u32,
    pub height: u32,
    /// Row by row, three bytes each.
    pub rgb: Vec<u8>,
}

/// Size of a picture that is encoded. None enlarges it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResizeSpec {
    /// At most as wide, with the same proportions.
    Within {
        /// In pixels.
        width: u32,
    },
    /// The largest square in its middle.
    Square {
        /// In pixels.
        side: u32,
    },
    /// The full size in which the picture is shown.
    Whole,
}

impl<'a> DecodedPicture<'a> {
    /// Reads a picture. An oversized one is refused before its pixels are decoded.
    pub fn read(bytes: &'a [u8]) -> Result<Self, ImageError> {
        let format = InputFormat::of(bytes).ok_or(ImageError::Format)?;
        if bytes.len() > FILE_BYTES_MAX {
            return Err(ImageError::FileSize { bytes: bytes.len() as u64 });
        }
        if format == InputFormat::Tiff && !tiff::is_one_picture(bytes) {
            return Err(ImageError::Format);
        }
        let own = format.decoder().filter(|_| format != InputFormat::Jpeg || !is_misread(bytes));
        let mut reader =
            ImageReader::with_format(Cursor::new(bytes), own.ok_or(ImageError::Foreign)?);
        reader.limits(decoder_limits());
        let mut decoder = reader.into_decoder().map_err(ImageError::damaged)?;
        let (width, height) = decoder.dimensions();
        let area = u64::from(width) * u64::from(height);
        if !(1..=PIXELS_MAX).contains(&area) || decoder.total_bytes() > DECODED_BYTES_MAX {
            return Err(ImageError::Pixels { width, height });
        }
        if format == InputFormat::Jpeg && !has_end(bytes) {
            return Err(ImageError::damaged("the file is cut off"));
        }
        let extent = AnimationExtent::of(bytes, format, area);
        extent.check()?;
        let is_animated = extent.frames > 1;

        // Damaged metadata is no reason to refuse a picture.
        let turn = decoder.orientation().unwrap_or(Orientation::NoTransforms);
        let profile = decoder.icc_profile().ok().flatten().unwrap_or_default();
        let colours = ToSrgb::new(&profile, exif(bytes, format));
        let (still, turn) = if is_animated {
            let first = frames::decode(bytes, format)?.next();
            let first = first.ok_or_else(|| ImageError::damaged("no complete frame"))?;
            (first.canvas, Orientation::NoTransforms)
        } else if format == InputFormat::Jpeg
            && let Some(printed) = decode(bytes, &profile)
        {
            (printed, turn)
        } else {
            (Canvas::new(DynamicImage::from_decoder(decoder).map_err(ImageError::damaged)?), turn)
        };
        let mut picture = Self::of_still(format, still, colours.as_ref(), turn)?;
        picture.facts.is_animated = is_animated;
        picture.animation = is_animated.then_some(AnimationSource { bytes, colours });
        Ok(picture)
    }

    /// Brings decoded pixels into the size, the colours and the position in which they are shown.
    fn of_still(
        format: InputFormat,
        still: Canvas,
        colours: Option<&ToSrgb>,
        turn: Orientation,
    ) -> Result<Self, ImageError> {
        let mut still = reduced(still)?;
        if let Some(colours) = colours {
            colours.apply(&mut still);
        }
        let still = still.turned(turn);
        let facts = PictureInfo {
            format,
            width: still.width,
            height: still.height,
            is_animated: false,
            is_opaque: still.channels == ColourChannels::Rgb,
            blurhash: blurhash(&still)?,
        };
        Ok(Self { facts, still, animation: None })
    }

    pub fn facts(&self) -> &PictureInfo {
        &self.facts
    }

    /// Converts to a still picture. An animation becomes its first frame.
    #[must_use]
    pub fn into_still(self) -> Self {
        let facts = PictureInfo { is_animated: false, ..self.facts };
        Self { facts, still: self.still, animation: None }
    }

    /// Encodes it in a size.
    pub fn render(
        &self,
        shape: ResizeSpec,
        output: PictureOutputFormat,
    ) -> Result<Vec<u8>, ImageError> {
        self.render_until(shape, output, &|| false)
    }

    /// Encodes it in a size, unless a deadline passes: `is_late` is called at the start, and for each frame.
    pub fn render_until(
        &self,
        shape: ResizeSpec,
        output: PictureOutputFormat,
        is_late: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, ImageError> {
        if is_late() {
            return Err(ImageError::Late);
        }
        match (output, &self.animation) {
            (PictureOutputFormat::Jpeg, _) => jpeg(&shape.cut(&self.still)?.flattened()),
            (PictureOutputFormat::Webp, None) => webp::still(&shape.cut(&self.still)?),
            (PictureOutputFormat::Webp, Some(source)) => self.animated(shape, source, is_late),
        }
    }

    /// Its pixels in a size: what is transparent becomes white, and an animation its first frame.
    pub fn pixels(&self, shape: ResizeSpec) -> Result<Pixels, ImageError> {
        let Canvas { width, height, pixels, .. } = shape.cut(&self.still)?.flattened();
        Ok(Pixels { width, height, rgb: pixels })
    }

    fn animated(
        &self,
        shape: ResizeSpec,
        source: &AnimationSource<'_>,
        is_late: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>, ImageError> {
        let mut animation: Option<WebpAnimation> = None;
        for frame in frames::decode(source.bytes, self.facts.format)? {
            if is_late() {
                return Err(ImageError::Late);
            }
            let mut canvas = shape.cut(&reduced(frame.canvas)?)?;
            if let Some(colours) = &source.colours {
                colours.apply(&mut canvas);
            }
            match &mut animation {
                Some(animation) => animation.push(canvas, frame.duration)?,
                None => animation = Some(WebpAnimation::new(canvas, frame.duration)),
            }
        }
        animation.ok_or_else(|| ImageError::damaged("no complete frame"))?.finish()
    }
}

impl fmt::Debug for DecodedPicture<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DecodedPicture").field("facts", &self.facts).finish_non_exhaustive()
    }
}

impl ResizeSpec {
    fn cut(self, canvas: &Canvas) -> Result<Canvas, ImageError> {
        let Canvas { width, height, .. } = *canvas;
        match self {
            Self::Within { width: most } if most < width => {
                canvas.resized(most, scaled(height, f64::from(most) / f64::from(width)))
            }
            Self::Within { .. } | Self::Whole => Ok(canvas.clone()),
            Self::Square { side } => {
                let side = side.min(width).min(height);
                canvas.cropped(side, side)
            }
        }
    }
}

/// The Exif data that says how a file is shown. That of HEIF only repeats what the decoder has applied.
pub(crate) fn exif(file: &[u8], format: InputFormat) -> Option<&[u8]> {
    match format {
        InputFormat::Jpeg => markers::exif(file),
        InputFormat::Png => png::exif(file),
        InputFormat::Tiff => Some(file),
        InputFormat::Bmp | InputFormat::Gif | InputFormat::Heif | InputFormat::Webp => None,
    }
}

/// Scales a canvas down to what pictures are shown with.
fn reduced(canvas: Canvas) -> Result<Canvas, ImageError> {
    let area = f64::from(canvas.width) * f64::from(canvas.height);
    let longer = canvas.width.max(canvas.height);
    #[expect(clippy::cast_precision_loss, reason = "16 million is exact")]
    let by_area = (SHOWN_PIXELS_MAX as f64 / area).sqrt();
    let factor = by_area.min(f64::from(SIDE_MAX) / f64::from(longer));
    if factor >= 1.0 {
        return Ok(canvas);
    }
    canvas.resized(scaled(canvas.width, factor), scaled(canvas.height, factor))
}

/// A side times a factor up to 1, at least one pixel.
fn scaled(side: u32, factor: f64) -> u32 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most the side")]
    let scaled = (f64::from(side) * factor).round() as u32;
    scaled.max(1)
}

fn jpeg(canvas: &Canvas) -> Result<Vec<u8>, ImageError> {
    let mut encoded = Vec::new();
    JpegEncoder::new_with_quality(&mut encoded, JPEG_QUALITY)
        .encode(&canvas.pixels, canvas.width, canvas.height, ExtendedColorType::Rgb8)
        .map_err(ImageError::damaged)?;
    Ok(encoded)
}

fn blurhash(canvas: &Canvas) -> Result<String, ImageError> {
    let factor = f64::from(BLURHASH_SIDE) / f64::from(canvas.width.max(canvas.height));
    let factor = factor.min(1.0);
    let small = canvas.resized(scaled(canvas.width, factor), scaled(canvas.height, factor))?;
    let small = small.flattened();
    let pixels: Vec<u8> = small
        .pixels
        .as_chunks::<3>()
        .0
        .iter()
        .flat_map(|it| [it[0], it[1], it[2], u8::MAX])
        .collect();
    let (across, down) = if canvas.width >= canvas.height { (4, 3) } else { (3, 4) };
    blurhash::encode(across, down, small.width, small.height, &pixels).map_err(ImageError::damaged)
}

// JPEG files for print: their inks become colours by the profile of the press.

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
    Some(Canvas { width, height, channels: ColourChannels::Rgb, pixels })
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

// Pictures that another process decodes: formats that need decoders in C, and files that the decoders here cannot read.

/// A still picture as another process has decoded it, in the size that it is shown with.
#[derive(Debug)]
pub struct DecodedImage {
    pub width: u32,
    pub height: u32,
    /// Row by row, four bytes each. Exif data has not turned them yet.
    pub rgba: Vec<u8>,
    /// Their ICC profile; empty if there is none.
    pub profile: Vec<u8>,
    /// Their colour primaries, as ITU-T H.273 numbers them. They count if there is no profile.
    pub primaries: u8,
}

/// Whether another decoder may read a file that [`DecodedPicture::read`] has refused with `error`. It reads no animations.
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

impl DecodedPicture<'_> {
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
