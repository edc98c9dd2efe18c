//! Time stamps of MPEG streams, made to go on where they begin anew: recordings are joined, and clocks are reset.
//!
//! All tracks of a part are moved by the same offset, so that sound stays in step.

use std::collections::BTreeMap;

use ffmpeg_next::format::stream::Stream;
use ffmpeg_next::rescale::TIME_BASE;
use ffmpeg_next::{Packet, Rescale, media};

/// Largest step from one packet of a track to the next that is no jump, in microseconds.
const STEP_MAX: u64 = 500_000;

/// Longest pause of all tracks that is kept, in microseconds. Source: the command `ffmpeg` has the same.
const PAUSE_MAX: i64 = 10_000_000;

/// How far a track may lag behind another in the file, in microseconds.
const LAG_MAX: i64 = 1_000_000;

/// What is known of the packets so far. All times are in microseconds, and have been moved.
#[derive(Default)]
pub(crate) struct TimestampRepair {
    /// The offset of the latest part.
    offset: i64,
    /// The latest time at which a packet is decoded.
    now: Option<i64>,
    tracks: BTreeMap<usize, TrackPosition>,
}

/// How far a track is.
struct TrackPosition {
    /// The offset of the part that it is in.
    offset: i64,
    /// When its last packet is decoded.
    decoded_at: i64,
    /// Until when its packets are shown.
    until: i64,
}

/// The times of a packet as the file has them, in microseconds.
#[derive(Clone, Copy)]
struct PacketTimes {
    decoded_at: i64,
    shown_at: i64,
    lasts: i64,
}

impl TimestampRepair {
    /// Moves the time stamps of the next packet of the file.
    pub(crate) fn place(&mut self, packet: &mut Packet, stream: &Stream<'_>) {
        let is_steady =
            matches!(stream.parameters().medium(), media::Type::Video | media::Type::Audio);
        let Some(decoded_at) = packet.dts().or(packet.pts()) else { return };
        let [decoded_at, shown_at, lasts] =
            [decoded_at, packet.pts().unwrap_or(decoded_at), packet.duration()]
                .map(|it| it.rescale(stream.time_base(), TIME_BASE));
        let times = PacketTimes { decoded_at, shown_at, lasts };
        let offset = if is_steady { self.offset_of(stream.index(), times) } else { self.offset };
        let offset = offset.rescale(TIME_BASE, stream.time_base());
        packet.set_pts(packet.pts().map(|it| it.saturating_add(offset)));
        packet.set_dts(packet.dts().map(|it| it.saturating_add(offset)));
    }

    /// The file's time stamps have 33 bits, so no sum overflows.
    fn offset_of(&mut self, track: usize, times: PacketTimes) -> i64 {
        let PacketTimes { decoded_at, shown_at, lasts } = times;
        let in_latest = decoded_at + self.offset;
        let now = self.now.unwrap_or(in_latest);
        let first = TrackPosition { offset: self.offset, decoded_at: in_latest, until: in_latest };
        let own = self.tracks.entry(track).or_insert(first);
        let in_own = decoded_at + own.offset;
        if in_own.abs_diff(own.decoded_at) > STEP_MAX {
            if in_latest.abs_diff(now) < in_own.abs_diff(now) {
                // Another track has begun the part.
                own.offset = self.offset;
            } else if in_own < own.decoded_at || in_own > now + PAUSE_MAX {
                self.offset = own.until.max(now - LAG_MAX) - shown_at;
                own.offset = self.offset;
            }
        }
        own.decoded_at = decoded_at + own.offset;
        own.until = own.until.max(shown_at + own.offset + lasts);
        self.now = Some(now.max(own.decoded_at));
        own.offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Packets of a tenth of a second: the track, when the file has it, and when it is shown, in tenths.
    fn check(packets: &[(usize, i64, i64)]) {
        const TENTH: i64 = 100_000;
        let mut timeline = TimestampRepair::default();
        for &(track, at, expected) in packets {
            let times = PacketTimes { decoded_at: at * TENTH, shown_at: at * TENTH, lasts: TENTH };
            assert_eq!(at + timeline.offset_of(track, times) / TENTH, expected, "{track} at {at}");
        }
    }

    #[test]
    fn parts_follow_each_other() {
        // Back, with a late packet of the part before; then far ahead.
        check(&[(0, 50, 50), (1, 49, 49), (0, 10, 51), (1, 50, 50), (1, 11, 52), (0, 11, 52)]);
        check(&[(0, 50, 50), (1, 50, 50), (0, 900, 51), (1, 902, 53)]);
    }

    #[test]
    fn pauses_are_kept() {
        // Of all tracks, and a long one of a single track.
        check(&[(0, 0, 0), (1, 0, 0), (0, 50, 50), (1, 50, 50)]);
        check(&[(1, 0, 0), (0, 0, 0), (0, 90, 90), (0, 180, 180), (1, 181, 181)]);
    }
}
