//! Reports: the results of orders.

use serde::{Deserialize, Serialize};

use crate::order::FrameRate;

/// The result of an order.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TranscodeReport {
    /// The contents of the file.
    Probed(ProbedFile),
    /// Fragmented MP4 was written.
    Track(WrittenTrack),
    /// Pictures were written: the poster, and behind it all others in one.
    Pictures(WrittenPictures),
    /// Captions were written.
    Captions,
    /// The pixels of a still picture were written, row by row as RGBA, and behind them its ICC profile if it has one.
    Still(DecodedStill),
    /// A picture was written as AVIF.
    Avif,
    /// The file cannot be used, and another attempt would not help.
    Refused(FileRefusal),
}

/// Why a file cannot be used.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FileRefusal {
    /// A message for people, such as "The file is damaged: it ends in the middle."
    pub reason: String,
}

/// The result of probing a file.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ProbedFile {
    /// How long it is, in milliseconds.
    pub duration_ms: u64,
    /// Width in pixels, as it is shown: upright, with square pixels.
    pub width: u32,
    /// Height in pixels, as it is shown.
    pub height: u32,
    /// Frames per second that fit it: a usual rate, at most 60.
    pub rate: FrameRate,
    /// Whether its colours are brighter than those of ordinary screens (PQ, HLG).
    pub is_hdr: bool,
    /// Sound tracks: the default one first, and those that cannot be decoded last. Their tasks say that they are left out.
    pub sounds: Vec<ProbedTrack>,
    /// Captions, in the same order.
    pub captions: Vec<ProbedTrack>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ProbedTrack {
    pub stream: u32,
    /// Its language, as the file says it.
    pub language: Option<String>,
    /// Its title, as the file says it.
    pub title: Option<String>,
}

/// A track written as fragmented MP4: a header, then segments. All time stamps are one second late
/// on purpose: decoding may begin before the first picture is shown.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct WrittenTrack {
    /// How players call the encoding, such as `avc1.64001f`.
    pub codec: String,
    /// Ticks per second.
    pub timescale: u32,
    /// Length of the header, in bytes.
    pub header_bytes: u32,
    /// When the first segment begins, in ticks: the first time at which something of it is shown or heard.
    pub starts_at: u64,
    pub segments: Vec<WrittenSegment>,
    /// Frames of the file that could not be decoded.
    pub frames_damaged: u64,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct WrittenSegment {
    /// Its length in bytes.
    pub bytes: u32,
    /// Its length in time, in ticks.
    pub ticks: u32,
}

/// Pictures that were written, as JPEG.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct WrittenPictures {
    /// Length of the poster, in bytes.
    pub poster_bytes: u32,
    /// Length of the picture with all others, in bytes.
    pub previews_bytes: u32,
    /// How many pictures it has: fewer than ordered if the file ends early.
    pub count: u32,
}

/// A still picture that was decoded.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct DecodedStill {
    pub width: u32,
    pub height: u32,
    /// Its colour primaries, as ITU-T H.273 numbers them.
    pub primaries: u8,
}

/// The result of a `media-worker`'s self-check.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SelfCheck {
    /// Versions of `FFmpeg`'s libraries.
    pub version: String,
    /// Why it cannot work here, such as a missing encoder.
    pub missing: Option<String>,
    /// Sandbox features that the kernel does not allow: `namespaces`, `seccomp`, `landlock`.
    pub unconfined: Vec<String>,
}
