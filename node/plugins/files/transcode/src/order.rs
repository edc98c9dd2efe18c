//! Orders: what a process is to make of the file.

use serde::{Deserialize, Serialize};

/// The job of a worker process.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TranscodeOrder {
    /// Report the properties and tracks of the file.
    Probe,
    /// Encode some frames of its picture.
    Encode(EncodeOrder),
    /// Encode the same frames in several sizes, and decode them once. Each order gets its data and its report, one after
    /// the other. A refusal is the only report.
    EncodeAll(Vec<EncodeOrder>),
    /// Encode a sound track as AAC, all of it.
    Sound(SoundOrder),
    /// Make a poster and the pictures for the time line.
    Pictures(PicturesOrder),
    /// Write the captions of this stream as `WebVTT`.
    Captions { stream: u32 },
    /// Decode the file as a still picture.
    Still(StillOrder),
    /// Encode the file as AVIF. It holds the pixels of a still picture in sRGB, row by row, three bytes each.
    Avif { width: u32, height: u32 },
}

/// Frames per second, as a fraction.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FrameRate {
    pub frames: u32,
    pub seconds: u32,
}

/// Frames to be encoded as H.264 in fragmented MP4, each segment a fragment that begins with a key frame.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct EncodeOrder {
    /// Width in pixels, even.
    pub width: u32,
    /// Height in pixels, even.
    pub height: u32,
    /// Frames per second. Frames of the file are repeated or left out to fit.
    pub rate: FrameRate,
    /// Whether colours are to be brought down to those of ordinary screens.
    pub is_hdr: bool,
    /// Most bits per second, over some seconds.
    pub bits_per_second_max: u32,
    pub segment_frames: u32,
    /// The first frame, counted from the beginning of the file.
    pub from_frame: u64,
    /// Behind the last frame; the end of the file when not given.
    pub to_frame: Option<u64>,
}

/// A sound track to be encoded.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SoundOrder {
    pub stream: u32,
    /// Length of a segment, in seconds.
    pub segment_seconds: u32,
}

/// Pictures to be made.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct PicturesOrder {
    /// Width of the poster, in pixels.
    pub poster_width: u32,
    /// Height of the poster, in pixels.
    pub poster_height: u32,
    /// Whether colours are to be brought down to those of ordinary screens.
    pub is_hdr: bool,
    /// Width of each picture for the time line, in pixels.
    pub preview_width: u32,
    /// Height of each picture for the time line, in pixels.
    pub preview_height: u32,
    /// From one to the next, in milliseconds.
    pub period_ms: u32,
    pub count: u32,
    /// Number of pictures in a row of the sheet.
    pub columns: u32,
}

/// A still picture to be decoded. One that is too large is reduced, with the same proportions.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct StillOrder {
    pub format: StillFormat,
    /// Most pixels of the result.
    pub pixels_max: u32,
    /// Longest side of the result, in pixels.
    pub side_max: u32,
    /// Most memory that the process may allocate, in bytes. Its general limit applies in any case.
    pub memory_bytes_max: Option<u64>,
}

/// A format of still pictures.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StillFormat {
    Bmp,
    /// HEIC or AVIF.
    Heif,
    Jpeg,
    Png,
    Tiff,
}

/// The argument that runs the self-check of a `media-worker`.
pub const CHECK: &str = "check";

pub const PROGRAM: &str = "media-worker";
