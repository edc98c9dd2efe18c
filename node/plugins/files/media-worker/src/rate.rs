//! Constant frame rate of a video, and its length in frames of that rate.

use ffmpeg_next::ffi::AV_NOPTS_VALUE;
use ffmpeg_next::format::stream::Stream;
use ffmpeg_next::rescale::TIME_BASE;
use ffmpeg_next::{Packet, Rational, Rescale, media};
use transcode::FrameRate;

use crate::failure::{DURATION_SECONDS_MAX, MediaRefusal, OrderFailure};
use crate::foreign;
use crate::source::{InputTrack, MediaInput};

/// Rates that players and encoders meet every day, the slowest first. None is higher: few people see a difference, and
/// every frame costs.
const USUAL: [FrameRate; 12] = [
    rate(10, 1),
    rate(12, 1),
    rate(15, 1),
    rate(20, 1),
    rate(24_000, 1_001),
    rate(24, 1),
    rate(25, 1),
    rate(30_000, 1_001),
    rate(30, 1),
    rate(50, 1),
    rate(60_000, 1_001),
    rate(60, 1),
];

/// How far a rate may be from a usual one that is meant: a hundredth.
const DEVIATION_MAX: f64 = 0.01;

const fn rate(frames: u32, seconds: u32) -> FrameRate {
    FrameRate { frames, seconds }
}

/// The rate that fits a track.
pub(crate) fn of_stream(stream: &Stream<'_>) -> FrameRate {
    fitting(per_second(stream.avg_frame_rate()), per_second(stream.rate()))
}

/// The length of a frame, in seconds.
pub(crate) fn frame_length(rate: FrameRate) -> Rational {
    let number = |it| i32::try_from(it).unwrap_or(i32::MAX);
    Rational(number(rate.seconds), number(rate.frames))
}

/// The usual rate for a track that has `average` frames per second, and would have `densest` if all followed each other
/// like the nearest two do. An unknown rate is 0.
fn fitting(average: f64, densest: f64) -> FrameRate {
    let [average, densest] = [average, densest].map(halved);
    let is_known = average > 0.0;
    let meant = near(average).or_else(|| near(densest));
    let next = || USUAL.into_iter().find(|it| is_known && frames_per_second(*it) >= average);
    meant.or_else(next).unwrap_or(rate(30, 1))
}

/// Leaves out every other frame until there are few enough.
fn halved(mut frames: f64) -> f64 {
    let most = frames_per_second(USUAL[USUAL.len() - 1]);
    while frames.is_finite() && frames > most * (1.0 + DEVIATION_MAX) {
        frames /= 2.0;
    }
    frames
}

fn near(frames: f64) -> Option<FrameRate> {
    let distance =
        |it: &FrameRate| (frames_per_second(*it) - frames).abs() / frames_per_second(*it);
    let nearest = USUAL.into_iter().min_by(|a, b| distance(a).total_cmp(&distance(b)))?;
    (distance(&nearest) <= DEVIATION_MAX).then_some(nearest)
}

fn per_second(rate: Rational) -> f64 {
    if rate.denominator() == 0 { 0.0 } else { f64::from(rate) }
}

fn frames_per_second(rate: FrameRate) -> f64 {
    f64::from(rate.frames) / f64::from(rate.seconds)
}

// Length of a video, in frames of a constant rate. The planner and the last chunk have to agree on it.

/// A second, in microseconds.
const SECOND: i64 = 1_000_000;

/// By how much other tracks must outlast the picture so that its last frame stays, in microseconds. Less is how encoders
/// of sound fill their last block.
const STILL_MIN: i64 = SECOND;

/// By how much a file may be shorter than it says, in microseconds: captions may outlast everything.
const MISSING_MAX: i64 = 5 * SECOND;

/// When the tracks of a file end, in microseconds after the beginning of its picture.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
struct TrackEnds {
    picture: i64,
    sound: i64,
    captions: i64,
}

/// Counts the frames of a picture up to its end, or that of the sound if that is longer.
///
/// The end is looked for in the file itself: descriptions are wrong, missing, or older than the end of the upload.
pub(crate) fn count_frames(
    source: &mut MediaInput,
    track: &InputTrack,
    rate: FrameRate,
) -> Result<u64, OrderFailure> {
    let length = source.input.duration();
    let is_declared = length != AV_NOPTS_VALUE && !foreign::is_length_guessed(&source.input);
    let begins_at = track.starts_at.rescale(track.time_base, TIME_BASE);
    // Some formats count from the time stamp 0, and others from the first packet.
    let length = if (0..length).contains(&begins_at) { length - begins_at } else { length };
    let declared = (is_declared && !source.is_stream()).then_some(length);
    if declared.is_some_and(is_too_long) {
        return Err(MediaRefusal::TooLong.into());
    }
    if let Some(length) = declared {
        let last = length.rescale(TIME_BASE, track.time_base);
        source.seek(track, track.starts_at.saturating_add(last))?;
    }
    let end = end(read_ends(source, track, frame_length(rate))?, declared)?;
    let frames = end.rescale(TIME_BASE, frame_length(rate)).max(1);
    Ok(frames.unsigned_abs())
}

/// When the video ends, in microseconds.
fn end(found: TrackEnds, declared: Option<i64>) -> Result<i64, MediaRefusal> {
    let TrackEnds { picture, sound, captions } = found;
    let last = picture.max(sound).max(captions);
    if let Some(declared) = declared
        && last.saturating_add(MISSING_MAX.min(declared / 4)) < declared
    {
        let seconds = |it: i64| it.max(0).unsigned_abs() / SECOND.unsigned_abs();
        return Err(MediaRefusal::EndsEarly(seconds(last), seconds(declared)));
    }
    let end = if sound - picture > STILL_MIN { sound } else { picture };
    if is_too_long(end) { Err(MediaRefusal::TooLong) } else { Ok(end) }
}

fn is_too_long(length: i64) -> bool {
    length.max(0).unsigned_abs() > DURATION_SECONDS_MAX * SECOND.unsigned_abs()
}

/// Reads from here to the end of the file.
fn read_ends(
    source: &mut MediaInput,
    track: &InputTrack,
    frame: Rational,
) -> Result<TrackEnds, OrderFailure> {
    let frame = 1.rescale(frame, TIME_BASE);
    let begins_at = track.starts_at.rescale(track.time_base, TIME_BASE);
    let mut ends = TrackEnds::default();
    while let Some(packet) = source.read_any()? {
        let Some(stream) = source.input.stream(packet.stream()) else { continue };
        let Some(end) = end_of(&packet, stream.time_base(), frame) else { continue };
        let end = end.saturating_sub(begins_at);
        let latest = match stream.parameters().medium() {
            media::Type::Video if packet.stream() == track.index => &mut ends.picture,
            media::Type::Audio => &mut ends.sound,
            media::Type::Subtitle => &mut ends.captions,
            media::Type::Video
            | media::Type::Data
            | media::Type::Attachment
            | media::Type::Unknown => continue,
        };
        *latest = end.max(*latest);
    }
    Ok(ends)
}

fn end_of(packet: &Packet, time_base: Rational, frame: i64) -> Option<i64> {
    // A file leaves out when a frame is shown only if that is later than it is decoded.
    let delay = if packet.pts().is_some() { 0 } else { frame };
    let begins = packet.pts().or(packet.dts())?.rescale(time_base, TIME_BASE).saturating_add(delay);
    let lasts = packet.duration().rescale(time_base, TIME_BASE);
    Some(begins.saturating_add(if lasts > 0 { lasts } else { frame }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_gets_a_usual_rate() {
        let cases = [
            (30.0, 30.0, rate(30, 1)),
            (29.97, 29.97, rate(30_000, 1_001)),
            (23.976, 24.0, rate(24_000, 1_001)),
            (24.0, 24.0, rate(24, 1)),
            (119.88, 119.88, rate(60_000, 1_001)),
            (100.0, 100.0, rate(50, 1)),
            (240.0, 240.0, rate(60, 1)),
            // Recorded screens and phones: frames come when there is something new.
            (22.5, 30.0, rate(30, 1)),
            (13.2, 90_000.0, rate(15, 1)),
            (1.0, 1.0, rate(10, 1)),
            (0.0, 25.0, rate(25, 1)),
            (0.0, 0.0, rate(30, 1)),
        ];
        for (average, densest, expected) in cases {
            assert_eq!(fitting(average, densest), expected, "{average} {densest}");
        }
    }

    #[test]
    fn the_end_is_where_the_picture_ends() {
        let at = |picture, sound, captions| TrackEnds {
            picture: picture * SECOND,
            sound: sound * SECOND,
            captions: captions * SECOND,
        };
        let cases = [
            (at(20, 0, 0), Some(20), Ok(20)),
            (at(20, 21, 0), Some(21), Ok(20)),
            (at(1, 180, 0), Some(180), Ok(180)),
            (at(20, 20, 24), Some(24), Ok(20)),
            (at(20, 20, 0), None, Ok(20)),
            (at(9, 9, 0), Some(20), Err(MediaRefusal::EndsEarly(9, 20))),
            (at(1, 1, 0), Some(2), Err(MediaRefusal::EndsEarly(1, 2))),
            (at(20_000, 0, 0), None, Err(MediaRefusal::TooLong)),
        ];
        for (found, declared, expected) in cases {
            let declared = declared.map(|it: i64| it * SECOND);
            assert_eq!(end(found, declared), expected.map(|it: i64| it * SECOND), "{found:?}");
        }
    }
}
