//! Encodes a range of frames as H.264. Ranges that several processes have encoded can be played behind each other.
//!
//! Output frames are counted, not seconds: each shows what the file shows at its time. Frames of the file are repeated or
//! left out to fit, whatever its time stamps are.

use std::io::Write;
use std::ops::Range;

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::format::Pixel;
use ffmpeg_next::{Dictionary, Error, Packet, Rescale, codec, encoder, frame, picture};
use transcode::{
    EncodeOrder, FrameRate, OutputFrameMessage, TranscodeReport, WrittenTrack, write_frame,
};

use crate::failure::{MediaRefusal, OrderFailure};
use crate::filters::{FilterChain, FrameFormat, FrameRotation};
use crate::mp4::{FragmentSplitter, Mp4Muxer};
use crate::rate::{count_frames, frame_length};
use crate::source::{InputTrack, MediaInput, TrackDecoder};
use crate::{codecs, foreign};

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
    /// Output that is buffered while earlier sizes are being written.
    held: Vec<u8>,
}

/// Encodes the frames of the first order in the sizes of all. Reports each size but the last, which it returns.
pub(crate) fn encode(
    mut source: MediaInput,
    orders: &[EncodeOrder],
    out: &mut dyn Write,
) -> Result<WrittenTrack, OrderFailure> {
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
        let target =
            FrameFormat { width, height, turn, pixel_aspect, is_hdr, pixel: Pixel::YUV420P };
        let encoding = H264Encoder::begin(order, from..to.max(from + 1))?;
        sizes.push(EncodedSize { filters: FilterChain::new(target), encoding, held: Vec::new() });
    }
    let frames_damaged = FrameSource::open(source, track, order)?.encode(&mut sizes, out)?;
    let mut made = None;
    for EncodedSize { encoding, held, .. } in sizes {
        if let Some(before) = made {
            write_frame(out, &OutputFrameMessage::Report(TranscodeReport::Track(before)))?;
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
            // Damage before the first frame of the range does not matter.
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

// Encoder of H.264 with a key frame at the beginning of each segment.

/// Quality: lower is better, and larger. Where it would need more bits per second than ordered, it gets worse.
const CRF: &str = "23";

/// How much time the encoder takes for a frame.
const PRESET: &str = "veryfast";

/// Over how many seconds the limit of bits per second holds.
const BUFFER_SECONDS: u32 = 2;

/// Fewest ticks per second. Rates in whole frames get a thousand ticks for a frame.
const TIMESCALE_MIN: u32 = 10_000;

/// Frames that are being encoded.
pub(crate) struct H264Encoder {
    encoder: encoder::video::Encoder,
    mp4: Mp4Muxer,
    rate: FrameRate,
    segment_frames: u64,
    frames: Range<u64>,
    /// The frame that comes next.
    next: u64,
    /// Frames that were written of the segment that is under way.
    written: u32,
}

impl H264Encoder {
    /// Begins with the first of `frames`.
    pub(crate) fn begin(order: &EncodeOrder, frames: Range<u64>) -> Result<Self, OrderFailure> {
        let encoder = open(order)?;
        let FrameRate { frames: per, .. } = order.rate;
        let timescale = if per < TIMESCALE_MIN { per.saturating_mul(1_000) } else { per };
        Ok(Self {
            mp4: Mp4Muxer::begin(&encoder, timescale)?,
            encoder,
            rate: order.rate,
            segment_frames: order.segment_frames.max(1).into(),
            next: frames.start,
            frames,
            written: 0,
        })
    }

    /// The number of the frame that comes next.
    fn next_frame(&self) -> u64 {
        self.next
    }

    /// Whether all frames are there.
    fn is_complete(&self) -> bool {
        self.next >= self.frames.end
    }

    /// Shows a picture until the frame `until` comes.
    pub(crate) fn show(
        &mut self,
        mut picture: frame::Video,
        until: u64,
        out: &mut dyn Write,
    ) -> Result<(), OrderFailure> {
        while self.next < until.min(self.frames.end) {
            let is_first = (self.next - self.frames.start).is_multiple_of(self.segment_frames);
            picture.set_kind(if is_first { picture::Type::I } else { picture::Type::None });
            picture.set_pts(i64::try_from(self.next).ok());
            self.encoder.send_frame(&picture).map_err(failed)?;
            self.next += 1;
            self.write(out)?;
        }
        Ok(())
    }

    /// Writes what is left.
    pub(crate) fn finish(
        mut self,
        damaged: u64,
        out: &mut dyn Write,
    ) -> Result<WrittenTrack, OrderFailure> {
        self.encoder.send_eof().map_err(failed)?;
        self.write(out)?;
        self.end_segment(out)?;
        self.mp4.finish(FragmentSplitter::h264_codec, damaged, out)
    }

    fn write(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        let mut packet = Packet::empty();
        loop {
            match self.encoder.receive_packet(&mut packet) {
                Ok(()) => {}
                Err(Error::Eof | Error::Other { errno: EAGAIN }) => return Ok(()),
                Err(it) => return Err(failed(it)),
            }
            if packet.is_key() && self.written > 0 {
                self.end_segment(out)?;
            }
            packet.set_duration(1);
            self.mp4.write(&mut packet, frame_length(self.rate))?;
            self.written += 1;
        }
    }

    fn end_segment(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        let frame = self.mp4.timescale() / self.rate.frames * self.rate.seconds;
        self.mp4.end_segment(self.written * frame, out)?;
        self.written = 0;
        let all = self.frames.end - self.frames.start;
        let done = 1_000 * (self.next - self.frames.start) / all;
        write_frame(out, &OutputFrameMessage::Progress(u16::try_from(done).unwrap_or(1_000)))?;
        Ok(())
    }
}

fn open(order: &EncodeOrder) -> Result<encoder::video::Encoder, OrderFailure> {
    let codec = codecs::encoder(codecs::H264)?;
    let mut encoder = codec::Context::new_with_codec(codec).encoder().video().map_err(failed)?;
    encoder.set_width(order.width);
    encoder.set_height(order.height);
    encoder.set_format(Pixel::YUV420P);
    encoder.set_aspect_ratio((1, 1));
    encoder.set_time_base(frame_length(order.rate));
    encoder.set_frame_rate(Some(frame_length(order.rate).invert()));
    encoder.set_flags(codec::Flags::GLOBAL_HEADER | codec::Flags::CLOSED_GOP);
    let most = order.bits_per_second_max;
    let segment = order.segment_frames.to_string();
    let mut options = Dictionary::new();
    for (name, value) in [
        ("preset", PRESET),
        ("crf", CRF),
        ("maxrate", &most.to_string()),
        ("bufsize", &most.saturating_mul(BUFFER_SECONDS).to_string()),
        ("threads", "1"),
        ("g", &segment),
        ("keyint_min", &segment),
        // Key frames are where segments begin, and nowhere else.
        ("sc_threshold", "0"),
        ("forced-idr", "1"),
        ("colorspace", "bt709"),
        ("color_primaries", "bt709"),
        ("color_trc", "bt709"),
        ("color_range", "tv"),
    ] {
        options.set(name, value);
    }
    encoder.open_with(options).map_err(failed)
}

fn failed(error: Error) -> OrderFailure {
    OrderFailure::Library("encoding H.264", error)
}
