//! Outcomes: what a process reports, checked against its order and what it has written. A file that takes the
//! process over cannot say more than this lets through.

use files::videos::api::{
    Previews, REASON_BYTES_MAX, Rate, SegmentedTrack, SourceTrack, VideoSegmentSize, VideoSource,
    VideoTaskOutcome, VideoTaskOutput,
};
use transcode::{
    PicturesOrder, ProbedFile, ProbedTrack, TranscodeOrder, TranscodeReport, WrittenPictures,
    WrittenTrack,
};

/// Longest header of a track, in bytes: this much of the output is kept until the report says where the header ends.
pub(crate) const HEADER_BYTES_MAX: usize = 64 << 10;

/// Most segments of a track.
const SEGMENTS_MAX: usize = 4_000;

/// Longest name of an encoding, in bytes.
const CODEC_BYTES_MAX: usize = 40;

/// A process's output before its report.
#[derive(Debug, Default)]
pub(crate) struct WrittenOutput {
    pub(crate) bytes: u64,
    /// The first bytes of the output, at most [`HEADER_BYTES_MAX`].
    pub(crate) start: Vec<u8>,
}

/// The outcome of an order. An error says what is wrong with the report.
pub(crate) fn outcome(
    order: &TranscodeOrder,
    report: TranscodeReport,
    written: &WrittenOutput,
) -> Result<VideoTaskOutcome, String> {
    let made = match (order, report) {
        (_, TranscodeReport::Refused(refused)) => return Ok(failed(refused.reason)),
        (TranscodeOrder::Probe, TranscodeReport::Probed(probed)) => {
            return Ok(VideoTaskOutcome::Probed(source(probed)));
        }
        (TranscodeOrder::Encode(_) | TranscodeOrder::Sound(_), TranscodeReport::Track(track)) => {
            VideoTaskOutput::Track(segmented(track, written)?)
        }
        (TranscodeOrder::Pictures(order), TranscodeReport::Pictures(made)) => {
            pictures(order, made, written)?
        }
        (TranscodeOrder::Captions { .. }, TranscodeReport::Captions) => VideoTaskOutput::Captions {
            bytes: u32::try_from(written.bytes).map_err(|it| it.to_string())?,
        },
        (_, report) => return Err(format!("{report:?} does not answer {order:?}")),
    };
    Ok(VideoTaskOutcome::Made(made))
}

/// A task that can never succeed, for this reason.
pub(crate) fn failed(mut reason: String) -> VideoTaskOutcome {
    reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
    VideoTaskOutcome::Failed(reason)
}

/// Converts a probe result. The video's entity checks it against the limits.
fn source(probed: ProbedFile) -> VideoSource {
    let tracks = |tracks: Vec<ProbedTrack>| tracks.into_iter().map(track).collect();
    VideoSource {
        duration_ms: probed.duration_ms,
        width: probed.width,
        height: probed.height,
        rate: Rate { frames: probed.rate.frames, seconds: probed.rate.seconds },
        is_hdr: probed.is_hdr,
        sounds: tracks(probed.sounds),
        captions: tracks(probed.captions),
    }
}

fn track(ProbedTrack { stream, language, title }: ProbedTrack) -> SourceTrack {
    SourceTrack { stream, language, title }
}

fn segmented(track: WrittenTrack, written: &WrittenOutput) -> Result<SegmentedTrack, String> {
    let segments = &track.segments;
    let bytes: u64 = segments.iter().map(|it| u64::from(it.bytes)).sum();
    if bytes + u64::from(track.header_bytes) != written.bytes {
        return Err(format!("its segments have {bytes} bytes of {}", written.bytes));
    }
    let header = written.start.get(..track.header_bytes as usize).filter(|it| !it.is_empty());
    let header = header.ok_or_else(|| format!("a header of {} bytes", track.header_bytes))?;
    let is_name = |it: char| it.is_ascii_alphanumeric() || it == '.';
    let is_codec = track.codec.len() <= CODEC_BYTES_MAX && track.codec.chars().all(is_name);
    let are_segments = (1..=SEGMENTS_MAX).contains(&segments.len())
        && segments.iter().all(|it| it.bytes > 0 && it.ticks > 0);
    if !is_codec || !are_segments || track.timescale == 0 {
        return Err(format!("{} segments of {:?}", segments.len(), track.codec));
    }
    let digest = blake3::hash(header);
    let (header_digest, _) = digest.as_bytes().split_first_chunk().expect("it has 32 bytes");
    let segment =
        |it: transcode::WrittenSegment| VideoSegmentSize { bytes: it.bytes, ticks: it.ticks };
    Ok(SegmentedTrack {
        codec: track.codec,
        timescale: track.timescale,
        header_digest: *header_digest,
        header_bytes: track.header_bytes,
        starts_at: track.starts_at,
        segments: track.segments.into_iter().map(segment).collect(),
    })
}

fn pictures(
    order: &PicturesOrder,
    made: WrittenPictures,
    written: &WrittenOutput,
) -> Result<VideoTaskOutput, String> {
    let WrittenPictures { poster_bytes, previews_bytes, count } = made;
    if u64::from(poster_bytes) + u64::from(previews_bytes) != written.bytes || count > order.count {
        return Err(format!("{made:?} in {} bytes", written.bytes));
    }
    let small = |it: u32| u16::try_from(it).map_err(|error| error.to_string());
    let previews = Previews {
        bytes: previews_bytes,
        count: small(count)?,
        columns: small(order.columns)?,
        width: small(order.preview_width)?,
        height: small(order.preview_height)?,
        period_ms: order.period_ms,
    };
    Ok(VideoTaskOutput::Pictures { poster_bytes, previews })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A video in 720p with sound.
    pub(crate) fn source(duration_ms: u64) -> VideoSource {
        VideoSource {
            duration_ms,
            width: 1_280,
            height: 720,
            rate: Rate { frames: 30, seconds: 1 },
            is_hdr: false,
            sounds: vec![SourceTrack { stream: 1, language: None, title: None }],
            captions: Vec::new(),
        }
    }

    #[test]
    fn segments_cover_what_was_written() {
        let segment = transcode::WrittenSegment { bytes: 5, ticks: 100 };
        let track = WrittenTrack {
            codec: "avc1.64001f".to_owned(),
            timescale: 30_000,
            header_bytes: 3,
            starts_at: 30_000,
            segments: vec![segment; 2],
            frames_damaged: 0,
        };
        let written = WrittenOutput { bytes: 13, start: b"abc1234512345".to_vec() };
        let made = segmented(track.clone(), &written).unwrap();
        assert_eq!(made.header_digest, blake3::hash(b"abc").as_bytes()[..16]);
        assert_eq!(made.segments.len(), 2);
        for wrong in [
            WrittenTrack { header_bytes: 4, ..track.clone() },
            WrittenTrack { segments: vec![segment; 3], ..track.clone() },
            WrittenTrack { header_bytes: 13, segments: Vec::new(), ..track.clone() },
            WrittenTrack { timescale: 0, ..track.clone() },
            WrittenTrack { codec: "\"><script>".to_owned(), ..track.clone() },
        ] {
            assert!(segmented(wrong.clone(), &written).is_err(), "{wrong:?}");
        }
    }
}
