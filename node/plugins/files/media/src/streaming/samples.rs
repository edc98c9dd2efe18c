//! Tracks for tests.

use files::videos::api::{
    Rate, Rendition, SegmentedTrack, SoundTrack, SourceTrack, TrackList, VideoSegmentSize,
    VideoTrack,
};

/// A track with segments of this many bytes and ticks.
pub(crate) fn track(
    codec: &str,
    timescale: u32,
    starts_at: u64,
    segments: &[(u32, u32)],
) -> SegmentedTrack {
    SegmentedTrack {
        codec: codec.to_owned(),
        timescale,
        header_digest: [0; 16],
        header_bytes: 700,
        starts_at,
        segments: segments
            .iter()
            .map(|(bytes, ticks)| VideoSegmentSize { bytes: *bytes, ticks: *ticks })
            .collect(),
    }
}

/// A track as a file has it.
pub(crate) fn source(language: Option<&str>, title: Option<&str>) -> SourceTrack {
    let text = |it: &str| it.to_owned();
    SourceTrack { stream: 0, language: language.map(text), title: title.map(text) }
}

/// Ten seconds in one size, without sound.
pub(crate) fn silent() -> TrackList {
    let segments = [(50_000, 120_000), (60_000, 120_000), (10_000, 60_000)];
    let small = VideoTrack {
        number: 0,
        rendition: Rendition { width: 640, height: 360, bits_per_second_max: 900_000 },
        rate: Rate { frames: 30, seconds: 1 },
        track: track("avc1.64001e", 30_000, 30_000, &segments),
    };
    TrackList {
        duration_ms: 10_000,
        renditions: vec![small],
        sounds: Vec::new(),
        captions: Vec::new(),
    }
}

/// The video of [`silent`] in two sizes, with a sound track and captions.
pub(crate) fn full() -> TrackList {
    let mut tracks = silent();
    let segments = [(150_000, 120_120), (160_000, 120_120), (30_000, 60_060)];
    tracks.renditions.push(VideoTrack {
        number: 1,
        rendition: Rendition { width: 852, height: 480, bits_per_second_max: 1_600_000 },
        rate: Rate { frames: 30_000, seconds: 1_001 },
        track: track("avc1.64001f", 30_000, 30_000, &segments),
    });
    let segments = [(64_000, 193_536), (64_000, 192_512), (32_000, 94_976)];
    tracks.sounds.push(SoundTrack {
        number: 0,
        source: source(Some("eng"), None),
        track: track("mp4a.40.2", 48_000, 46_976, &segments),
    });
    tracks.captions.push((0, source(Some("deu"), Some("\"Du & ich\""))));
    tracks
}
