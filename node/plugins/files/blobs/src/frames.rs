//! Compression in frames: each is compressed alone, so that a range can be read without what is before it.
//!
//! A compressed blob is its frames, then the length of each of them as 4 bytes, little-endian. How many there are follows
//! from the size of the content.

use std::io;
use std::ops::Range;

use bytes::Bytes;

/// Bytes of content in one frame. The last one may be shorter.
pub(crate) const FRAME_BYTES: usize = 1 << 20;

const LENGTH_BYTES: usize = 4;

/// Compresses a frame; `None` when that saves less than an eighth, which is not worth unpacking it with every read.
pub(crate) fn compress(frame: &[u8]) -> Option<Vec<u8>> {
    let packed = lz4_flex::block::compress(frame);
    (packed.len() < frame.len() - frame.len() / 8).then_some(packed)
}

/// Compresses a frame of content whose first frame was worth it.
pub(crate) fn compress_always(frame: &[u8]) -> Vec<u8> {
    lz4_flex::block::compress(frame)
}

/// Decompresses a frame whose original size was `bytes`.
pub(crate) fn restore(packed: &[u8], bytes: usize) -> io::Result<Vec<u8>> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "a frame of a blob is damaged");
    let frame = lz4_flex::block::decompress(packed, bytes).map_err(|_damage| damaged())?;
    if frame.len() == bytes { Ok(frame) } else { Err(damaged()) }
}

/// The lengths of compressed frames, as they are stored behind them.
pub(crate) fn write_index(lengths: &[u32]) -> Vec<u8> {
    lengths.iter().flat_map(|it| it.to_le_bytes()).collect()
}

/// How many bytes the index of content of `size` bytes has.
pub(crate) fn index_bytes(size: u64) -> u64 {
    size.div_ceil(FRAME_BYTES as u64) * LENGTH_BYTES as u64
}

/// A frame that a range needs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct CompressedFrame {
    /// Its range in the blob.
    pub(crate) stored: Range<u64>,
    /// The size of the decompressed frame, in bytes.
    pub(crate) bytes: usize,
    /// The part of the decompressed frame that the range covers.
    pub(crate) wanted: Range<usize>,
}

/// Finds the frames that a range of content needs.
pub(crate) fn frames(index: &Bytes, size: u64, range: &Range<u64>) -> Vec<CompressedFrame> {
    let (mut frames, mut stored, mut at) = (Vec::new(), 0, 0);
    for length in index.as_chunks::<LENGTH_BYTES>().0 {
        let end = stored + u64::from(u32::from_le_bytes(*length));
        let next = (at + FRAME_BYTES as u64).min(size);
        let (from, to) = (range.start.max(at), range.end.min(next));
        if from < to {
            let place = |it: u64| usize::try_from(it - at).expect("at most a frame");
            let wanted = place(from)..place(to);
            frames.push(CompressedFrame { stored: stored..end, bytes: place(next), wanted });
        }
        (stored, at) = (end, next);
    }
    frames
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: u64 = FRAME_BYTES as u64;

    #[test]
    fn frames_of_a_range_are_found() {
        let index = Bytes::from(write_index(&[10, 20, 30]));
        let size = 2 * FRAME + 5;
        assert_eq!(index_bytes(size), index.len() as u64);
        let found = |range| frames(&index, size, &range);
        let first = CompressedFrame { stored: 0..10, bytes: FRAME_BYTES, wanted: 1..3 };
        assert_eq!(found(1..3), [first]);
        let second = CompressedFrame {
            stored: 10..30,
            bytes: FRAME_BYTES,
            wanted: FRAME_BYTES - 1..FRAME_BYTES,
        };
        let last = CompressedFrame { stored: 30..60, bytes: 5, wanted: 0..5 };
        assert_eq!(found(2 * FRAME - 1..size), [second, last]);
        assert_eq!(found(size..size), []);
    }

    #[test]
    fn what_does_not_shrink_is_not_compressed() {
        let noise: Vec<u8> =
            (0..5_000_u32).map(|it| blake3::hash(&it.to_le_bytes()).as_bytes()[0]).collect();
        assert_eq!(compress(&noise), None);
        let text = "all work and no play ".repeat(500);
        let packed = compress(text.as_bytes()).unwrap();
        assert_eq!(restore(&packed, text.len()).unwrap(), text.as_bytes());
        assert!(restore(&packed, text.len() + 1).is_err());
        assert!(restore(&packed[..9], text.len()).is_err());
    }
}
