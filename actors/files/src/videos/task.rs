//! Tasks of a video, and what they report.

use std::cmp::Ordering;

use entity::{Id, Key, data};

use crate::videos::api::{Source, VideoId};

/// All tracks begin at this time on their own scale: decoding may begin before the first picture is shown. In seconds.
pub const VIDEO_TIMESCALE_SHIFT_SECONDS: u32 = 1;

/// A part of the work on a video. Each runs as a job of its own, on any node. They sort in the order in which they begin.
#[data]
#[derive(Copy)]
pub enum TaskId {
    /// Reads what the file has.
    Probe,
    /// Makes the poster, and the pictures for the time line.
    Pictures,
    /// Encodes a sound track, counted from 0.
    Sound(u8),
    /// Encodes a chunk in a rendition, both counted from 0.
    Encode(u8, u16),
    /// Reads captions, counted from 0.
    Captions(u8),
}

/// What became of a task.
#[data]
pub enum Outcome {
    /// The file is a video.
    Probed(Source),
    /// What was made is stored under [`TaskId::object_key`].
    Made(Made),
    /// It can never succeed, for this reason: at most 200 bytes.
    Failed(String),
}

/// What a task has stored.
#[data]
pub enum Made {
    /// A sound track, or a chunk of a rendition.
    Track(SegmentedTrack),
    /// The poster, and behind it the pictures for the time line.
    Pictures {
        /// How long the poster is, in bytes.
        poster_bytes: u32,
        /// The pictures behind it.
        previews: Previews,
    },
    /// Captions, of so many bytes.
    Captions {
        /// Their length.
        bytes: u32,
    },
}

/// Fragmented MP4: a header, then segments.
#[data]
pub struct SegmentedTrack {
    /// How players call the encoding, such as `avc1.64001f`: at most 40 bytes.
    pub codec: String,
    /// Ticks per second.
    pub timescale: u32,
    /// Digest of the header. Chunks with the same one can be played behind each other.
    pub header_digest: [u8; 16],
    /// Length of the header.
    pub header_bytes: u32,
    /// When the first segment begins, in ticks.
    pub starts_at: u64,
    /// The segments, at most 4,000.
    pub segments: Vec<Segment>,
}

/// A segment, which begins with a key frame.
#[data]
#[derive(Copy)]
pub struct Segment {
    /// Its length in bytes.
    pub bytes: u32,
    /// Its length in time, in ticks.
    pub ticks: u32,
}

/// Pictures for the time line, side by side in one: from left to right, then from top to bottom.
#[data]
#[derive(Copy)]
pub struct Previews {
    /// Length of the picture in bytes.
    pub bytes: u32,
    /// How many pictures there are.
    pub count: u16,
    /// How many there are in a row.
    pub columns: u16,
    /// Width of each, in pixels.
    pub width: u16,
    /// Height of each, in pixels.
    pub height: u16,
    /// From one to the next, in milliseconds.
    pub period_ms: u32,
}

impl TaskId {
    /// Key of the object with what an attempt has made, in the bucket of the owner's files. Each attempt has its own, so
    /// a late one replaces nothing. The keys of a task sort by attempt, and begin with that of no attempt.
    pub fn object_key(self, video: VideoId, attempt: Option<Id>) -> String {
        let task = match self {
            Self::Probe => format!("{video}/video/probe"),
            Self::Pictures => format!("{video}/video/pictures"),
            Self::Sound(track) => format!("{video}/video/sound-{track}"),
            Self::Encode(rendition, chunk) => format!("{video}/video/{rendition}-{chunk}"),
            Self::Captions(track) => format!("{video}/video/captions-{track}"),
        };
        match attempt {
            Some(attempt) => format!("{task}.{attempt}"),
            None => task,
        }
    }

    /// Its place in the order in which tasks begin. No two tasks of a video share one.
    ///
    /// What the first rendition needs comes first. Sound comes before its chunks: a track is one long task.
    pub(super) fn place(self) -> u32 {
        let (stage, track, chunk) = match self {
            Self::Probe => (0, 0, 0),
            Self::Pictures => (1, 0, 0),
            Self::Sound(track) => (2, track, 0),
            Self::Encode(0, chunk) => (3, 0, chunk),
            Self::Captions(track) => (4, track, 0),
            Self::Encode(rendition, chunk) => (5, rendition, chunk),
        };
        u32::from_be_bytes([stage, track, chunk.to_be_bytes()[0], chunk.to_be_bytes()[1]])
    }

    fn at(place: u32) -> Option<Self> {
        let [stage, track, high, low] = place.to_be_bytes();
        let task = match stage {
            0 => Self::Probe,
            1 => Self::Pictures,
            2 => Self::Sound(track),
            3 | 5 => Self::Encode(track, u16::from_be_bytes([high, low])),
            4 => Self::Captions(track),
            _ => return None,
        };
        (task.place() == place).then_some(task)
    }
}

impl Ord for TaskId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.place().cmp(&other.place())
    }
}

impl PartialOrd for TaskId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Key for TaskId {
    fn encode(&self, to: &mut Vec<u8>) {
        self.place().encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Self::at(u32::decode(from)?)
    }
}
