//! Memory estimate for a picture: the peak of decoding, reducing and encoding it, in the node and `media-worker` together.

use std::io::Cursor;

use image::{ImageDecoder, ImageReader};

use crate::frames::AnimationExtent;
use crate::limits::{ANIMATION_PIXELS_MAX, FILE_BYTES_MAX, PIXELS_MAX, SHOWN_PIXELS_MAX};
use crate::picture::decoder_limits;
use crate::{InputFormat, heif, markers, png, tiff};

/// Estimate for a file whose header is not understood here, in bytes. `media-worker` may still decode it.
const UNKNOWN_BYTES: u64 = 600_000_000;

/// Estimated memory of an idle `media-worker` without its shared libraries, in bytes.
const WORKER_BYTES: u64 = 16_000_000;

/// Widest stored WebP of an opaque still picture, in pixels.
const WEBP_WIDTH: u64 = 1_600;

/// What the header of a file tells about the cost of decoding it.
#[derive(Clone, Copy, Default)]
pub(crate) struct DecodeCost {
    /// Width and height in pixels, each of at most 32 bits.
    pub(crate) size: (u64, u64),
    /// Bits of a decoded pixel, before it is converted to RGB.
    pub(crate) pixel_bits: u64,
    /// Further bits for each pixel while the decoder works.
    pub(crate) scratch_bits: u64,
    /// Bytes for each shown pixel while `media-worker` turns and tone-maps it.
    pub(crate) filter_bytes: u64,
    pub(crate) has_alpha: bool,
}

/// Estimates from its header the peak memory for making all sizes of a file, in bytes. That includes the file, and a
/// [`second_try`](crate::second_try).
pub fn decoding_bytes(file: &[u8]) -> u64 {
    let Some(format) = InputFormat::of(file).filter(|_| file.len() <= FILE_BYTES_MAX) else {
        return 0;
    };
    let header = match format {
        InputFormat::Bmp => bmp(file),
        InputFormat::Gif | InputFormat::Webp => {
            return own(file, format).map_or(0, |it| it.peak(file, format));
        }
        InputFormat::Heif => heif::header(file),
        InputFormat::Jpeg => markers::header(file),
        InputFormat::Png => png::header(file),
        InputFormat::Tiff if tiff::is_one_picture(file) => tiff::header(file),
        InputFormat::Tiff => return 0,
    };
    header.filter(|it| it.area() > 0).map_or(UNKNOWN_BYTES, |it| it.peak(file, format))
}

impl DecodeCost {
    /// The number of pixels, capped far above all limits so that no product overflows.
    pub(crate) fn area(self) -> u64 {
        (self.size.0 * self.size.1).min(1 << 32)
    }

    /// Each step frees what the next does not need, so the largest one counts.
    fn peak(self, file: &[u8], format: InputFormat) -> u64 {
        let (extent, file_bytes) =
            (AnimationExtent::of(file, format, self.area()), file.len() as u64);
        // A frame of a GIF may be larger than its picture.
        let area = self.area() + (extent.pixels - extent.frames * self.area()).min(PIXELS_MAX);
        let shown = area.min(SHOWN_PIXELS_MAX);
        let (planes, scratch) = (area * self.pixel_bits / 8, area * self.scratch_bits / 8);
        let mut peak = self.encoding(shown);
        if !format.is_foreign() && self.area() <= PIXELS_MAX {
            let (channels, premultiplied) = if self.has_alpha { (4, 4 * area) } else { (3, 0) };
            // The scaler reduces the height into a buffer, and then the width.
            let reducing = premultiplied + channels * ((area * shown).isqrt() + shown);
            peak = peak.max(planes.max(channels * area) + reducing.max(file_bytes + scratch));
        }
        if extent.frames > 1 {
            // The decoder's frames and the output stay in memory while the next frame is encoded.
            peak += 24 * area + extent.pixels.min(ANIMATION_PIXELS_MAX);
        } else if !matches!(format, InputFormat::Gif | InputFormat::Webp) {
            // The worker copies its input up to three times. Its output is RGBA, which the node reads into a growing buffer.
            let working = (3 * file_bytes + scratch).max((4 + self.filter_bytes) * shown);
            peak = peak.max(WORKER_BYTES + file_bytes + (planes + working).max(12 * shown));
        }
        file_bytes + peak
    }

    /// The canvas, its copy and the encoders. A transparent picture becomes WebP in full size, with lossless alpha.
    fn encoding(self, shown: u64) -> u64 {
        let (width, height) = self.size;
        let webp_area = WEBP_WIDTH.pow(2) * width.max(height) / width.min(height);
        if self.has_alpha { 28 * shown } else { 8 * shown + 10 * webp_area.min(shown) }
    }
}

/// The header of a format that only the node decodes. None if it refuses the file anyway.
fn own(file: &[u8], format: InputFormat) -> Option<DecodeCost> {
    let mut reader = ImageReader::with_format(Cursor::new(file), format.decoder()?);
    reader.limits(decoder_limits());
    let decoder = reader.into_decoder().ok()?;
    let (width, height) = decoder.dimensions();
    let (size, has_alpha) =
        ((u64::from(width), u64::from(height)), decoder.color_type().has_alpha());
    let header = DecodeCost { size, pixel_bits: 24, scratch_bits: 40, filter_bytes: 0, has_alpha };
    (1..=PIXELS_MAX).contains(&header.area()).then_some(header)
}

fn bmp(file: &[u8]) -> Option<DecodeCost> {
    let field = |at: usize| {
        let value = i32::from_le_bytes(*file.get(at..)?.first_chunk()?);
        Some(u64::from(value.unsigned_abs()))
    };
    // The oldest version has 16 bits for a side.
    let (first, is_old) = (field(18)?, field(14)? == 12);
    let size = if is_old { (first & 0xffff, first >> 16) } else { (first, field(22)?) };
    Some(DecodeCost {
        size,
        pixel_bits: 32,
        has_alpha: file.get(28) == Some(&32),
        ..DecodeCost::default()
    })
}

/// The big-endian number of up to 8 `bytes` at an offset.
pub(crate) fn number(data: &[u8], at: usize, bytes: usize) -> Option<u64> {
    Some(data.get(at..at + bytes)?.iter().fold(0, |sum, it| (sum << 8) | u64::from(*it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jpeg(code: u8, sampling: u8, sides: [u16; 2]) -> Vec<u8> {
        let mut file = vec![0xff, 0xd8, 0xff, code, 0, 17, 8];
        file.extend(sides.map(u16::to_be_bytes).concat());
        file.extend([3, 1, sampling, 0, 2, 0x11, 0, 3, 0x11, 0, 0xff, 0xda, 0, 3, 3]);
        file
    }

    #[test]
    fn estimates_follow_the_header() {
        let png = b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\x10\0\0\0\x08\0\x08\x06\0\0\0....";
        let cases = [
            (jpeg(0xc0, 0x22, [480, 640]), 19),
            (jpeg(0xc0, 0x22, [6_120, 8_160]), 282),
            (jpeg(0xc2, 0x22, [6_120, 8_160]), 299),
            (jpeg(0xc2, 0x11, [6_120, 8_160]), 465),
            (jpeg(0xc0, 0x22, [12_240, 16_320]), 379),
            (jpeg(0xc0, 0x22, [0, 640]), 600),
            (png.to_vec(), 234),
            (b"no picture".to_vec(), 0),
        ];
        for (file, megabytes) in cases {
            assert_eq!(decoding_bytes(&file) / 1_000_000, megabytes, "{file:?}");
        }
    }
}
