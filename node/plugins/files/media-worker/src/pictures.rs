//! Makes the poster, and pictures for the time line, side by side in one.

use std::io::{self, Write};

use ffmpeg_next::{Rescale, frame};
use transcode::{OutputFrameMessage, PicturesOrder, WrittenPictures, write_frame};

use crate::failure::{MediaRefusal, OrderFailure};
use crate::filters::{FilterChain, FrameFormat, FrameRotation};
use crate::source::{InputTrack, MediaInput, TrackDecoder};
use crate::{foreign, jpeg};

/// How far a file is decoded to get at a picture, in seconds. If its key frames are farther apart, the one before has to do.
const DECODED_SECONDS_MAX: i64 = 10;

/// Among how many of the first pictures the poster is chosen: many videos begin in black.
const POSTER_CHOICES: u32 = 10;

/// Pictures of a file, from its beginning to its end.
struct PreviewFrames {
    source: MediaInput,
    track: InputTrack,
    decoding: TrackDecoder,
    /// The latest picture, and when it is shown, on the track's scale.
    latest: Option<(i64, frame::Video)>,
}

/// All pictures for the time line in one.
struct SpriteSheet {
    picture: frame::Video,
    width: usize,
    height: usize,
    columns: usize,
}

/// Makes the ordered pictures: the poster, and then the sheet.
pub(crate) fn pictures(
    mut source: MediaInput,
    order: &PicturesOrder,
    out: &mut dyn Write,
) -> Result<WrittenPictures, OrderFailure> {
    let track = source.picture()?;
    source.read_only(track.index);
    let stream = source.input.stream(track.index).ok_or(MediaRefusal::NoPicture)?;
    let (turn, is_hdr) = (FrameRotation::of_stream(&stream), order.is_hdr);
    let (pixel_aspect, pixel) = (foreign::pixel_aspect(&stream), jpeg::PIXEL);
    let filters = |width, height| {
        FilterChain::new(FrameFormat { width, height, turn, pixel_aspect, is_hdr, pixel })
    };
    let mut as_poster = filters(order.poster_width, order.poster_height);
    let mut as_preview = filters(order.preview_width, order.preview_height);
    let decoding = TrackDecoder::begin(&source, track)?;
    let mut pictures = PreviewFrames { source, track, decoding, latest: None };
    let mut sheet = SpriteSheet::new(order);
    let mut poster: Option<(u64, frame::Video)> = None;
    for number in 0..order.count {
        let frame = pictures.at(i64::from(number) * i64::from(order.period_ms))?;
        let preview = as_preview.run(frame)?;
        let contrast = contrast(&preview);
        if number < POSTER_CHOICES && poster.as_ref().is_none_or(|(most, _)| contrast > *most) {
            poster = Some((contrast, as_poster.run(frame)?));
        }
        sheet.add(number as usize, &preview);
        let done = 1_000 * u64::from(number) / u64::from(order.count);
        write_frame(out, &OutputFrameMessage::Progress(u16::try_from(done).unwrap_or(1_000)))?;
    }
    let (_, mut poster) = poster.ok_or(MediaRefusal::PictureDamaged)?;
    let (poster, previews) = (jpeg::encode(&mut poster)?, jpeg::encode(&mut sheet.picture)?);
    let length = |it: &[u8]| u32::try_from(it.len()).map_err(io::Error::other);
    let (poster_bytes, previews_bytes) = (length(&poster)?, length(&previews)?);
    write_frame(out, &OutputFrameMessage::Data(poster))?;
    write_frame(out, &OutputFrameMessage::Data(previews))?;
    Ok(WrittenPictures { poster_bytes, previews_bytes, count: order.count })
}

impl PreviewFrames {
    /// The picture at `milliseconds` after the beginning, or a little later. At the end, the last picture.
    fn at(&mut self, milliseconds: i64) -> Result<&frame::Video, OrderFailure> {
        let far = DECODED_SECONDS_MAX.rescale((1, 1), self.track.time_base);
        let after = milliseconds.rescale((1, 1_000), self.track.time_base);
        let target = self.track.starts_at.saturating_add(after);
        if self.latest.as_ref().is_some_and(|(at, _)| target.saturating_sub(*at) > far) {
            self.decoding.seek(&mut self.source, target)?;
            self.next()?;
        }
        while self
            .latest
            .as_ref()
            .is_none_or(|(at, _)| *at < target && target.saturating_sub(*at) <= far)
        {
            if !self.next()? {
                break;
            }
        }
        let (_, frame) = self.latest.as_ref().ok_or(MediaRefusal::PictureDamaged)?;
        Ok(frame)
    }

    fn next(&mut self) -> Result<bool, OrderFailure> {
        let mut frame = frame::Video::empty();
        let is_there = self.decoding.next(&mut self.source, &mut frame)?;
        if is_there {
            let before = self.latest.as_ref().map_or(self.track.starts_at, |(at, _)| *at);
            self.latest = Some((frame.timestamp().unwrap_or(before), frame));
        }
        Ok(is_there)
    }
}

impl SpriteSheet {
    fn new(order: &PicturesOrder) -> Self {
        let columns = order.columns.max(1);
        let rows = order.count.div_ceil(columns);
        let (width, height) = (order.preview_width, order.preview_height);
        let mut picture = frame::Video::new(jpeg::PIXEL, width * columns, height * rows);
        // Black, where there is no picture.
        for (plane, value) in [(0, 0), (1, 1 << 7), (2, 1 << 7)] {
            picture.data_mut(plane).fill(value);
        }
        let [width, height, columns] = [width, height, columns].map(|it| it as usize);
        Self { picture, width, height, columns }
    }

    fn add(&mut self, number: usize, picture: &frame::Video) {
        let (left, top) = (number % self.columns * self.width, number / self.columns * self.height);
        for plane in 0..3 {
            let (from_stride, stride) = (picture.stride(plane), self.picture.stride(plane));
            let rows = picture.data(plane).chunks(from_stride).take(self.height);
            for (row, pixels) in rows.enumerate() {
                let at = (top + row) * stride + left;
                self.picture.data_mut(plane)[at..at + self.width]
                    .copy_from_slice(&pixels[..self.width]);
            }
        }
    }
}

/// How much the light of a picture differs from place to place: nothing in one that is black.
fn contrast(picture: &frame::Video) -> u64 {
    let (width, stride) = (picture.width() as usize, picture.stride(0));
    let light = || picture.data(0).chunks(stride).flat_map(|row| &row[..width.min(row.len())]);
    let sum: u64 = light().map(|it| u64::from(*it)).sum();
    let mean = sum / (light().count() as u64).max(1);
    light().map(|it| u64::from(*it).abs_diff(mean)).sum()
}
