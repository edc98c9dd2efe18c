//! Writes one track as fragmented MP4.
//!
//! Every process writes time stamps that count from the beginning of the video, so that what several have made can be
//! joined without a change.

use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver, Sender};

use ffmpeg_next::format::context::{Output, StreamIo};
use ffmpeg_next::{Dictionary, Error, Packet, Rational, codec, format};
use transcode::{OutputFrameMessage, WrittenSegment, WrittenTrack, write_frame};

use crate::failure::OrderFailure;
use crate::foreign;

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
        self.forward(out)
    }

    /// Ends the track. `codec` returns its codec string for players.
    pub(crate) fn finish(
        mut self,
        codec: impl FnOnce(&FragmentSplitter) -> Option<String>,
        frames_damaged: u64,
        out: &mut dyn Write,
    ) -> Result<WrittenTrack, OrderFailure> {
        self.output.write_trailer().map_err(|it| OrderFailure::Library("writing MP4", it))?;
        self.forward(out)?;
        let Self { fragments, lengths, .. } = &self;
        if !fragments.is_whole() || fragments.segments.len() != lengths.len() {
            return Err(OrderFailure::Library("the muxer has other segments", Error::Bug));
        }
        let segments = fragments.segments.iter().zip(lengths);
        Ok(WrittenTrack {
            codec: codec(fragments).ok_or(OrderFailure::Library("no configuration", Error::Bug))?,
            timescale: self.timescale,
            header_bytes: u32::try_from(fragments.header.len()).map_err(io::Error::other)?,
            starts_at: self.starts_at.unwrap_or_default(),
            segments: segments.map(|(&bytes, &ticks)| WrittenSegment { bytes, ticks }).collect(),
            frames_damaged,
        })
    }

    fn forward(&mut self, out: &mut dyn Write) -> Result<(), OrderFailure> {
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

/// Collects the bytes of an MP4 and hands them on, box by box.
#[derive(Debug, Default)]
pub(crate) struct FragmentSplitter {
    rest: Vec<u8>,
    /// The boxes before the first segment.
    pub(crate) header: Vec<u8>,
    /// Lengths of the segments, in bytes.
    pub(crate) segments: Vec<u32>,
}

impl FragmentSplitter {
    /// Takes more bytes, and writes all boxes that are complete.
    pub(crate) fn take(&mut self, bytes: &[u8], out: &mut dyn Write) -> io::Result<()> {
        self.rest.extend_from_slice(bytes);
        let mut at = 0;
        while let Some((kind, length)) = next_box(&self.rest[at..])? {
            let content = &self.rest[at..at + length];
            at += length;
            match &kind {
                // An index of fragments, for players that load a single file. Segments are served separately.
                b"mfra" => continue,
                b"moof" => self.segments.push(0),
                _ => {}
            }
            match self.segments.last_mut() {
                Some(bytes) => *bytes += u32::try_from(length).map_err(io::Error::other)?,
                None => self.header.extend_from_slice(content),
            }
            write_frame(out, &OutputFrameMessage::Data(content.to_vec()))?;
        }
        self.rest.drain(..at);
        Ok(())
    }

    /// Whether no partial box is buffered.
    fn is_whole(&self) -> bool {
        self.rest.is_empty()
    }

    /// How players call this H.264: by the three bytes behind the version in its configuration.
    pub(crate) fn h264_codec(&self) -> Option<String> {
        let at = self.header.windows(4).position(|it| it == b"avcC")?;
        let [_, profile, compatible, level] = *self.header.get(at + 4..)?.first_chunk()?;
        Some(format!("avc1.{profile:02x}{compatible:02x}{level:02x}"))
    }
}

/// Kind and length of a box, if all of it is there.
fn next_box(bytes: &[u8]) -> io::Result<Option<([u8; 4], usize)>> {
    let Some([a, b, c, d, kind @ ..]) = bytes.first_chunk::<8>() else { return Ok(None) };
    let length = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
    if length < 8 {
        return Err(io::Error::other("a box of the MP4 has no length"));
    }
    Ok((length <= bytes.len()).then_some((*kind, length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn a_box(kind: &str, content: &[u8]) -> Vec<u8> {
        let length = u32::try_from(8 + content.len()).unwrap();
        [&length.to_be_bytes()[..], kind.as_bytes(), content].concat()
    }

    #[test]
    fn segments_are_counted_wherever_bytes_are_cut() {
        let header = [a_box("ftyp", b"iso6"), a_box("moov", b"..avcC\x01\x64\x00\x1f")].concat();
        let segments = [
            [a_box("moof", b"1"), a_box("mdat", b"123")].concat(),
            [a_box("moof", b""), a_box("mdat", b"45")].concat(),
        ];
        let all = [&header[..], &segments.concat(), &a_box("mfra", b"6")].concat();
        for cut in 0..all.len() {
            let (mut fragments, mut out) = (FragmentSplitter::default(), Vec::new());
            for part in [&all[..cut], &all[cut..]] {
                fragments.take(part, &mut out).unwrap();
            }
            assert!(fragments.is_whole());
            assert_eq!(fragments.header, header);
            assert_eq!(fragments.segments, [20, 18]);
            assert_eq!(fragments.h264_codec().unwrap(), "avc1.64001f");
        }
    }

    #[test]
    fn a_box_without_length_is_an_error() {
        assert!(FragmentSplitter::default().take(&[0; 8], &mut Vec::new()).is_err());
    }
}
