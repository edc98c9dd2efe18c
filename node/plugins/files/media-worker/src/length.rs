//! Length of a video, in frames of a constant rate. The planner and the last chunk have to agree on it.

use ffmpeg_next::ffi::AV_NOPTS_VALUE;
use ffmpeg_next::rescale::TIME_BASE;
use ffmpeg_next::{Packet, Rational, Rescale, media};
use transcode::Rate;

use crate::failure::{MediaRefusal, OrderFailure};
use crate::foreign;
use crate::limits::DURATION_SECONDS_MAX;
use crate::rate::frame_length;
use crate::source::{InputTrack, MediaInput};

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

/// Counts the frames of a picture up to its end, or that of the sound if that goes on.
///
/// The end is looked for in the file itself: descriptions are wrong, missing, or older than the end of the upload.
pub(crate) fn count_frames(
    source: &mut MediaInput,
    track: &InputTrack,
    rate: Rate,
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
