//! Lengths and bit rates of tracks, from their real segments.

use files::videos::api::{Segment, SegmentedTrack, VIDEO_TIMESCALE_SHIFT_SECONDS};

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
fn added((bytes, ticks): (u64, u64), segment: Segment) -> (u64, u64) {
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

#[cfg(test)]
mod tests {
    use super::super::samples::track;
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
}
