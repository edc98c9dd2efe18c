//! Recognises videos by how they begin.

/// Bytes needed to recognise a video: the header of an ASF file, with its cover.
pub(crate) const START_BYTES: usize = 256 << 10;

/// Length of a packet of an MPEG transport stream. Camcorders write four more bytes before each.
const PACKET_BYTES: usize = 188;

/// How every packet of an MPEG transport stream begins.
const PACKET_START: u8 = 0x47;

/// Formats that are meant for video: an offset, and the bytes there.
const SIGNATURES: [(usize, &[u8]); 9] = [
    // Matroska and WebM, AVI, MPEG program stream, MXF, DV
    (0, b"\x1A\x45\xDF\xA3"),
    (8, b"AVI LIST"),
    (0, b"\0\0\x01\xBA"),
    (0, b"\x06\x0E\x2B\x34\x02\x05\x01\x01\x0D\x01\x02"),
    (0, b"\x1F\x07\0\x3F"),
    (0, b"\x1F\x07\0\xBF"),
    // FLV without and with sound
    (0, b"FLV\x01\x01"),
    (0, b"FLV\x01\x05"),
    // QuickTime with a preview
    (0, b"\0\0\0\x14pnot"),
];

/// Formats that often have sound only: how they begin, and what their header has if there is a picture.
const MIXED: [(&[u8], &[u8]); 3] = [
    // ASF
    (b"\x30\x26\xB2\x75", b"\xC0\xEF\x19\xBC\x4D\x5B\xCF\x11"),
    (b".RMF", b"VIDORV"),
    (b"OggS", b"\x80theora"),
];

/// Brands of MP4 files that are no still pictures, and no videos: series of pictures, raw photos, sound.
const OTHER_BRANDS: [&[u8; 4]; 6] = [b"avis", b"hevc", b"msf1", b"crx ", b"M4A ", b"M4B "];

/// Boxes that files of `QuickTime` begin with when they have no brand.
const QUICKTIME: [&[u8; 4]; 4] = [b"moov", b"mdat", b"wide", b"free"];

/// Whether a file that begins so, and is no picture, may be a video. What it really has is found out by decoding it.
pub(crate) fn is_video(start: &[u8]) -> bool {
    let has = |at: usize, bytes: &[u8]| start.get(at..).is_some_and(|it| it.starts_with(bytes));
    let is_stream = |before: usize| {
        (0..3).all(|it| has(before + it * (before + PACKET_BYTES), &[PACKET_START]))
    };
    let has_picture = |(begin, picture): &(&[u8], &[u8])| {
        has(0, begin) && (0..start.len().min(START_BYTES)).any(|at| has(at, picture))
    };
    let is_listed = SIGNATURES.iter().any(|(at, bytes)| has(*at, bytes));
    if is_listed || is_stream(0) || is_stream(4) || MIXED.iter().any(has_picture) {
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
        let packets = |before: usize| {
            [&vec![0; before][..], &[PACKET_START], &[0; PACKET_BYTES - 1]].concat().repeat(3)
        };
        let cases: [(&[u8], bool); 14] = [
            (&packets(4), true),
            (b"RIFF\0\0\0\0AVI LIST", true),
            (b".RMF and then VIDORV40", true),
            (b".RMF and only sound", false),
            (b"\x30\x26\xB2\x75 and only sound", false),
            (b"\0\0\0\x20ftypisom\0\0\x02\0", true),
            (b"\0\0\0\x14ftypqt  \0\0\0\0", true),
            (b"\0\0\0\x08wide\0\0\0\0mdat", true),
            (b"\x1A\x45\xDF\xA3\x01\0\0\0", true),
            (&packets(0), true),
            (b"\0\0\0\x1cftypcrx \0\0\0\0", false),
            (b"\0\0\0\x20ftypM4A \0\0\0\0", false),
            (b"GIF89a and so on", false),
            (b"", false),
        ];
        for (start, expected) in cases {
            assert_eq!(is_video(start), expected, "{:?}", &start[..start.len().min(12)]);
        }
    }
}
