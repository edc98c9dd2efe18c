//! Chunks of a rendition that were encoded apart, joined as players join them.

use std::ffi::OsStr;
use std::path::Path;

use transcode::{EncodeOrder, ProbedFile, TranscodeOrder, TranscodeReport, WrittenTrack};

use super::clip::{Clip, decode, output};
use super::worker::run;

/// Most bits per second of a rendition.
pub(crate) const BITS_PER_SECOND_MAX: u32 = 400_000;

pub(crate) struct Joined {
    pub(crate) probed: ProbedFile,
    pub(crate) clip: Clip,
    pub(crate) tracks: Vec<WrittenTrack>,
}

#[track_caller]
pub(crate) fn probe(file: &Path) -> ProbedFile {
    let report = run(file, &TranscodeOrder::Probe).report;
    let TranscodeReport::Probed(probed) = report else { panic!("{report:?}") };
    probed
}

impl Joined {
    /// Encodes a file in chunks of `chunk_segments` segments, each of `segment_frames` frames.
    #[track_caller]
    pub(crate) fn encode(file: &Path, segment_frames: u32, chunk_segments: u32) -> Self {
        let probed = probe(file);
        let (frames, seconds) = (u64::from(probed.rate.frames), u64::from(probed.rate.seconds));
        let all = (probed.duration_ms * frames).div_ceil(1_000 * seconds);
        let chunk = u64::from(segment_frames * chunk_segments);
        let (mut bytes, mut tracks) = (Vec::new(), Vec::<WrittenTrack>::new());
        for from_frame in (0..all).step_by(usize::try_from(chunk).unwrap()) {
            let order = TranscodeOrder::Encode(EncodeOrder {
                width: probed.width & !1,
                height: probed.height & !1,
                rate: probed.rate,
                is_hdr: probed.is_hdr,
                bits_per_second_max: BITS_PER_SECOND_MAX,
                segment_frames,
                from_frame,
                to_frame: (from_frame + chunk < all).then_some(from_frame + chunk),
            });
            let made = run(file, &order);
            let TranscodeReport::Track(track) = made.report else { panic!("{:?}", made.report) };
            let header = track.header_bytes as usize;
            if let Some(first) = tracks.first() {
                assert_eq!(first.codec, track.codec);
                assert_eq!(bytes[..header], made.bytes[..header], "all headers are the same");
                bytes.extend(&made.bytes[header..]);
            } else {
                bytes.clone_from(&made.bytes);
            }
            let segments: u64 = track.segments.iter().map(|it| u64::from(it.bytes)).sum();
            assert_eq!(made.bytes.len() as u64, u64::from(track.header_bytes) + segments);
            tracks.push(track);
        }
        let name = file.file_stem().unwrap().to_string_lossy();
        Self { probed, clip: Clip::of_bytes(&format!("{name}-joined.mp4"), &bytes), tracks }
    }

    /// Checks that frames follow each other at a constant rate, and that each segment begins with a key frame.
    #[track_caller]
    pub(crate) fn check_times(&self, segment_frames: usize) {
        let entries = "-select_streams v -show_entries packet=pts_time,flags -of csv=p=0";
        let arguments = entries.split(' ').map(OsStr::new).chain([self.clip.path.as_os_str()]);
        let said = String::from_utf8(output("ffprobe", arguments).unwrap()).unwrap();
        let frame = |line: &str| {
            let (at, flags) = line.split_once(',').unwrap();
            (at.parse::<f64>().unwrap(), flags.starts_with('K'))
        };
        let mut frames: Vec<_> = said.lines().map(frame).collect();
        frames.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        let length = f64::from(self.probed.rate.seconds) / f64::from(self.probed.rate.frames);
        for (number, (at, is_key)) in (0_u32..).zip(frames) {
            let expected = 1.0 + f64::from(number) * length;
            assert!((at - expected).abs() < 0.000_1, "frame {number} at {at}, not {expected}");
            let is_first = (number as usize).is_multiple_of(segment_frames);
            assert_eq!(is_key, is_first, "frame {number} is a key frame");
        }
        let mut ends_at = u64::from(self.tracks[0].timescale);
        for track in &self.tracks {
            assert_eq!(track.starts_at, ends_at, "chunks follow each other");
            ends_at += track.segments.iter().map(|it| u64::from(it.ticks)).sum::<u64>();
        }
    }

    /// The numbers that the frames show, which stand in as many columns and rows of a picture.
    pub(crate) fn numbers(&self, columns: u32, rows: u32) -> Vec<u32> {
        let filter = format!("-vf scale={columns}:{rows}:flags=area,format=gray");
        let arguments = format!("{filter} -fps_mode passthrough -f rawvideo");
        let digits = decode(&self.clip.path, &arguments);
        let number = |it: &[u8]| it.iter().rev().fold(0, |sum, it| 2 * sum + u32::from(*it > 125));
        digits.chunks(10).map(number).collect()
    }
}
