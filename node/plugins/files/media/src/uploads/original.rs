//! Originals that may hold a location: videos, and pictures in formats that roost does not encode anew.

use std::ops::Range;

use axum::body::{Body, to_bytes};
use blobs::FileStorage;
use blobs::file_storage::ResolvedObject;
use bytes::Bytes;
use entity::{Problem, ProblemClass};
use files::media::api::FileAudience;
use gateway::problem::INTERNAL;

/// The original is served to its owner only.
pub(crate) const ORIGINAL_PRIVATE: ProblemClass =
    ProblemClass { status: 403, code: "file_original_private" };

/// Bytes needed to recognise a format: three packets of an MPEG transport stream.
const START_BYTES: u64 = 3 * 192;

/// Most stray bytes before a JPEG, PNG or WebP picture that is still recognised. Archives have longer headers.
const STRAY_BYTES_MAX: usize = 16;

/// Most boxes at the top of an MP4 file without metadata.
const BOXES_MAX: usize = 8;

/// Largest `moov` box that is examined, in bytes: that of a video of several hours.
const MOVIE_BYTES_MAX: u64 = 16 << 20;

/// Formats of pictures and videos with fields for a location: an offset, and the bytes there.
const SIGNATURES: [(usize, &[u8]); 31] = [
    // MP4, QuickTime, HEIC, AVIF, CR3
    (4, b"ftyp"),
    (4, b"moov"),
    (4, b"mdat"),
    // Matroska, AVI, ASF, FLV, MPEG program stream, MXF, Ogg Theora with and without an index, DV, NUT, RealMedia, WTV
    (0, b"\x1A\x45\xDF\xA3"),
    (8, b"AVI "),
    (0, b"\x30\x26\xB2\x75"),
    (0, b"FLV\x01"),
    (0, b"\0\0\x01\xBA"),
    (0, b"\x06\x0E\x2B\x34"),
    (28, b"fishead"),
    (28, b"\x80theora"),
    (0, b"\x1F\x07\0"),
    (0, b"nut/multimedia"),
    (0, b".RMF"),
    (0, b"\xB7\xD8\0\x20\x37\x49\xDA\x11"),
    // TIFF, and the raw formats of cameras
    (0, b"II*\0"),
    (0, b"MM\0*"),
    (0, b"II+\0"),
    (0, b"MM\0+"),
    (0, b"IIRO"),
    (0, b"IIRS"),
    (0, b"MMOR"),
    (0, b"IIU\0"),
    (6, b"HEAPCCDR"),
    (0, b"FUJIFILMCCD"),
    (0, b"\0MRM"),
    (0, b"FOVb"),
    // JPEG XL, JPEG 2000, JPEG XR, Photoshop
    (0, b"\0\0\0\x0CJXL "),
    (0, b"\0\0\0\x0CjP  "),
    (0, b"II\xBC"),
    (0, b"8BPS"),
];

/// Whether the bytes of a file that was stored as uploaded may reveal where a picture or video was taken.
///
/// The addresses of older videos were promised to everyone. Those that are MP4 files without metadata keep them.
pub(crate) async fn may_hold_location(
    storage: &FileStorage,
    found: &ResolvedObject,
    audience: FileAudience,
) -> Result<bool, Problem> {
    let start = read(storage, found, 0..START_BYTES).await?;
    if matches!(start.get(4..12), Some(b"ftypM4A " | b"ftypM4B ")) {
        return Ok(!is_mp4_with(storage, found, is_sound).await?);
    }
    if !is_picture_or_video(&start) {
        return Ok(false);
    }
    let is_promised = matches!(audience, FileAudience::Untracked | FileAudience::PublicBackfilled);
    Ok(!is_promised || !is_mp4_with(storage, found, is_bare).await?)
}

fn is_picture_or_video(start: &[u8]) -> bool {
    let has = |at: usize, bytes: &[u8]| start.get(at..).is_some_and(|it| it.starts_with(bytes));
    let is_stream = |first: usize, packet: usize| (0..3).all(|it| has(first + it * packet, b"G"));
    let is_quicktime =
        has(0, b"\0") && [b"wide", b"free", b"skip", b"pnot"].iter().any(|it| has(4, *it));
    let is_listed = SIGNATURES.iter().any(|(at, bytes)| has(*at, bytes));
    let is_shifted = (1..=STRAY_BYTES_MAX)
        .any(|at| has(at, b"\xFF\xD8\xFF") || has(at, b"\x89PNG") || has(at + 8, b"WEBPVP8"));
    is_listed || is_shifted || is_quicktime || is_stream(0, 188) || is_stream(4, 192)
}

/// Whether a file is an MP4 file all of whose boxes pass `accepts`. It gets their types and, but for media data,
/// their contents.
async fn is_mp4_with(
    storage: &FileStorage,
    found: &ResolvedObject,
    accepts: fn([u8; 4], &[u8]) -> bool,
) -> Result<bool, Problem> {
    let mut at = 0;
    for _ in 0..BOXES_MAX {
        let head = read(storage, found, at..at + 8).await?;
        let Some((bytes, kind)) = box_head(&head) else { return Ok(false) };
        let end = at + u64::from(bytes);
        let is_accepted = kind == *b"mdat"
            || end - at <= MOVIE_BYTES_MAX
                && accepts(kind, &read(storage, found, at + 8..end).await?);
        if !is_accepted || end >= found.size() {
            return Ok(is_accepted);
        }
        at = end;
    }
    Ok(false)
}

/// Whether a box at the top of a file has no room for a location.
fn is_bare(kind: [u8; 4], content: &[u8]) -> bool {
    match &kind {
        b"ftyp" => true,
        b"free" | b"wide" => content.is_empty(),
        b"moov" => has_bare_boxes(kind, content),
        _ => false,
    }
}

/// Whether a box at the top of a sound file names neither a video track nor a location. Titles and covers are fine.
fn is_sound(_kind: [u8; 4], content: &[u8]) -> bool {
    let marks: [&[u8]; 5] =
        [b"hdlr\0\0\0\0\0\0\0\0vide", b"mhlrvide", b"\xA9xyz", b"loci\0", b"location.ISO6709"];
    !marks.iter().any(|mark| content.windows(mark.len()).any(|it| it == *mark))
}

/// Whether the content of a box describes picture, sound and subtitle tracks, the encoder, and nothing else.
fn has_bare_boxes(parent: [u8; 4], mut content: &[u8]) -> bool {
    while !content.is_empty() {
        let Some((bytes, kind)) = box_head(content) else { return false };
        let Some((whole, rest)) = content.split_at_checked(bytes as usize) else { return false };
        let inner = &whole[8..];
        let is_bare = match (&parent, &kind) {
            (b"moov", b"trak" | b"udta") | (b"trak", b"mdia") | (b"meta", b"ilst") => {
                has_bare_boxes(kind, inner)
            }
            // It begins with a version and flags.
            (b"udta", b"meta") => inner.get(4..).is_some_and(|it| has_bare_boxes(kind, it)),
            (b"mdia", b"hdlr") => matches!(inner.get(8..12), Some(b"vide" | b"soun" | b"sbtl")),
            (b"moov", b"mvhd" | b"iods")
            | (b"trak", b"tkhd" | b"edts")
            | (b"mdia", b"mdhd" | b"minf")
            | (b"meta", b"hdlr")
            | (b"ilst", b"\xA9too") => true,
            _ => false,
        };
        if !is_bare {
            return false;
        }
        content = rest;
    }
    true
}

/// The length and the type of the box at the start of `bytes`. None for the lengths that have a special meaning.
fn box_head(bytes: &[u8]) -> Option<(u32, [u8; 4])> {
    let (length, rest) = bytes.split_first_chunk()?;
    Some((u32::from_be_bytes(*length), *rest.first_chunk()?)).filter(|it| it.0 >= 8)
}

/// Reads a range of an object into memory, up to the end of the object.
pub async fn read(
    storage: &FileStorage,
    found: &ResolvedObject,
    range: Range<u64>,
) -> Result<Bytes, Problem> {
    let range = range.start.min(found.size())..range.end.min(found.size());
    if range.is_empty() {
        return Ok(Bytes::new());
    }
    let bytes = to_bytes(Body::from_stream(storage.read(found, range)), usize::MAX).await;
    bytes.map_err(|error| INTERNAL.because(format!("The file was not read: {error}.")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Boxes within each other, the outermost first.
    fn nested(kinds: &[&[u8; 4]], content: &[u8]) -> Vec<u8> {
        kinds.iter().rev().fold(content.to_vec(), |inner, kind| {
            let version: &[u8] = if *kind == b"meta" { &[0; 4] } else { &[] };
            let length = u32::try_from(8 + version.len() + inner.len()).unwrap();
            [&length.to_be_bytes(), *kind, version, &inner].concat()
        })
    }

    #[test]
    fn movies_with_metadata_or_data_tracks_are_not_bare() {
        let track = |of: &[u8]| nested(&[b"trak", b"mdia", b"hdlr"], &[&[0; 8], of].concat());
        let cases = [
            (track(b"vide"), true),
            (nested(&[b"udta", b"meta", b"ilst", b"\xA9too"], b"Lavf"), true),
            (track(b"meta"), false),
            (nested(&[b"udta", b"\xA9xyz"], b"+48.8+002.2/"), false),
            (nested(&[b"trak", b"udta", b"loci"], b""), false),
            (nested(&[b"udta", b"meta", b"keys"], b""), false),
            (nested(&[b"meta"], b""), false),
            (b"\0\0\0\x09mvhd".to_vec(), false),
            (b"\0\0\0\0mvhd".to_vec(), false),
        ];
        for (content, expected) in cases {
            assert_eq!(has_bare_boxes(*b"moov", &content), expected, "{content:?}");
        }
    }
}
