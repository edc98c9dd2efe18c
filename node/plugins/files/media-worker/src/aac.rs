//! Encoder of AAC, with two channels.

use std::io::Write;

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::format::{Sample, sample};
use ffmpeg_next::{ChannelLayout, Dictionary, Error, Packet, Rational, codec, encoder, frame};
use transcode::{MadeTrack, OutputFrameMessage, write_frame};

use crate::codecs;
use crate::failure::OrderFailure;
use crate::mp4::Mp4Muxer;

/// Samples per second, which are also the ticks of a track.
pub(crate) const SAMPLES_PER_SECOND: u32 = 48_000;

/// Length of a sample, in seconds.
pub(crate) const SAMPLE: Rational = Rational(1, 48_000);

/// Bits per second of both channels.
const BITS_PER_SECOND: &str = "128000";

/// How players call what is made.
const CODEC: &str = "mp4a.40.2";

/// Sound that is being encoded.
pub(crate) struct AacEncoder {
    encoder: encoder::audio::Encoder,
    mp4: Mp4Muxer,
    segment_samples: i64,
    /// Length of the track, in samples, as far as it is known. For progress.
    length: i64,
    /// Where the segment that is under way ends, in samples.
    ends_at: i64,
    /// Samples that were written of it.
    written: u32,
}

impl AacEncoder {
    /// Begins a track of about `length` samples.
    pub(crate) fn begin(segment_seconds: u32, length: i64) -> Result<Self, OrderFailure> {
        let encoder = open()?;
        let mp4 = Mp4Muxer::begin(&encoder, SAMPLES_PER_SECOND)?;
        let segment_samples = i64::from(segment_seconds.max(1)) * i64::from(SAMPLES_PER_SECOND);
        Ok(Self { encoder, mp4, segment_samples, length, ends_at: segment_samples, written: 0 })
    }

    /// How many samples each frame has but the last.
    pub(crate) fn frame_samples(&self) -> u32 {
        self.encoder.frame_size()
    }

    /// Encodes a frame, whose time stamp counts samples.
    pub(crate) fn take(
        &mut self,
        frame: &frame::Audio,
        out: &mut dyn Write,
    ) -> Result<(), OrderFailure> {
        self.encoder.send_frame(frame).map_err(failed)?;
        self.write(out)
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
        self.mp4.finish(|_| Some(CODEC.to_owned()), damaged, out)
    }

    fn write(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        let mut packet = Packet::empty();
        loop {
            match self.encoder.receive_packet(&mut packet) {
                Ok(()) => {}
                Err(Error::Eof | Error::Other { errno: EAGAIN }) => return Ok(()),
                Err(it) => return Err(failed(it)),
            }
            if self.written > 0 && packet.pts().is_some_and(|it| it >= self.ends_at) {
                self.end_segment(out)?;
                self.ends_at += self.segment_samples;
            }
            let samples = u32::try_from(packet.duration()).unwrap_or_default();
            let samples = if samples == 0 { self.frame_samples() } else { samples };
            packet.set_duration(samples.into());
            self.mp4.write(&mut packet, SAMPLE)?;
            self.written += samples;
        }
    }

    fn end_segment(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        self.mp4.end_segment(self.written, out)?;
        self.written = 0;
        let done = (1_000 * self.ends_at / self.length.max(1)).clamp(0, 1_000);
        write_frame(out, &OutputFrameMessage::Progress(u16::try_from(done).unwrap_or(1_000)))?;
        Ok(())
    }
}

fn open() -> Result<encoder::audio::Encoder, OrderFailure> {
    let codec = codecs::encoder(codecs::AAC)?;
    let mut encoder = codec::Context::new_with_codec(codec).encoder().audio().map_err(failed)?;
    encoder.set_rate(i32::try_from(SAMPLES_PER_SECOND).unwrap_or(i32::MAX));
    encoder.set_channel_layout(ChannelLayout::STEREO);
    encoder.set_format(Sample::F32(sample::Type::Planar));
    encoder.set_time_base(SAMPLE);
    encoder.set_flags(codec::Flags::GLOBAL_HEADER);
    let mut options = Dictionary::new();
    options.set("b", BITS_PER_SECOND);
    options.set("threads", "1");
    encoder.open_with(options).map_err(failed)
}

fn failed(error: Error) -> OrderFailure {
    OrderFailure::Library("encoding AAC", error)
}
