//! Writes one track as fragmented MP4.
//!
//! Every process writes time stamps that count from the beginning of the video, so that what several have made can be
//! joined without a change.

use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver, Sender};

use ffmpeg_next::format::context::{Output, StreamIo};
use ffmpeg_next::{Dictionary, Error, Packet, Rational, codec, format};
use transcode::{MadeTrack, Segment};

use crate::failure::OrderFailure;
use crate::foreign;
use crate::fragments::FragmentSplitter;

/// How much later than in the file everything is, in seconds. Decoding begins before the first picture is shown, and no
/// time stamp may be negative. It is `VIDEO_TIMESCALE_SHIFT_SECONDS` in the contract of videos.
const SHIFT_SECONDS: u32 = 1;

/// A track that is being written.
pub(crate) struct Mp4Muxer {
    output: Output,
    written: Receiver<Vec<u8>>,
    fragments: FragmentSplitter,
    timescale: u32,
    /// Lengths of the segments, in ticks.
    lengths: Vec<u32>,
    starts_at: Option<u64>,
}

/// Hands over what the muxer writes.
struct MuxerSink(Sender<Vec<u8>>);

impl Mp4Muxer {
    /// Begins a track for the output of `encoder`, with `timescale` ticks per second.
    pub(crate) fn begin(encoder: &codec::Context, timescale: u32) -> Result<Self, OrderFailure> {
        let failed = |it| OrderFailure::Library("writing MP4", it);
        let (sender, written) = mpsc::channel();
        let stream = StreamIo::from_write(MuxerSink(sender)).map_err(failed)?;
        let mut output = format::output_to_stream(stream, None, Some("mp4")).map_err(failed)?;
        output.add_stream_with(encoder).map_err(failed)?.set_time_base(tick(timescale));
        output.write_header_with(options(timescale)).map_err(failed)?;
        let fragments = FragmentSplitter::default();
        Ok(Self { output, written, fragments, timescale, lengths: Vec::new(), starts_at: None })
    }

    /// Ticks per second.
    pub(crate) fn timescale(&self) -> u32 {
        self.timescale
    }

    /// Writes a packet whose time stamps have the unit `time_base`.
    pub(crate) fn write(
        &mut self,
        packet: &mut Packet,
        time_base: Rational,
    ) -> Result<(), OrderFailure> {
        let shift = i64::from(self.timescale) * i64::from(SHIFT_SECONDS);
        packet.set_stream(0);
        packet.rescale_ts(time_base, tick(self.timescale));
        packet.set_pts(packet.pts().map(|it| it + shift));
        packet.set_dts(packet.dts().map(|it| it + shift));
        if self.starts_at.is_none() {
            self.starts_at = packet.pts().map(|it| it.max(0).unsigned_abs());
        }
        packet.write(&mut self.output).map_err(|it| OrderFailure::Library("writing MP4", it))?;
        Ok(())
    }

    /// Ends a segment of `ticks` ticks.
    pub(crate) fn end_segment(
        &mut self,
        ticks: u32,
        out: &mut dyn Write,
    ) -> Result<(), OrderFailure> {
        foreign::end_fragment(&mut self.output)
            .map_err(|it| OrderFailure::Library("writing MP4", it))?;
        self.lengths.push(ticks);
        self.hand_on(out)
    }

    /// Ends the track. `codec` says how players call it.
    pub(crate) fn finish(
        mut self,
        codec: impl FnOnce(&FragmentSplitter) -> Option<String>,
        frames_damaged: u64,
        out: &mut dyn Write,
    ) -> Result<MadeTrack, OrderFailure> {
        self.output.write_trailer().map_err(|it| OrderFailure::Library("writing MP4", it))?;
        self.hand_on(out)?;
        let Self { fragments, lengths, .. } = &self;
        if !fragments.is_whole() || fragments.segments.len() != lengths.len() {
            return Err(OrderFailure::Library("the muxer has other segments", Error::Bug));
        }
        let segments = fragments.segments.iter().zip(lengths);
        Ok(MadeTrack {
            codec: codec(fragments).ok_or(OrderFailure::Library("no configuration", Error::Bug))?,
            timescale: self.timescale,
            header_bytes: u32::try_from(fragments.header.len()).map_err(io::Error::other)?,
            starts_at: self.starts_at.unwrap_or_default(),
            segments: segments.map(|(&bytes, &ticks)| Segment { bytes, ticks }).collect(),
            frames_damaged,
        })
    }

    fn hand_on(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
        for bytes in self.written.try_iter() {
            self.fragments.take(&bytes, out)?;
        }
        Ok(())
    }
}

impl Write for MuxerSink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(bytes.to_vec()).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn tick(timescale: u32) -> Rational {
    Rational(1, i32::try_from(timescale).unwrap_or(i32::MAX))
}

fn options(timescale: u32) -> Dictionary<'static> {
    let flags = "frag_custom+empty_moov+default_base_moof+frag_discont+skip_trailer";
    let mut options = Dictionary::new();
    options.set("movflags", flags);
    options.set("use_editlist", "0");
    // Without edit lists every chunk would begin at 0 otherwise.
    options.set("avoid_negative_ts", "disabled");
    options.set("video_track_timescale", &timescale.to_string());
    // No version of a library in the header: nodes may differ in it.
    options.set("fflags", "+bitexact");
    options
}
