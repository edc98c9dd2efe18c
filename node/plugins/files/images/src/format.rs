use image::ImageFormat;

/// Brands of HEIF files with a still picture. Source: ISO/IEC 23008-12, and the specification of AVIF.
const HEIF_BRANDS: [&[u8; 4]; 7] = [b"avif", b"heic", b"heim", b"heis", b"heix", b"mif1", b"mif2"];

/// Format of a file that is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputFormat {
    Bmp,
    /// GIF, still or animated.
    Gif,
    /// HEIC or AVIF, still.
    Heif,
    /// JPEG, baseline or progressive.
    Jpeg,
    /// PNG, still or animated.
    Png,
    Tiff,
    /// WebP, still or animated.
    Webp,
}

/// Format that pictures are encoded in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PictureOutputFormat {
    /// JPEG: what is transparent becomes white, and an animation its first frame.
    Jpeg,
    /// WebP, animated if the picture is.
    Webp,
}

impl InputFormat {
    /// Recognises the format by the first bytes of a file, whatever its name is.
    pub fn of(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [b'G', b'I', b'F', b'8', b'7' | b'9', b'a', ..] => Some(Self::Gif),
            [0xff, 0xd8, 0xff, ..] => Some(Self::Jpeg),
            [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', ..] => Some(Self::Png),
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some(Self::Webp),
            [b'I', b'I', 42, 0, ..] | [b'M', b'M', 0, 42, ..] => Some(Self::Tiff),
            [_, _, _, _, b'f', b't', b'y', b'p', brand @ ..] => {
                HEIF_BRANDS.iter().any(|it| brand.starts_with(*it)).then_some(Self::Heif)
            }
            // Texts may begin so too. The length of the header gives its version.
            [b'B', b'M', rest @ ..] => {
                let header = rest.get(12..16);
                matches!(header, Some([12 | 40 | 52 | 56 | 64 | 108 | 124, 0, 0, 0]))
                    .then_some(Self::Bmp)
            }
            _ => None,
        }
    }

    /// Whether only a [`second_try`](crate::second_try) reads it.
    pub fn is_foreign(self) -> bool {
        self.decoder().is_none()
    }

    pub(crate) fn decoder(self) -> Option<ImageFormat> {
        match self {
            Self::Gif => Some(ImageFormat::Gif),
            Self::Jpeg => Some(ImageFormat::Jpeg),
            Self::Png => Some(ImageFormat::Png),
            Self::Webp => Some(ImageFormat::WebP),
            Self::Bmp | Self::Heif | Self::Tiff => None,
        }
    }
}

/// The cost of decoding a file, according to its header.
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

/// The big-endian number of up to 8 `bytes` at an offset.
pub(crate) fn number(data: &[u8], at: usize, bytes: usize) -> Option<u64> {
    Some(data.get(at..at + bytes)?.iter().fold(0, |sum, it| (sum << 8) | u64::from(*it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_recognised_by_content() {
        let cases: [(&[u8], Option<InputFormat>); 12] = [
            (b"\0\0\0\x18ftypheic", Some(InputFormat::Heif)),
            (b"\0\0\0\x18ftypisom", None),
            (b"MM\0*", Some(InputFormat::Tiff)),
            (b"BM\x46\0\0\0\0\0\0\0\x36\0\0\0\x28\0\0\0", Some(InputFormat::Bmp)),
            (b"BMW sells more cars than ever", None),
            (b"GIF89a..", Some(InputFormat::Gif)),
            (b"GIF90a..", None),
            (b"\xff\xd8\xff\xe0", Some(InputFormat::Jpeg)),
            (b"\x89PNG\r\n\x1a\n", Some(InputFormat::Png)),
            (b"RIFF\0\0\0\0WEBPVP8 ", Some(InputFormat::Webp)),
            (b"RIFF\0\0\0\0WAVE", None),
            (b"", None),
        ];
        for (bytes, format) in cases {
            assert_eq!(InputFormat::of(bytes), format, "{bytes:?}");
        }
    }
}
