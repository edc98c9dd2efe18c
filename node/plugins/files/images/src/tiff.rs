//! Directories of TIFF files, which Exif data and the raw formats of cameras are too. Source: TIFF 6.0, section 2; Exif 2.32.

use crate::format::DecodeCost;

/// Bytes of an entry: its tag, its type, a count, and a value of up to four bytes.
const ENTRY_BYTES: usize = 12;

/// Tags: the kind of picture, its width, its compression, further pictures, Exif data, its part on interoperability, the version of DNG.
const SUBFILE_TYPE: u16 = 254;
const WIDTH: u16 = 256;
const COMPRESSION: u16 = 259;
const SUB_DIRECTORIES: u16 = 330;
const EXIF: u16 = 0x8769;
const INTEROPERABILITY: u16 = 0xa005;
const DNG_VERSION: u16 = 0xc612;

/// Tags: the height of a picture, and the number of its channels.
const HEIGHT: u16 = 257;
const CHANNELS: u16 = 277;

/// Type of a number of 16 bits.
const SHORT: u16 = 3;

/// Compressions that `FFmpeg` decodes reliably: none, three of fax machines, LZW, Deflate (twice) and `PackBits`.
/// Of JPEG it can make a black picture without an error.
const DECODED: [u16; 8] = [1, 2, 3, 4, 5, 8, 32_946, 32_773];

/// Tag of the rule that a camera has followed, in the part on interoperability.
const RULE: u16 = 1;

/// Whether a file is one picture that can be decoded, and neither a document of several pages nor a raw file that begins with a preview.
pub(crate) fn is_one_picture(file: &[u8]) -> bool {
    TiffDirectory::first(file).is_some_and(|it| {
        let is_preview = it.number(SUBFILE_TYPE).is_some_and(|it| it & 1 == 1);
        let has_more = [SUB_DIRECTORIES, DNG_VERSION].iter().any(|tag| it.value(*tag).is_some());
        let compression = it.value(COMPRESSION).and_then(|it| ordered(file, &it));
        let is_decoded = compression.is_none_or(|it| DECODED.contains(&u16::from_be_bytes(it)));
        it.value(WIDTH).is_some() && it.is_last && is_decoded && !is_preview && !has_more
    })
}

/// The decoding cost of a file. It counts as one strip with 16 bits a channel.
pub(crate) fn header(file: &[u8]) -> Option<DecodeCost> {
    let first = TiffDirectory::first(file)?;
    let size = (u64::from(first.number(WIDTH)?), u64::from(first.number(HEIGHT)?));
    let channels = u64::from(first.number(CHANNELS).unwrap_or(1).min(5));
    let (pixel_bits, has_alpha) = (16 * channels, !matches!(channels, 1 | 3));
    Some(DecodeCost { size, pixel_bits, scratch_bits: pixel_bits, filter_bytes: 0, has_alpha })
}

/// Whether Exif data says that the colours are Adobe RGB. Cameras declare it this way, and embed no profile.
pub(crate) fn is_adobe_rgb(exif: &[u8]) -> bool {
    let rule = || TiffDirectory::first(exif)?.inner(EXIF)?.inner(INTEROPERABILITY)?.value(RULE);
    rule() == Some(*b"R03\0")
}

struct TiffDirectory<'a> {
    file: &'a [u8],
    entries: &'a [u8],
    is_last: bool,
}

impl<'a> TiffDirectory<'a> {
    fn first(file: &'a [u8]) -> Option<Self> {
        Self::at(file, u32::from_be_bytes(ordered(file, file.get(4..)?)?))
    }

    fn at(file: &'a [u8], offset: u32) -> Option<Self> {
        let rest = file.get(offset as usize..)?;
        let count = usize::from(u16::from_be_bytes(ordered(file, rest)?));
        let (entries, behind) = rest[2..].split_at_checked(count * ENTRY_BYTES)?;
        Some(Self { file, entries, is_last: behind.iter().take(4).all(|it| *it == 0) })
    }

    fn entry(&self, tag: u16) -> Option<&'a [u8]> {
        let mut entries = self.entries.as_chunks::<ENTRY_BYTES>().0.iter().map(|it| &it[..]);
        entries.find(|it| ordered(self.file, it) == Some(tag.to_be_bytes()))
    }

    fn value(&self, tag: u16) -> Option<[u8; 4]> {
        self.entry(tag)?.last_chunk().copied()
    }

    fn number(&self, tag: u16) -> Option<u32> {
        if ordered(self.file, &self.entry(tag)?[2..]) == Some(SHORT.to_be_bytes()) {
            return ordered(self.file, &self.value(tag)?).map(u16::from_be_bytes).map(u32::from);
        }
        ordered(self.file, &self.value(tag)?).map(u32::from_be_bytes)
    }

    fn inner(&self, tag: u16) -> Option<Self> {
        Self::at(self.file, self.number(tag)?)
    }
}

/// The number at the start of `bytes`, in the byte order of `file`, as big endian.
fn ordered<const N: usize>(file: &[u8], bytes: &[u8]) -> Option<[u8; N]> {
    let mut number = *bytes.first_chunk()?;
    if file.starts_with(b"II") {
        number.reverse();
    }
    Some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(entries: &[(u16, u32)], next: u32) -> Vec<u8> {
        let mut file = b"MM\0*\0\0\0\x08\0".to_vec();
        file.push(u8::try_from(entries.len()).unwrap());
        for (tag, value) in entries {
            file.extend(
                [&tag.to_be_bytes()[..], b"\0\x04\0\0\0\x01", &value.to_be_bytes()].concat(),
            );
        }
        file.extend(next.to_be_bytes());
        file
    }

    #[test]
    fn arbitrary_input_is_judged_and_raw_files_are_more_than_a_picture() {
        let cases = [
            (file(&[(SUBFILE_TYPE, 0), (WIDTH, 9)], 0), true),
            (file(&[(WIDTH, 9)], 8), false),
            (file(&[(SUBFILE_TYPE, 1), (WIDTH, 9)], 0), false),
            (file(&[(WIDTH, 9), (SUB_DIRECTORIES, 8)], 0), false),
            (file(&[(WIDTH, 9), (DNG_VERSION, 1)], 0), false),
            (file(&[(WIDTH, 9), (COMPRESSION, 5 << 16)], 0), true),
            (file(&[(WIDTH, 9), (COMPRESSION, 7 << 16)], 0), false),
            (file(&[], 0), false),
        ];
        for (file, expected) in &cases {
            assert_eq!(is_one_picture(file), *expected, "{file:?}");
        }
        fuzz::target("tiff").seeds(cases.iter().map(|it| &it.0[..])).run(|bytes| {
            assert!(!(is_one_picture(bytes) || is_adobe_rgb(bytes)) || bytes.len() > ENTRY_BYTES);
        });
    }
}
