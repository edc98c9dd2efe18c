//! Recognises videos by how they begin.

/// Bytes needed to recognise a video: two packets of an MPEG transport stream.
pub(crate) const START_BYTES: usize = 2 * PACKET_BYTES;

/// Length of a packet of an MPEG transport stream.
const PACKET_BYTES: usize = 188;

/// How every packet of an MPEG transport stream begins.
const PACKET_START: u8 = 0x47;

/// How Matroska and `WebM` files begin.
const EBML: [u8; 4] = [0x1A, 0x45, 0xDF, 0xA3];

/// Brands of MP4 files that are pictures or only sound.
const OTHER_BRANDS: [&[u8; 4]; 11] = [
    b"avif", b"avis", b"heic", b"heix", b"heim", b"heis", b"hevc", b"mif1", b"msf1", b"M4A ",
    b"M4B ",
];

/// Boxes that files of `QuickTime` begin with when they have no brand.
const QUICKTIME: [&[u8; 4]; 4] = [b"moov", b"mdat", b"wide", b"free"];

/// Whether a file that begins so may be a video. What it really has is found out by decoding it.
pub(crate) fn is_video(start: &[u8]) -> bool {
    if start.starts_with(&EBML) {
        return true;
    }
    let is_stream = |it: &usize| start.get(*it) == Some(&PACKET_START);
    if [0, PACKET_BYTES].iter().all(is_stream) {
        return true;
    }
    match (start.get(4..8), start.get(8..12)) {
        (Some(b"ftyp"), Some(brand)) => !OTHER_BRANDS.iter().any(|it| brand == *it),
        (Some(kind), _) => QUICKTIME.iter().any(|it| kind == *it),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn videos_are_recognised_by_how_they_begin() {
        let mut stream = vec![0; START_BYTES];
        (stream[0], stream[PACKET_BYTES]) = (PACKET_START, PACKET_START);
        let cases: [(&[u8], bool); 9] = [
            (b"\0\0\0\x20ftypisom\0\0\x02\0", true),
            (b"\0\0\0\x14ftypqt  \0\0\0\0", true),
            (b"\0\0\0\x08wide\0\0\0\0mdat", true),
            (b"\x1A\x45\xDF\xA3\x01\0\0\0", true),
            (&stream, true),
            (b"\0\0\0\x1cftypheic\0\0\0\0", false),
            (b"\0\0\0\x20ftypM4A \0\0\0\0", false),
            (b"GIF89a and so on", false),
            (b"", false),
        ];
        for (start, expected) in cases {
            assert_eq!(is_video(start), expected, "{:?}", &start[..start.len().min(12)]);
        }
    }
}
