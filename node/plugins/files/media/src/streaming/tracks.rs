//! Durations, bit rates, names and languages of tracks.

use files::videos::api::{
    SegmentedTrack, SourceTrack, VIDEO_TIMESCALE_SHIFT_SECONDS, VideoSegmentSize,
};

const MICROSECONDS: u64 = 1_000_000;

/// Highest bits per second of segments behind each other that last half to one and a half times as long as the longest one.
/// Source: RFC 8216, 4.3.4.2 (`BANDWIDTH`).
pub(crate) fn peak_bits_per_second(track: &SegmentedTrack) -> u64 {
    let longest = track.segments.iter().map(|it| u64::from(it.ticks)).max().unwrap_or(0);
    let (least, most) = (longest / 2, longest * 3 / 2);
    let mut peak = 0;
    for first in 0..track.segments.len() {
        let mut sum = (0, 0);
        for segment in &track.segments[first..] {
            sum = added(sum, *segment);
            if sum.1 > most {
                break;
            }
            if sum.1 >= least {
                peak = peak.max(bits_per_second(sum, track.timescale));
            }
        }
    }
    peak
}

/// Bits per second of all segments.
pub(crate) fn average_bits_per_second(track: &SegmentedTrack) -> u64 {
    bits_per_second(track.segments.iter().copied().fold((0, 0), added), track.timescale)
}

/// When the last segment ends, in microseconds from the beginning of the video.
pub(crate) fn end_microseconds(track: &SegmentedTrack) -> u64 {
    let (_, ticks) = track.segments.iter().copied().fold((0, 0), added);
    microseconds((track.starts_at + ticks).saturating_sub(zero(track)), track.timescale)
}

/// The tick at which the video begins.
pub(crate) fn zero(track: &SegmentedTrack) -> u64 {
    u64::from(VIDEO_TIMESCALE_SHIFT_SECONDS) * u64::from(track.timescale)
}

/// Adds a segment to a sum of bytes and ticks.
fn added((bytes, ticks): (u64, u64), segment: VideoSegmentSize) -> (u64, u64) {
    (bytes + u64::from(segment.bytes), ticks + u64::from(segment.ticks))
}

fn bits_per_second((bytes, ticks): (u64, u64), timescale: u32) -> u64 {
    (8 * bytes * u64::from(timescale)).div_ceil(ticks.max(1))
}

/// A time as microseconds, rounded to the nearest.
pub(crate) fn microseconds(ticks: u64, timescale: u32) -> u64 {
    let timescale = u64::from(timescale.max(1));
    (ticks * MICROSECONDS + timescale / 2) / timescale
}

/// Microseconds as seconds, with a point.
pub(crate) fn seconds(microseconds: u64) -> String {
    format!("{}.{:06}", microseconds / MICROSECONDS, microseconds % MICROSECONDS)
}

// Names and languages of tracks. They are texts of users: playlists and XML have no place for some of their characters.

/// Language code of tracks whose language is not set. Source: ISO 639-2.
const UNDETERMINED: &str = "und";

/// A track as players list it.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct TrackLabel {
    /// Its name, which no other track of the list has.
    pub(crate) name: String,
    /// Its language, in letters, digits and hyphens.
    pub(crate) language: Option<String>,
}

/// Labels of tracks. Those without title and language are numbered: `Sound 1`.
pub(crate) fn labels<'a>(
    kind: &str,
    tracks: impl IntoIterator<Item = &'a SourceTrack>,
) -> Vec<TrackLabel> {
    let mut labels: Vec<TrackLabel> = Vec::new();
    for (at, track) in tracks.into_iter().enumerate() {
        let language = track.language.as_deref().filter(|it| is_language(it)).map(str::to_owned);
        let title = track.title.as_deref().map(readable).filter(|it| !it.is_empty());
        let numbered = format!("{kind} {}", at + 1);
        let mut name = title.or_else(|| language.clone()).unwrap_or_else(|| numbered.clone());
        if labels.iter().any(|it| it.name == name) {
            name = format!("{name} ({numbered})");
        }
        labels.push(TrackLabel { name, language });
    }
    labels
}

fn is_language(text: &str) -> bool {
    let is_part = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric());
    text != UNDETERMINED && text.split('-').all(is_part)
}

/// A text on one line, without what quoted strings of playlists (RFC 8216, 4.2) and XML (1.0, 2.2) cannot have.
fn readable(text: &str) -> String {
    let is_allowed = |it: &char| !it.is_control() && !matches!(it, '\u{fffe}' | '\u{ffff}');
    let replaced = |it: char| if it == '"' { '\'' } else { it };
    let spaced = text.chars().map(|it| if it.is_whitespace() { ' ' } else { replaced(it) });
    let allowed: String = spaced.filter(is_allowed).collect();
    allowed.split(' ').filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::super::samples::{source, track};
    use super::*;

    #[test]
    fn bit_rates_are_those_of_real_segments() {
        // Bytes and ticks of segments, 1,000 ticks a second; the highest rate, and that of all.
        let cases = [
            (vec![(500, 4_000), (1_000, 4_000)], 2_000, 1_500),
            // The last one is too short to count alone.
            (vec![(500, 4_000), (500, 1_000)], 1_600, 1_600),
            (vec![(500, 4_000), (500, 2_000), (100, 4_000)], 2_000, 880),
            (vec![(100, 500)], 1_600, 1_600),
            (vec![(1, 3_000)], 3, 3),
            (vec![], 0, 0),
        ];
        for (segments, peak, average) in cases {
            let track = track("avc1", 1_000, 1_000, &segments);
            let found = (peak_bits_per_second(&track), average_bits_per_second(&track));
            assert_eq!(found, (peak, average), "{segments:?}");
        }
    }

    #[test]
    fn tracks_end_when_their_last_segment_does() {
        let cases = [
            (30_000, 30_000, &[(1, 120_120), (1, 60_060)][..], "6.006000"),
            // Sound begins before the picture.
            (48_000, 46_976, &[(1, 96_256)], "1.984000"),
            (48_000, 0, &[], "0.000000"),
        ];
        for (timescale, starts_at, segments, expected) in cases {
            let end = end_microseconds(&track("", timescale, starts_at, segments));
            assert_eq!(seconds(end), expected, "{timescale} {segments:?}");
        }
    }

    #[test]
    fn texts_of_users_become_names() {
        let cases = [
            (None, None, "Sound 1", None),
            (Some("eng"), None, "eng", Some("eng")),
            (Some("zh-Hant"), Some(" 國語 "), "國語", Some("zh-Hant")),
            (Some("und"), Some("\n"), "Sound 1", None),
            (Some("e\",URI=\"x"), None, "Sound 1", None),
            (Some("-"), None, "Sound 1", None),
            (
                None,
                Some("A \"B\"\r\n#EXT-X-ENDLIST\u{2028}\0\u{ffff}C"),
                "A 'B' #EXT-X-ENDLIST C",
                None,
            ),
        ];
        for (language, title, name, expected) in cases {
            let found = labels("Sound", [&source(language, title)]);
            let expected =
                TrackLabel { name: name.to_owned(), language: expected.map(str::to_owned) };
            assert_eq!(found, [expected], "{language:?} {title:?}");
        }
    }

    #[test]
    fn no_two_tracks_have_one_name() {
        let same = source(Some("eng"), None);
        let names: Vec<_> =
            labels("Sound", [&same, &same, &same]).into_iter().map(|it| it.name).collect();
        assert_eq!(names, ["eng", "eng (Sound 2)", "eng (Sound 3)"]);
    }
}
