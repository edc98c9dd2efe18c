//! Markers of JPEG files. The decoder fills what a file lacks with grey, and says nothing. Source: ITU-T T.81, annex B.

/// The byte before the code of a marker.
const MARKER: u8 = 0xff;

/// Code of the marker that ends the picture.
const END: u8 = 0xd9;

/// Whether a file has the end of its picture. That of a thumbnail in its metadata does not count, and anything may
/// follow: phones append videos.
pub(crate) fn has_end(mut rest: &[u8]) -> bool {
    while let Some(at) = rest.iter().position(|it| *it == MARKER) {
        rest = &rest[at + 1..];
        match rest {
            [END, ..] => return true,
            // Without a length: an escaped byte, restarts, the start, padding.
            [0x00 | 0x01 | 0xd0..=0xd8 | MARKER, ..] => {}
            [_, high, low, ..] => {
                let length = usize::from(u16::from_be_bytes([*high, *low]));
                rest = rest.get(1 + length..).unwrap_or(&[]);
            }
            _ => return false,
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
