//! Markers of JPEG files. The decoder fills what a file lacks with grey, garbles some layouts, and says nothing. Source:
//! ITU-T T.81, annex B.

use crate::format::{DecodeCost, number};

/// The byte before the code of a marker.
const MARKER: u8 = 0xff;

/// Codes of markers: frames that are not progressive, the end of the picture, a scan, and the segment of Exif.
const BASELINE: u8 = 0xc0;
const EXTENDED: u8 = 0xc1;
const END: u8 = 0xd9;
const SCAN: u8 = 0xda;
const EXIF: u8 = 0xe1;

/// The codes of the markers with their segments, up to [`END`]. Those of a thumbnail in the metadata are not among them.
fn segments(mut rest: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        loop {
            rest = &rest[rest.iter().position(|it| *it == MARKER)? + 1..];
            match *rest {
                // Anything may follow: phones append videos.
                [END, ..] => {
                    rest = &[];
                    return Some((END, rest));
                }
                // Without a length: an escaped byte, restarts, the start, padding.
                [0x00 | 0x01 | 0xd0..=0xd8 | MARKER, ..] => {}
                [code, high, low, ..] => {
                    let length = usize::from(u16::from_be_bytes([high, low]));
                    let (segment, behind) = rest.split_at_checked(1 + length)?;
                    rest = behind;
                    return Some((code, segment.get(3..).unwrap_or(&[])));
                }
                _ => return None,
            }
        }
    })
}

/// Whether a file has the end of its picture.
pub(crate) fn has_end(file: &[u8]) -> bool {
    segments(file).any(|(code, _)| code == END)
}

/// The Exif data of a file.
pub(crate) fn exif(file: &[u8]) -> Option<&[u8]> {
    let headers = segments(file).take_while(|(code, _)| *code != SCAN);
    headers.filter(|(code, _)| *code == EXIF).find_map(|(_, it)| it.strip_prefix(b"Exif\0\0"))
}

/// The decoding cost of a file's most expensive frame.
pub(crate) fn header(file: &[u8]) -> Option<DecodeCost> {
    let scanned = usize::from(*segments(file).find(|it| it.0 == SCAN)?.1.first()?);
    let frames = segments(file).filter(|it| matches!(it.0, 0xc0..=0xc3 | 0xc9..=0xcb | 0xf7));
    let headers = frames.filter_map(|(code, frame)| {
        let components = frame.get(6..)?.as_chunks::<3>().0.iter();
        let is_streamed = code <= EXTENDED && scanned == components.len();
        let blocks = components.map(|it| u64::from(it[1] >> 4) * u64::from(it[1] & 0x0f));
        let bits = (8 * blocks.clone().sum::<u64>()).checked_div(blocks.max()?)?;
        Some(DecodeCost {
            size: (number(frame, 3, 2)?, number(frame, 1, 2)?),
            pixel_bits: if frame[0] > 8 { 2 * bits } else { bits },
            // With several scans, a coefficient of 16 bits is kept for each sample.
            scratch_bits: if is_streamed { 0 } else { 2 * bits },
            ..DecodeCost::default()
        })
    });
    headers.max_by_key(|it| it.area() * (it.pixel_bits + it.scratch_bits))
}

/// Whether the decoder is known to garble a file: its components have different resolutions, and a scan each or more colour
/// than light.
pub(crate) fn is_misread(file: &[u8]) -> bool {
    let mut sampling: Vec<u8> = Vec::new();
    for (code, segment) in segments(file) {
        match (code, segment) {
            (BASELINE | EXTENDED, [_, _, _, _, _, _, components @ ..]) => {
                sampling = components.as_chunks::<3>().0.iter().map(|it| it[1]).collect();
            }
            (SCAN, [components, ..]) => {
                let is_subsampled = sampling.iter().any(|it| *it != 0x11);
                let has_more_colour = sampling.iter().any(|it| *it > sampling[0]);
                return has_more_colour
                    || is_subsampled && usize::from(*components) < sampling.len();
            }
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_end_of_the_picture_counts() {
        let thumbnail = b"\xff\xd8\xff\xe1\x00\x06\xff\xd8\xff\xd9";
        let scan = b"\xff\xda\x00\x02a\xff\x00b\xff\xd0c\xff\xff\xd9";
        let file = [&thumbnail[..], scan].concat();
        assert!(has_end(&file) && has_end(&[&file[..], b"a video"].concat()));
        for length in 0..file.len() {
            assert!(!has_end(&file[..length]), "{length}");
        }
    }
}
