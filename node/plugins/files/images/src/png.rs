//! Chunks of PNG files. Source: the specification of PNG, third edition, section 5.

use crate::format::{DecodeCost, number};

/// Bytes before the first chunk.
const SIGNATURE_BYTES: usize = 8;

/// Bytes behind the data of a chunk.
const CHECKSUM_BYTES: usize = 4;

/// The names and the data of the chunks of a file, up to the first that is not complete.
fn chunks(file: &[u8]) -> impl Iterator<Item = (&[u8; 4], &[u8])> {
    let mut rest = file.get(SIGNATURE_BYTES..).unwrap_or(&[]);
    std::iter::from_fn(move || {
        let (length, behind) = rest.split_first_chunk()?;
        let (name, behind) = behind.split_first_chunk()?;
        let (data, behind) = behind.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        rest = behind.get(CHECKSUM_BYTES..)?;
        Some((name, data))
    })
}

/// The decoding cost of a file. Grey and palettes count as RGB.
pub(crate) fn header(file: &[u8]) -> Option<DecodeCost> {
    let (_, data) = chunks(file).find(|(name, _)| *name == b"IHDR")?;
    let (size, depth) = ((number(data, 0, 4)?, number(data, 4, 4)?), number(data, 8, 1)?.max(8));
    let has_alpha = number(data, 9, 1)? >= 4 || chunks(file).any(|(name, _)| name == b"tRNS");
    let pixel_bits = depth * (3 + u64::from(has_alpha));
    // Grey and 16 bits are converted in a copy.
    Some(DecodeCost { size, pixel_bits, scratch_bits: pixel_bits / 2, filter_bytes: 0, has_alpha })
}

/// How many frames a file has.
pub(crate) fn frames(file: &[u8]) -> u64 {
    let animation = chunks(file).skip_while(|(name, _)| *name != b"acTL");
    (animation.filter(|(name, _)| *name == b"fcTL").count() as u64).max(1)
}

/// The Exif data of a file.
pub(crate) fn exif(file: &[u8]) -> Option<&[u8]> {
    chunks(file).find_map(|(name, data)| (name == b"eXIf").then_some(data))
}
