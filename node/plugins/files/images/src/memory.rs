//! Memory estimate for a picture: the peak of decoding, reducing and encoding it, in the node and `media-worker` together.

use std::collections::BTreeSet;
use std::io::Cursor;

use image::{ImageDecoder, ImageReader};

use crate::error::{
    ANIMATION_PIXELS_MAX, FILE_BYTES_MAX, PIXELS_MAX, SHOWN_PIXELS_MAX, decoder_limits,
};
use crate::format::{DecodeCost, number};
use crate::frames::AnimationExtent;
use crate::{InputFormat, markers, png, tiff};

/// Estimate for a file whose header is not understood here, in bytes. `media-worker` may still decode it.
const UNKNOWN_BYTES: u64 = 600_000_000;

/// Estimated memory of an idle `media-worker` without its shared libraries, in bytes.
const WORKER_BYTES: u64 = 16_000_000;

/// Widest stored WebP of an opaque still picture, in pixels.
const WEBP_WIDTH: u64 = 1_600;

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
        InputFormat::Heif => header(file),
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

// Boxes of HEIF files, as far as they determine the cost of decoding. Source: ISO/IEC 23008-12.

/// The decoding cost of a file's primary picture. Gain maps and thumbnails are not decoded, so they
/// do not count.
pub(crate) fn header(file: &[u8]) -> Option<DecodeCost> {
    let meta = boxes(file, *b"meta").next()?.get(4..)?;
    let primary = boxes(meta, *b"pitm").next()?;
    let primary = number(primary, 4, id_bytes(primary))?;
    let properties = boxes(meta, *b"iprp").next()?;
    let listed = boxes(properties, *b"ipco").next()?;
    let items = [primary, first_tile(meta, primary).unwrap_or(primary)];
    let places = associated(boxes(properties, *b"ipma").next()?, items)?;

    let (mut header, mut tile_area) =
        (DecodeCost { pixel_bits: 48, ..DecodeCost::default() }, u64::MAX);
    for ((name, data), place) in all_boxes(listed).zip(1..=0x7fff_u64) {
        match &name {
            b"auxC" => {
                header.has_alpha |= data.windows(7).any(|it| it == b"auxid:1" || it == b"y:alpha");
            }
            _ if !places.contains(&place) => {}
            b"av1C" => {
                let flags = number(data, 2, 1)?;
                let bits: u64 = 8 + (16 >> (flags & 0x0c).count_ones());
                header.pixel_bits = if flags & 0x40 == 0 { bits } else { 2 * bits };
            }
            // Tone mapping of PQ and HLG keeps several frames of floats. The number is measured.
            b"colr" if data.starts_with(b"nclx") && matches!(number(data, 6, 2), Some(16 | 18)) => {
                header.filter_bytes += 52;
            }
            b"hvcC" => {
                let bits: u64 = [8, 12, 16, 24][usize::from(*data.get(16)? % 4)];
                header.pixel_bits = if data.get(17)?.is_multiple_of(8) { bits } else { 2 * bits };
            }
            b"imir" | b"irot" => header.filter_bytes += 4,
            b"ispe" => {
                let (width, height) = (number(data, 4, 4)?, number(data, 8, 4)?);
                header.size = (header.size.0.max(width), header.size.1.max(height));
                tile_area = tile_area.min(width * height);
            }
            _ => {}
        }
    }
    header.pixel_bits *= 1 + u64::from(header.has_alpha);
    // The decoder works on one tile at a time.
    header.scratch_bits = (header.pixel_bits + 16) / header.area().checked_div(tile_area)?.max(1);
    Some(header)
}

fn first_tile(meta: &[u8], grid: u64) -> Option<u64> {
    let references = boxes(meta, *b"iref").next()?;
    let bytes = id_bytes(references);
    let tiles =
        boxes(references.get(4..)?, *b"dimg").find(|it| number(it, 0, bytes) == Some(grid))?;
    number(tiles, bytes + 2, bytes)
}

/// The places of the properties of two items in the list of all, counted from 1.
fn associated(table: &[u8], items: [u64; 2]) -> Option<BTreeSet<u64>> {
    let (bytes, mask) = if *table.get(3)? & 1 == 1 { (2, 0x7fff) } else { (1, 0x7f) };
    let (mut places, mut at) = (BTreeSet::new(), 8_usize);
    while let Some(item) = number(table, at, id_bytes(table)) {
        at += id_bytes(table) + 1;
        let entries = table.get(at..at + bytes * usize::from(*table.get(at - 1)?))?;
        if items.contains(&item) {
            places
                .extend(entries.chunks(bytes).filter_map(|it| Some(number(it, 0, bytes)? & mask)));
        }
        at += entries.len();
    }
    Some(places)
}

/// The length of the ids in a box, which depends on its version.
fn id_bytes(data: &[u8]) -> usize {
    if data.starts_with(&[0]) { 2 } else { 4 }
}

fn boxes(data: &[u8], name: [u8; 4]) -> impl Iterator<Item = &[u8]> {
    all_boxes(data).filter(move |it| it.0 == name).map(|it| it.1)
}

/// The names and contents of boxes, up to the first that is not complete.
fn all_boxes(mut rest: &[u8]) -> impl Iterator<Item = ([u8; 4], &[u8])> {
    std::iter::from_fn(move || {
        let (length, start) = match number(rest, 0, 4)? {
            0 => (rest.len() as u64, 8),
            1 => (number(rest, 8, 8)?, 16),
            length => (length, 8),
        };
        let (whole, behind) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        rest = behind;
        Some((*whole.get(4..)?.first_chunk::<4>()?, whole.get(start..)?))
    })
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

    fn boxed(name: &str, parts: &[&[u8]]) -> Vec<u8> {
        let data = parts.concat();
        let length = u32::try_from(data.len() + 8).unwrap().to_be_bytes();
        [&length[..], name.as_bytes(), &data[..]].concat()
    }

    #[test]
    fn only_the_primary_picture_and_its_tiles_count() {
        let whole = boxed("ispe", &[&[0, 8_160, 6_120].map(u32::to_be_bytes).concat()]);
        let tile = boxed("ispe", &[&[0, 512, 512].map(u32::to_be_bytes).concat()]);
        let codec = boxed("hvcC", &[&[0; 16], &[0xfd, 0xf8]]);
        let listed =
            boxed("ipco", &[&whole, &tile, &codec, &boxed("colr", &[b"nclx\0\x09\0\x10"])]);
        let tiles = boxed("iref", &[&[0; 4], &boxed("dimg", &[&[0, 1, 0, 1, 0, 2]])]);
        for (hdr_item, filter_bytes, fits) in [(3, 0, true), (1, 52, false)] {
            let entries = [0, 1, 1, 1, 0, 2, 2, 2, 0x83, 0, hdr_item, 1, 4];
            let properties = boxed("iprp", &[&listed, &boxed("ipma", &[&[0; 7], &[3], &entries])]);
            let primary = boxed("pitm", &[&[0; 5], &[1]]);
            let mut file = boxed("ftyp", &[b"heic"]);
            file.extend(boxed("meta", &[&[0; 4], &primary, &tiles, &properties]));
            let it = header(&file).unwrap();
            assert_eq!(
                (it.size, it.pixel_bits, it.filter_bytes),
                ((8_160, 6_120), 12, filter_bytes)
            );
            assert_eq!(decoding_bytes(&file) < (1 << 30) / 3, fits);
        }
    }
}
