//! Finds out what a file has, and whether it can be used.

use ffmpeg_next::{Rational, frame, media};
use transcode::{Probed, ProbedTrack};

use crate::codecs;
use crate::decoding::Decoding;
use crate::failure::{Failure, Refusal};
use crate::filters::Turn;
use crate::foreign;
use crate::length::count_frames;
use crate::limits::{
    LANGUAGE_BYTES_MAX, PIXEL_STRETCH_MAX, PIXELS_MAX, SIDE_PIXELS_MIN, TITLE_CHARS_MAX, TRACKS_MAX,
};
use crate::rate;
use crate::source::{Source, Track};

/// Reads what a file has. Its first picture is decoded: what files say of themselves is not always true.
pub(crate) fn probe(mut source: Source) -> Result<Probed, Failure> {
    let track = source.picture()?;
    let stream = source.input.stream(track.index).ok_or(Refusal::NoPicture)?;
    let (rate, turn) = (rate::of_stream(&stream), Turn::of_stream(&stream));
    let (width, height) = foreign::size(&stream.parameters());
    check_size(width, height)?;
    let mut frame = first_frame(&mut source, track)?;
    check_size(frame.width(), frame.height())?;
    let aspect = foreign::pixel_aspect(&mut source.input, track.index, &mut frame);
    let (width, height) = shown_size(frame.width(), frame.height(), aspect);
    let (width, height) = if turn.is_sideways { (height, width) } else { (width, height) };
    let (sounds, captions) = (sounds(&source), captions(&source));
    source.reopen()?;
    let frames = count_frames(&mut source, &track, rate)?;
    Ok(Probed {
        duration_ms: 1_000 * frames * u64::from(rate.seconds) / u64::from(rate.frames),
        width,
        height,
        rate,
        is_hdr: foreign::is_hdr(&frame),
        sounds,
        captions,
    })
}

fn first_frame(source: &mut Source, track: Track) -> Result<frame::Video, Failure> {
    let mut frame = frame::Video::empty();
    if Decoding::begin(source, track)?.next(source, &mut frame)? {
        Ok(frame)
    } else {
        Err(Refusal::PictureDamaged.into())
    }
}

fn check_size(width: u32, height: u32) -> Result<(), Refusal> {
    if width.min(height) < SIDE_PIXELS_MIN {
        Err(Refusal::TooSmall(width, height))
    } else if u64::from(width) * u64::from(height) > PIXELS_MAX.into() {
        Err(Refusal::TooLarge(width, height))
    } else {
        Ok(())
    }
}

/// The size of a picture with square pixels. It is never made smaller.
fn shown_size(width: u32, height: u32, pixel: Rational) -> (u32, u32) {
    let Rational(wide, high) = pixel;
    let is_sound = wide > 0 && high > 0;
    if !is_sound || wide / high >= PIXEL_STRETCH_MAX || high / wide >= PIXEL_STRETCH_MAX {
        return (width, height);
    }
    let stretched = |side: u32, by: i32, of: i32| {
        let (by, of) = (u64::from(by.unsigned_abs()), u64::from(of.unsigned_abs()));
        u32::try_from((u64::from(side) * by + of / 2) / of).unwrap_or(u32::MAX)
    };
    if wide > high {
        (stretched(width, wide, high), height)
    } else {
        (width, stretched(height, high, wide))
    }
}

fn sounds(source: &Source) -> Vec<ProbedTrack> {
    tracks(source, media::Type::Audio, |id| codecs::decoder_of(id).is_some())
}

fn captions(source: &Source) -> Vec<ProbedTrack> {
    tracks(source, media::Type::Subtitle, |id| codecs::decoder_of(id).is_some())
}

fn tracks(
    source: &Source,
    medium: media::Type,
    is_usable: impl Fn(ffmpeg_next::codec::Id) -> bool,
) -> Vec<ProbedTrack> {
    let streams = source.input.streams().filter(|it| {
        let parameters = it.parameters();
        parameters.medium() == medium && is_usable(parameters.id())
    });
    let metadata =
        |stream: usize, name| foreign::tag(&source.input, stream, name).filter(|it| !it.is_empty());
    streams
        .take(TRACKS_MAX)
        .map(|it| ProbedTrack {
            stream: u32::try_from(it.index()).unwrap_or(u32::MAX),
            language: metadata(it.index(), c"language")
                .filter(|it| it.len() <= LANGUAGE_BYTES_MAX && it != "und"),
            title: metadata(it.index(), c"title")
                .map(|it| it.chars().take(TITLE_CHARS_MAX).collect()),
        })
        .collect()
}
