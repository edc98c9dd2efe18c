//! Probes the tracks of a file, and whether it can be used.

use ffmpeg_next::format::stream::Disposition;
use ffmpeg_next::{frame, media};
use transcode::{ProbedFile, ProbedTrack};

use crate::codecs;
use crate::failure::{
    LANGUAGE_BYTES_MAX, MediaRefusal, OrderFailure, PIXELS_MAX, SIDE_PIXELS_MIN, TITLE_CHARS_MAX,
    TRACKS_MAX,
};
use crate::filters::{FrameRotation, shown_size};
use crate::foreign::{self, ColourDescription};
use crate::rate::{self, count_frames};
use crate::source::{InputTrack, MediaInput, TrackDecoder};

/// Probes a file. Its first picture is decoded, because the declared metadata may be wrong.
pub(crate) fn probe(mut source: MediaInput) -> Result<ProbedFile, OrderFailure> {
    let track = source.picture()?;
    let stream = source.input.stream(track.index).ok_or(MediaRefusal::NoPicture)?;
    let (rate, turn) = (rate::of_stream(&stream), FrameRotation::of_stream(&stream));
    let (width, height) = foreign::size(&stream.parameters());
    check_size(width, height)?;
    let pixel_aspect = foreign::pixel_aspect(&stream);
    let frame = first_frame(&mut source, track)?;
    check_size(frame.width(), frame.height())?;
    let (width, height) = shown_size(&frame, pixel_aspect);
    let (width, height) = if turn.is_sideways { (height, width) } else { (width, height) };
    let (sounds, captions) =
        (tracks(&source, media::Type::Audio), tracks(&source, media::Type::Subtitle));
    source.reopen()?;
    let frames = count_frames(&mut source, &track, rate)?;
    Ok(ProbedFile {
        duration_ms: 1_000 * frames * u64::from(rate.seconds) / u64::from(rate.frames),
        width,
        height,
        rate,
        is_hdr: ColourDescription::of(&frame).is_hdr(),
        sounds,
        captions,
    })
}

fn first_frame(source: &mut MediaInput, track: InputTrack) -> Result<frame::Video, OrderFailure> {
    let mut frame = frame::Video::empty();
    if TrackDecoder::begin(source, track)?.next(source, &mut frame)? {
        Ok(frame)
    } else {
        Err(MediaRefusal::PictureDamaged.into())
    }
}

fn check_size(width: u32, height: u32) -> Result<(), MediaRefusal> {
    if width.min(height) < SIDE_PIXELS_MIN {
        Err(MediaRefusal::TooSmall(width, height))
    } else if u64::from(width) * u64::from(height) > PIXELS_MAX.into() {
        Err(MediaRefusal::TooLarge(width, height))
    } else {
        Ok(())
    }
}

/// The tracks of a kind: the default one first, and those without a decoder last.
fn tracks(source: &MediaInput, medium: media::Type) -> Vec<ProbedTrack> {
    let mut streams: Vec<_> =
        source.input.streams().filter(|it| it.parameters().medium() == medium).collect();
    streams.sort_by_key(|it| {
        let is_unusable = codecs::decoder_of(it.parameters().id()).is_none();
        (is_unusable, !it.disposition().contains(Disposition::DEFAULT))
    });
    let metadata =
        |stream: usize, name| foreign::tag(&source.input, stream, name).filter(|it| !it.is_empty());
    streams
        .iter()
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
