//! Scores: votes that lose weight as they age.

use entity::{Time, data};

/// Weight of a new vote. Leaves room for votes that have lost most of theirs.
pub const VOTE_POINTS: u32 = 100;

/// Least score that trends: two votes within some hours. One account alone never has so many.
pub const TREND_POINTS_MIN: u32 = 150;

/// Hours in which a vote loses half of its weight: what an evening talks of has a quarter left at noon.
const HALF_LIFE_HOURS: u32 = 8;

/// Decay factor after 0 to 7 hours, in parts of 65,536: 2^(-hours / 8).
const LEFT: [u64; HALF_LIFE_HOURS as usize] =
    [65_536, 60_097, 55_109, 50_535, 46_341, 42_495, 38_968, 35_734];

/// Votes with their weight at an hour. All scores lose weight at the same moments, so their order never changes by time
/// alone.
#[data]
#[derive(Copy, Default)]
pub struct Score {
    points: u32,
    /// Counted from 1970-01-01.
    hour: u32,
}

impl Score {
    /// Adds a vote.
    pub fn add_vote(&mut self, now: Time) {
        *self = Self { points: self.points(now).saturating_add(VOTE_POINTS), hour: hour(now) };
    }

    /// Takes a vote back, as if it were new: a vote that comes and goes leaves nothing.
    pub fn remove_vote(&mut self, now: Time) {
        *self = Self { points: self.points(now).saturating_sub(VOTE_POINTS), hour: hour(now) };
    }

    /// The weight that is left.
    pub fn points(self, now: Time) -> u32 {
        aged(self.points, hour(now).saturating_sub(self.hour))
    }
}

/// Points after some hours of decay.
pub(super) fn aged(points: u32, hours: u32) -> u32 {
    let part = (u64::from(points) * LEFT[(hours % HALF_LIFE_HOURS) as usize]) >> 16;
    let halved = part.checked_shr(hours / HALF_LIFE_HOURS).unwrap_or(0);
    u32::try_from(halved).expect("no more than there was")
}

/// The day of a time, counted from 1970-01-01.
pub(super) fn day(time: Time) -> u32 {
    hour(time) / 24
}

fn hour(time: Time) -> u32 {
    const HOUR_MICROS: u64 = 60 * 60 * 1_000_000;
    u32::try_from(time.micros() / HOUR_MICROS)
        .expect("a text of a time has four digits for the year")
}
