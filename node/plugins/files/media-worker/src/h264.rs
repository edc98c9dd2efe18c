//! Encoder of H.264 with a key frame at the beginning of each segment.

use std::io::Write;
use std::ops::Range;

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::format::Pixel;
use ffmpeg_next::{Dictionary, Error, Packet, codec, encoder, frame, picture};
use transcode::{EncodeOrder, MadeTrack, OutputFrameMessage, Rate, write_frame};

use crate::codecs;
use crate::failure::OrderFailure;
use crate::fragments::FragmentSplitter;
use crate::mp4::Mp4Muxer;
use crate::rate::frame_length;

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
    rate: Rate,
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
        let Rate { frames: per, .. } = order.rate;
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
    pub(crate) fn next_frame(&self) -> u64 {
        self.next
    }

    /// Whether all frames are there.
    pub(crate) fn is_complete(&self) -> bool {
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
    ) -> Result<MadeTrack, OrderFailure> {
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
