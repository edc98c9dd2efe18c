//! Encoding plan of a video: its renditions and chunks, its tasks, and what they report.

use std::cmp::Ordering;
use std::ops::Range;

use entity::Key;
use entity::builtin::prelude::*;

use crate::media::api::FileId;

/// Names a video: the file that was uploaded.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct VideoId(pub FileId);

entity::key! { VideoId(FileId) }

impl VideoId {
    /// The id of the file.
    pub fn id(self) -> Id {
        self.0.0
    }
}

/// Longest video, in seconds: 4 hours.
pub const DURATION_SECONDS_MAX: u32 = 4 * 60 * 60;

/// Most sound tracks of a video that are kept, and most captions.
pub const TRACKS_MAX: usize = 8;

/// Length of a segment, in seconds: players switch between renditions as often.
pub const SEGMENT_SECONDS: u32 = 4;

/// Fewest segments of a chunk: every chunk begins with frames that are decoded for nothing.
const CHUNK_SEGMENTS_MIN: u64 = 3;

/// Most chunks of a rendition. Longer videos have longer chunks.
pub const CHUNKS_MAX: u16 = 200;

/// Most frames per second, and the largest number in a [`Rate`].
const FRAMES_PER_SECOND_MAX: u32 = 120;
const RATE_MAX: u32 = 1_000_000;

/// Longest name of a language, in bytes, and longest title of a track, in characters. A longer name is left out, and the
/// rest of a title cut off.
const LANGUAGE_BYTES_MAX: usize = 8;
const TITLE_CHARS_MAX: usize = 80;

/// Shorter sides of renditions, in pixels, and the most bits per second of each.
const LADDER: [(u32, u32); 4] =
    [(360, 900_000), (480, 1_600_000), (720, 3_200_000), (1_080, 6_000_000)];

/// What a video file has.
#[data(json)]
pub struct VideoSource {
    /// How long it is, in milliseconds.
    pub duration_ms: u64,
    /// Width in pixels, as it is shown: upright, with square pixels.
    pub width: u32,
    /// Height in pixels, as it is shown.
    pub height: u32,
    /// Frames per second that its renditions get.
    pub rate: Rate,
    /// Whether its colours are brighter than those of ordinary screens (PQ, HLG).
    pub is_hdr: bool,
    /// Its sound tracks, at most 8.
    pub sounds: Vec<SourceTrack>,
    /// Its captions, at most 8.
    pub captions: Vec<SourceTrack>,
}

/// A track of a file.
#[data(json)]
pub struct SourceTrack {
    /// Which stream of the file it is.
    pub stream: u32,
    /// Its language, as ISO 639-2 calls it: at most 8 bytes.
    pub language: Option<String>,
    /// Its title, at most 80 characters.
    pub title: Option<String>,
}

/// Frames per second, as a fraction: 30000/1001 is usual.
#[data(json)]
#[derive(Copy)]
pub struct Rate {
    /// So many frames
    pub frames: u32,
    /// in so many seconds.
    pub seconds: u32,
}

/// A video in one size.
#[data(json)]
#[derive(Copy)]
pub struct Rendition {
    /// Width in pixels, even.
    pub width: u32,
    /// Height in pixels, even.
    pub height: u32,
    /// Most bits per second, over some seconds.
    pub bits_per_second_max: u32,
}

/// The encoding plan of a video. It never changes.
#[data]
pub struct EncodingPlan {
    pub source: VideoSource,
    /// The renditions, the smallest first: at most 4. They are made in this order.
    pub renditions: Vec<Rendition>,
    /// Frames of a segment.
    pub segment_frames: u32,
    /// Segments of a chunk.
    pub chunk_segments: u32,
    /// Chunks of each rendition.
    pub chunks: u16,
}

impl EncodingPlan {
    /// The plan for a file.
    pub fn of(source: VideoSource) -> Self {
        let Rate { frames, seconds } = source.rate;
        let segment_frames = (SEGMENT_SECONDS * frames).div_ceil(seconds).max(1);
        let milliseconds = 1_000 * u64::from(seconds);
        let all_frames = (source.duration_ms * u64::from(frames)).div_ceil(milliseconds).max(1);
        let segments = all_frames.div_ceil(segment_frames.into());
        let chunk_segments = segments.div_ceil(CHUNKS_MAX.into()).max(CHUNK_SEGMENTS_MIN);
        Self {
            renditions: renditions(source.width, source.height),
            source,
            segment_frames,
            chunk_segments: u32::try_from(chunk_segments).unwrap_or(u32::MAX),
            chunks: u16::try_from(segments.div_ceil(chunk_segments)).unwrap_or(u16::MAX),
        }
    }

    /// All tasks after the probe, in the order in which they begin.
    pub fn tasks(&self) -> Vec<TaskId> {
        let numbers = |count: usize| (0..=u8::MAX).take(count);
        let chunks_of = |it| (0..self.chunks).map(move |chunk| TaskId::Encode(it, chunk));
        let mut tasks = vec![TaskId::Pictures];
        tasks.extend(numbers(self.source.sounds.len()).map(TaskId::Sound));
        tasks.extend(numbers(self.source.captions.len()).map(TaskId::Captions));
        tasks.extend(numbers(self.renditions.len()).flat_map(chunks_of));
        tasks.sort();
        tasks
    }
}

impl VideoSource {
    /// Checks the source against the limits of videos.
    pub(super) fn checked(mut self) -> Result<Self, &'static str> {
        let Rate { frames, seconds } = self.rate;
        if self.duration_ms > u64::from(DURATION_SECONDS_MAX) * 1_000 {
            return Err("The video is too long: it may last 4 hours.");
        }
        let is_rate = (1..=RATE_MAX).contains(&frames) && (1..=RATE_MAX).contains(&seconds);
        if !is_rate || frames / seconds > FRAMES_PER_SECOND_MAX {
            return Err("The video has no usual number of frames per second.");
        }
        if self.width == 0 || self.height == 0 {
            return Err("The video has no picture.");
        }
        for tracks in [&mut self.sounds, &mut self.captions] {
            tracks.truncate(TRACKS_MAX);
            for track in tracks {
                track.language = track.language.take().filter(|it| it.len() <= LANGUAGE_BYTES_MAX);
                let title = track.title.take().filter(|it| !has_coordinates(it));
                track.title = title.map(|it| it.chars().take(TITLE_CHARS_MAX).collect());
            }
        }
        Ok(self)
    }
}

/// The frames of a chunk. The last one ends with the video, whenever that is.
pub fn frames_of_chunk(plan: &EncodingPlan, chunk: u16) -> (u64, Option<u64>) {
    let frames = u64::from(plan.segment_frames) * u64::from(plan.chunk_segments);
    let Range { start, end } = u64::from(chunk) * frames..(u64::from(chunk) + 1) * frames;
    (start, (chunk + 1 < plan.chunks).then_some(end))
}

/// Renditions for a picture, the smallest first. None is larger than the picture.
pub fn renditions(width: u32, height: u32) -> Vec<Rendition> {
    let shorter = width.min(height).max(2);
    let scaled = |side: u32, of: u32| {
        let pixels = u64::from(of) * u64::from(side) / u64::from(shorter);
        u32::try_from(pixels & !1).unwrap_or(u32::MAX).max(2)
    };
    let smaller = LADDER.into_iter().filter(|(side, _)| *side <= shorter);
    let mut sides: Vec<(u32, u32)> = smaller.collect();
    if sides.is_empty() {
        sides.push((shorter, LADDER[0].1));
    }
    let rendition = |(side, bits_per_second_max)| Rendition {
        width: scaled(side, width),
        height: scaled(side, height),
        bits_per_second_max,
    };
    sides.into_iter().map(rendition).collect()
}

/// All tracks begin at this time on their own scale: decoding may begin before the first picture is shown. In seconds.
pub const VIDEO_TIMESCALE_SHIFT_SECONDS: u32 = 1;

/// A part of the work on a video. Each runs as a job of its own, on any node. They sort in the order in which they begin.
#[data(json)]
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

/// The result of a task.
#[data(json)]
pub enum VideoTaskOutcome {
    /// The file is a video.
    Probed(VideoSource),
    /// What was made is stored under [`TaskId::object_key`].
    Made(VideoTaskOutput),
    /// It can never succeed, for this reason: at most 200 bytes.
    Failed(String),
}

/// What a task has stored.
#[data(json)]
pub enum VideoTaskOutput {
    /// A sound track, or a chunk of a rendition.
    Track(SegmentedTrack),
    /// The poster, followed by the preview pictures for the timeline.
    Pictures {
        /// How long the poster is, in bytes.
        poster_bytes: u32,
        /// The preview pictures after the poster.
        previews: Previews,
    },
    /// A caption track.
    Captions {
        /// The size of the captions in bytes.
        bytes: u32,
    },
}

/// Fragmented MP4: a header, then segments.
#[data(json)]
pub struct SegmentedTrack {
    /// How players call the encoding, such as `avc1.64001f`: at most 40 bytes.
    pub codec: String,
    /// Ticks per second.
    pub timescale: u32,
    /// Digest of the header. Chunks with the same header can be played in sequence.
    pub header_digest: [u8; 16],
    /// Length of the header.
    pub header_bytes: u32,
    /// When the first segment begins, in ticks.
    pub starts_at: u64,
    /// The segments, at most 4,000.
    pub segments: Vec<VideoSegmentSize>,
}

/// A segment, which begins with a key frame.
#[data(json)]
#[derive(Copy)]
pub struct VideoSegmentSize {
    /// Its length in bytes.
    pub bytes: u32,
    /// Its length in time, in ticks.
    pub ticks: u32,
}

/// Pictures for the time line, side by side in one: from left to right, then from top to bottom.
#[data(json)]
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
    /// Priority of a task: those that the first rendition needs come first. Sound comes before its chunks: a track is
    /// one long task.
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

// Detection of geographic coordinates in the texts of a video. Drones and dashboard cameras write them as subtitles.

/// Decimals from which a number is taken for a coordinate: about 10 metres.
const DECIMALS_MIN: usize = 4;

/// Signs of a position. With one of them, a decimal less is enough.
const HINTS: [&str; 6] = ["gps", "lat", "lon", "$g", "°", "+"];

/// Whether a text has two numbers that look like a latitude and a longitude.
pub fn has_coordinates(text: &str) -> bool {
    let text = text.to_lowercase();
    let decimals_min = DECIMALS_MIN - usize::from(HINTS.iter().any(|it| text.contains(it)));
    let is_coordinate = |&(at, mark): &(usize, &str)| {
        let digits = |it: &str| it.bytes().take_while(u8::is_ascii_digit).count();
        let rest = &text[at + mark.len()..];
        let has_fraction = match mark {
            "." => digits(rest) >= decimals_min,
            // With three digits it separates thousands.
            "," => digits(rest) >= DECIMALS_MIN,
            _ => digits(rest.trim_start()) > 0,
        };
        has_fraction && text[..at].ends_with(|it: char| it.is_ascii_digit())
    };
    text.match_indices(['.', ',', '°']).filter(is_coordinate).count() >= 2
}

/// Removes the cues with coordinates from captions in `WebVTT`.
pub fn without_coordinates(captions: &str) -> String {
    // The first line of a cue has its times.
    let is_kept = |cue: &&str| !cue.split_once('\n').is_some_and(|(_, it)| has_coordinates(it));
    captions.split_inclusive("\n\n").filter(is_kept).collect()
}
