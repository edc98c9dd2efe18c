//! Encodes a sound track in one pass: every restart of an encoder is audible.

use std::io::Write;

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::ffi::AV_NOPTS_VALUE;
use ffmpeg_next::format::{Sample, sample};
use ffmpeg_next::rescale::TIME_BASE;
use ffmpeg_next::{
    ChannelLayout, Dictionary, Error, Packet, Rational, Rescale, codec, encoder, filter, frame,
    media,
};
use transcode::{OutputFrameMessage, SoundOrder, WrittenTrack, write_frame};

use crate::failure::{DURATION_SECONDS_MAX, MediaRefusal, OrderFailure};
use crate::mp4::Mp4Muxer;
use crate::source::{InputTrack, MediaInput, TrackDecoder};
use crate::{codecs, foreign};

/// Sound on its way from a decoder to the encoder.
struct AudioPipeline {
    track: InputTrack,
    /// When the picture begins, on the track's scale. The sound is encoded from there on.
    begins_at: i64,
    resampler: Option<(ResamplerInput, filter::Graph)>,
    /// The expected start of the next frame, in ticks since the start of the track.
    expected: i64,
    /// Number of samples encoded so far.
    made: i64,
    encoding: AacEncoder,
}

/// The input format of a resampler. Any of it may change in the middle of a track.
#[derive(Clone, Copy, Eq, PartialEq)]
struct ResamplerInput {
    rate: u32,
    format: Sample,
    layout: ChannelLayout,
}

pub(crate) fn sound(
    mut source: MediaInput,
    order: SoundOrder,
    out: &mut dyn Write,
) -> Result<WrittenTrack, OrderFailure> {
    let picture = source.picture()?;
    let track = source.track_of(order.stream, media::Type::Audio)?;
    source.read_only(track.index);
    let length = source.input.duration();
    let length = if length == AV_NOPTS_VALUE { 0 } else { length.rescale(TIME_BASE, SAMPLE) };
    let mut sound = AudioPipeline {
        track,
        begins_at: picture.starts_at.rescale(picture.time_base, track.time_base),
        resampler: None,
        expected: 0,
        made: 0,
        encoding: AacEncoder::begin(order.segment_seconds, length)?,
    };
    let mut decoding = TrackDecoder::begin(&source, track)?;
    let mut frame = frame::Audio::empty();
    while decoding.next(&mut source, &mut frame)? {
        sound.take(&mut frame, out)?;
    }
    sound.finish(decoding.damaged, out)
}

impl AudioPipeline {
    fn take(&mut self, frame: &mut frame::Audio, out: &mut dyn Write) -> Result<(), OrderFailure> {
        let second = 1.rescale((1, 1), self.track.time_base).max(1);
        let at = frame.timestamp().map(|it| it.saturating_sub(self.begins_at));
        let at = at.unwrap_or(self.expected);
        if at / second > i64::try_from(DURATION_SECONDS_MAX).unwrap_or(i64::MAX) {
            return Err(MediaRefusal::TooLong.into());
        }
        let shape = ResamplerInput::of(frame);
        // The resampler fills holes, but keeps all of one in memory: long ones come in pieces.
        while at.saturating_sub(self.expected) > second {
            let mut silence = shape.silence();
            silence.set_pts(Some(self.expected));
            self.resample(shape, &silence, out)?;
            self.expected += second;
        }
        let samples = i64::try_from(frame.samples()).unwrap_or(i64::MAX);
        let rate = i32::try_from(shape.rate).unwrap_or(i32::MAX);
        self.expected = at.saturating_add(samples.rescale((1, rate), self.track.time_base));
        frame.set_pts(Some(at));
        self.resample(shape, frame, out)
    }

    /// Takes the sound out of a frame.
    fn resample(
        &mut self,
        shape: ResamplerInput,
        frame: &frame::Audio,
        out: &mut dyn Write,
    ) -> Result<(), OrderFailure> {
        if self.resampler.as_ref().is_none_or(|(of, _)| *of != shape) {
            let graph = self.build(shape).map_err(refused)?;
            self.resampler = Some((shape, graph));
        }
        if let Some(mut source) = self.filter("in") {
            source.source().add(frame).map_err(refused)?;
        }
        self.encode(out)
    }

    fn encode(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        let Some(mut sink) = self.filter("out") else { return Ok(()) };
        let mut frame = frame::Audio::empty();
        loop {
            match sink.sink().frame(&mut frame) {
                Ok(()) => {}
                Err(Error::Eof | Error::Other { errno: EAGAIN }) => return Ok(()),
                Err(it) => return Err(refused(it)),
            }
            // Without holes, because the resampler has filled them.
            frame.set_pts(Some(self.made));
            self.encoding.take(&frame, out)?;
            self.made += i64::try_from(frame.samples()).unwrap_or_default();
        }
    }

    fn finish(mut self, damaged: u64, out: &mut dyn Write) -> Result<WrittenTrack, OrderFailure> {
        let mut source = self.filter("in").ok_or(MediaRefusal::SoundDamaged)?;
        source.source().flush().map_err(refused)?;
        self.encode(out)?;
        self.encoding.finish(damaged, out)
    }

    fn filter(&mut self, name: &str) -> Option<filter::Context> {
        self.resampler.as_mut()?.1.get(name)
    }

    /// Brings sound into the form that the encoder takes, and fills its holes with silence.
    fn build(&self, shape: ResamplerInput) -> Result<filter::Graph, Error> {
        let find = |name| filter::find(name).ok_or(Error::FilterNotFound);
        let ResamplerInput { rate, format, layout } = shape;
        let input = format!(
            "time_base={}:sample_rate={rate}:sample_fmt={}:channel_layout=0x{:x}",
            self.track.time_base,
            format.name(),
            layout.bits()
        );
        // The filter counts `first_pts` in input samples.
        let next = self.made * i64::from(rate) / i64::from(SAMPLES_PER_SECOND);
        let chain = format!(
            "aresample={SAMPLES_PER_SECOND}:async=1:first_pts={next},aformat=sample_fmts=fltp:channel_layouts=stereo"
        );
        let mut graph = filter::Graph::new();
        foreign::use_one_thread(&mut graph);
        graph.add(&find("abuffer")?, "in", &input)?;
        graph.add(&find("abuffersink")?, "out", "")?;
        graph.output("in", 0)?.input("out", 0)?.parse(&chain)?;
        graph.validate()?;
        let mut sink = graph.get("out").ok_or(Error::FilterNotFound)?;
        sink.sink().set_frame_size(self.encoding.frame_samples());
        Ok(graph)
    }
}

impl ResamplerInput {
    fn of(frame: &frame::Audio) -> Self {
        let layout = frame.channel_layout();
        let channels = i32::from(frame.channels());
        let layout = if layout.bits() == 0 { ChannelLayout::default(channels) } else { layout };
        Self { rate: frame.rate(), format: frame.format(), layout }
    }

    /// A second without sound.
    fn silence(self) -> frame::Audio {
        let mut frame = frame::Audio::new(self.format, self.rate as usize, self.layout);
        frame.set_rate(self.rate);
        let zero = if matches!(self.format, Sample::U8(_)) { 1 << 7 } else { 0 };
        for plane in 0..frame.planes() {
            frame.data_mut(plane).fill(zero);
        }
        frame
    }
}

fn refused(error: Error) -> OrderFailure {
    OrderFailure::of_input(error, MediaRefusal::SoundDamaged)
}

/// Samples per second, which are also the ticks of a track.
const SAMPLES_PER_SECOND: u32 = 48_000;

/// Length of a sample, in seconds.
const SAMPLE: Rational = Rational(1, 48_000);

/// Bits per second of both channels.
const BITS_PER_SECOND: &str = "128000";

/// The codec string for players.
const CODEC: &str = "mp4a.40.2";

/// Sound that is being encoded.
pub(crate) struct AacEncoder {
    encoder: encoder::audio::Encoder,
    mp4: Mp4Muxer,
    segment_samples: i64,
    /// Length of the track, in samples, as far as it is known. For progress.
    length: i64,
    /// The end of the current segment, in samples.
    ends_at: i64,
    /// Number of samples written to the current segment.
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
    fn frame_samples(&self) -> u32 {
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
    ) -> Result<WrittenTrack, OrderFailure> {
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
