//! Baseline JPEG files of one colour, in any size and layout. Source: ITU-T T.81.

/// How the components of a file are stored.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JpegScanLayout {
    /// Together, as usual.
    One,
    /// One after the other.
    PerComponent,
}

/// A segment with its marker.
pub fn jpeg_segment(code: u8, data: &[u8]) -> Vec<u8> {
    let length = u16::try_from(data.len() + 2).expect("a segment is short");
    [&[0xff, code], &length.to_be_bytes(), data].concat()
}

/// A file whose sides are multiples of 16. Each component has a sampling factor for both directions, 1 or 2, and a value.
pub fn flat_jpeg(
    size: (u16, u16),
    components: &[(u8, u8)],
    scans: JpegScanLayout,
    segments: &[u8],
) -> Vec<u8> {
    let numbered: Vec<(u8, (u8, u8))> = (1..).zip(components.iter().copied()).collect();
    let count = |of: &[_]| u8::try_from(of.len()).expect("there are few");
    let mut frame =
        [&[8][..], &size.1.to_be_bytes(), &size.0.to_be_bytes(), &[count(&numbered)]].concat();
    frame.extend(numbered.iter().flat_map(|(id, (factor, _))| [*id, factor * 0x11, 0]));
    // A difference has its length as a code of four bits. The only other code, one bit, ends a block.
    let lengths = [&[0, 0, 0, 0, 9][..], &[0; 12], &[0, 1, 2, 3, 4, 5, 6, 7, 8]].concat();
    let mut file = [
        &b"\xff\xd8"[..],
        segments,
        &jpeg_segment(0xdb, &[&[0][..], &[8; 64]].concat()),
        &jpeg_segment(0xc0, &frame),
        &jpeg_segment(0xc4, &lengths),
        &jpeg_segment(0xc4, &[&[0x10, 1][..], &[0; 16]].concat()),
    ]
    .concat();
    let unit = 8 * usize::from(components.iter().map(|it| it.0).max().unwrap_or(1));
    let all = usize::from(size.0) / unit * (usize::from(size.1) / unit);
    for scan in numbered.chunks(if scans == JpegScanLayout::One { numbered.len() } else { 1 }) {
        let mut header = vec![count(scan)];
        header.extend(scan.iter().flat_map(|(id, _)| [*id, 0]).chain([0, 63, 0]));
        file.extend(jpeg_segment(0xda, &header));
        file.extend(blocks(scan, all));
    }
    file.extend(b"\xff\xd9");
    file
}

/// The first block of each component has its value. All others are like the one before.
fn blocks(scan: &[(u8, (u8, u8))], units: usize) -> Vec<u8> {
    let mut bits = Vec::new();
    let mut push = |value: i32, count: u32| {
        bits.extend((0..count).rev().map(|it| u8::from(value >> it & 1 == 1)));
    };
    let mut later = 0;
    for (_, (factor, value)) in scan {
        let difference = i32::from(*value) - 128;
        let length = difference.abs().cast_unsigned().bit_width();
        push(length.cast_signed(), 4);
        push(difference - i32::from(difference < 0), length);
        push(0, 1 + 5 * u32::from(factor * factor - 1));
        later += (units - 1) * usize::from(factor * factor);
    }
    bits.resize(bits.len() + 5 * later, 0);
    bits.resize(bits.len().next_multiple_of(8), 1);
    let bytes = bits.chunks(8).map(|it| it.iter().fold(0, |sum, bit| sum << 1 | bit));
    bytes.flat_map(|it| [it, 0].into_iter().take(1 + usize::from(it == 0xff))).collect()
}
