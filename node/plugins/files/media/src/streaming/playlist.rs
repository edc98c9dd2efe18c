//! HLS media playlists (RFC 8216): the segments of a track, or captions.

use std::fmt::Write;

use files::videos::api::SegmentedTrack;

use crate::streaming::figures::{microseconds, seconds};

/// The playlist of a rendition or of a sound track.
pub(crate) fn playlist(track: &SegmentedTrack) -> String {
    let lengths = track.segments.iter().map(|it| microseconds(it.ticks.into(), track.timescale));
    let mut text = begun(lengths.clone().max().unwrap_or(0));
    text += "#EXT-X-INDEPENDENT-SEGMENTS\n#EXT-X-MAP:URI=\"header.mp4\"\n";
    for (number, length) in lengths.enumerate() {
        let length = seconds(length);
        writeln!(text, "#EXTINF:{length},\n{number}.m4s").expect("memory takes all");
    }
    text + "#EXT-X-ENDLIST\n"
}

/// The playlist of captions, which are one segment.
pub(crate) fn captions_playlist(number: u8, duration_ms: u64) -> String {
    let length = microseconds(duration_ms, 1_000);
    let begun = begun(length);
    format!("{begun}#EXTINF:{},\ncaptions-{number}.vtt\n#EXT-X-ENDLIST\n", seconds(length))
}

/// How both begin. No segment may be longer than the target, when it is rounded to seconds.
fn begun(longest_microseconds: u64) -> String {
    let target = ((longest_microseconds + 500_000) / 1_000_000).max(1);
    format!(
        "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{target}\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:VOD\n"
    )
}

#[cfg(test)]
mod tests {
    use super::super::samples::track;
    use super::*;

    const BEGUN: &str = "#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:VOD\n";

    #[test]
    fn segments_are_as_long_as_they_are() {
        // Ticks of segments; the target, and the lengths.
        let cases: [(u32, &[u32], u64, &[&str]); 4] = [
            (30_000, &[120_000, 60_000], 4, &["4.000000", "2.000000"]),
            (30_000, &[120_120, 1_001], 4, &["4.004000", "0.033367"]),
            (48_000, &[96_256, 215_999], 4, &["2.005333", "4.499979"]),
            (48_000, &[1_024], 1, &["0.021333"]),
        ];
        for (timescale, ticks, target, lengths) in cases {
            let segments: Vec<_> = ticks.iter().map(|it| (1, *it)).collect();
            let found = playlist(&track("", timescale, 0, &segments));
            let mut expected = format!(
                "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{target}\n{BEGUN}\
                 #EXT-X-INDEPENDENT-SEGMENTS\n#EXT-X-MAP:URI=\"header.mp4\"\n"
            );
            for (number, length) in lengths.iter().enumerate() {
                expected.extend(["#EXTINF:", length, ",\n", &number.to_string(), ".m4s\n"]);
            }
            assert_eq!(found, expected + "#EXT-X-ENDLIST\n", "{ticks:?}");
        }
    }

    #[test]
    fn captions_are_one_segment() {
        let expected = format!(
            "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:13\n{BEGUN}#EXTINF:12.500000,\ncaptions-2.vtt\n\
             #EXT-X-ENDLIST\n"
        );
        assert_eq!(captions_playlist(2, 12_500), expected);
    }
}
