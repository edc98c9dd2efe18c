//! Encodes a range of frames as H.264. Ranges that several processes have encoded can be played behind each other.
//!
//! Output frames are counted, not seconds: each shows what the file shows at its time. Frames of the file are repeated or
//! left out to fit, whatever its time stamps are.

use std::io::Write;

use ffmpeg_next::format::Pixel;
use ffmpeg_next::{Rescale, frame};
use transcode::{EncodeOrder, MadeTrack, OutputFrameMessage, Report, write_frame};

use crate::decoding::TrackDecoder;
use crate::failure::{MediaRefusal, OrderFailure};
use crate::filters::{FilterChain, FrameFormat, FrameRotation};
use crate::foreign;
use crate::h264::H264Encoder;
use crate::length::count_frames;
use crate::rate::frame_length;
use crate::source::{InputTrack, MediaInput};

/// The pictures of a file by the numbers of output frames.
struct FrameSource {
    source: MediaInput,
    track: InputTrack,
    decoding: TrackDecoder,
    order: EncodeOrder,
}

/// A size that the pictures are encoded in.
struct EncodedSize {
    filters: FilterChain,
    encoding: H264Encoder,
    /// What it has written while the sizes before it have the output.
    held: Vec<u8>,
}

/// Encodes the frames of the first order in the sizes of all. Reports each size but the last, which it returns.
pub(crate) fn encode(
    mut source: MediaInput,
    orders: &[EncodeOrder],
    out: &mut dyn Write,
) -> Result<MadeTrack, OrderFailure> {
    let order = orders.first().ok_or(MediaRefusal::NoPicture)?;
    let track = source.picture()?;
    let from = order.from_frame;
    let to = if let Some(to) = order.to_frame {
        to
    } else {
        let frames = count_frames(&mut source, &track, order.rate)?;
        source.reopen()?;
        frames
    };
    let stream = source.input.stream(track.index).ok_or(MediaRefusal::NoPicture)?;
    let (turn, pixel_aspect) = (FrameRotation::of_stream(&stream), foreign::pixel_aspect(&stream));
    let mut sizes = Vec::new();
    for order in orders {
        let EncodeOrder { width, height, is_hdr, .. } = *order;
        let look = FrameFormat { width, height, turn, pixel_aspect, is_hdr, pixel: Pixel::YUV420P };
        let encoding = H264Encoder::begin(order, from..to.max(from + 1))?;
        sizes.push(EncodedSize { filters: FilterChain::new(look), encoding, held: Vec::new() });
    }
    let frames_damaged = FrameSource::open(source, track, order)?.encode(&mut sizes, out)?;
    let mut made = None;
    for EncodedSize { encoding, held, .. } in sizes {
        if let Some(before) = made {
            write_frame(out, &OutputFrameMessage::Report(Report::Track(before)))?;
        }
        out.write_all(&held)?;
        made = Some(encoding.finish(frames_damaged, out)?);
    }
    Ok(made.expect("there is an order"))
}

impl FrameSource {
    /// Goes to where the first frame can be decoded.
    fn open(
        mut source: MediaInput,
        track: InputTrack,
        order: &EncodeOrder,
    ) -> Result<Self, OrderFailure> {
        source.read_only(track.index);
        let mut decoding = TrackDecoder::begin(&source, track)?;
        if order.from_frame > 0 {
            let from = i64::try_from(order.from_frame).unwrap_or(i64::MAX);
            let after = from.rescale(frame_length(order.rate), track.time_base);
            decoding.seek(&mut source, track.starts_at.saturating_add(after))?;
        }
        Ok(Self { source, track, decoding, order: *order })
    }

    /// Encodes each picture for as long as it is shown. Returns how many were damaged.
    fn encode(
        &mut self,
        sizes: &mut [EncodedSize],
        out: &mut dyn Write,
    ) -> Result<u64, OrderFailure> {
        let (first, others) = sizes.split_first_mut().expect("there is an order");
        let mut shown: Option<(u64, frame::Video)> = None;
        let (mut damaged, mut damaged_before) = (0, 0);
        while !first.encoding.is_complete() {
            let mut next = frame::Video::empty();
            let is_there = self.decoding.next(&mut self.source, &mut next)?;
            if !is_there && shown.is_none() {
                return Err(MediaRefusal::PictureDamaged.into());
            }
            let after = shown.as_ref().map_or(0, |(number, _)| number + 1);
            let number = if is_there { self.number(&next).unwrap_or(after) } else { u64::MAX };
            // What is damaged before the first frame of the range does not matter.
            if first.encoding.next_frame() == self.order.from_frame {
                damaged_before = self.decoding.damaged;
            }
            if let Some((_, frame)) = shown.take()
                && first.encoding.next_frame() < number
            {
                damaged += u64::from(frame.has_decode_errors());
                first.encoding.show(first.filters.run(&frame)?, number, out)?;
                for EncodedSize { filters, encoding, held } in &mut *others {
                    encoding.show(filters.run(&frame)?, number, held)?;
                }
            }
            shown = Some((number, next));
        }
        Ok(damaged + self.decoding.damaged - damaged_before)
    }

    /// From which output frame on a frame of the file is shown.
    fn number(&self, frame: &frame::Video) -> Option<u64> {
        let after = frame.timestamp()?.saturating_sub(self.track.starts_at);
        let number = after.rescale(self.track.time_base, frame_length(self.order.rate));
        Some(number.max(0).unsigned_abs())
    }
}
