//! Heat: a count of views that decays exponentially.

use std::time::Duration;

use entity::{Time, data};

/// Time in which a view loses half of its weight.
const HALF_LIFE: Duration = Duration::from_hours(48);

/// Views, stored as the moment at which they weigh as much as one new view: a single view is its own time, and each
/// doubling adds a half-life. So heats compare and add without a clock, and none is rewritten as time passes.
#[data]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct Heat(pub Time);

impl Heat {
    /// The views of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        let (low, Self(high)) = (self.min(other), self.max(other));
        Self(high + HALF_LIFE.mul_f64((1.0 + low.weight(high)).log2()))
    }

    /// The number of new views that weigh as much at a time.
    pub fn weight(self, at: Time) -> f64 {
        let half_lives = |time: Duration| time.div_duration_f64(HALF_LIFE);
        (half_lives(self.0.since(at)) - half_lives(at.since(self.0))).exp2()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn views_add_up_and_decay() {
        let day = |days: u64| Time(1_800_000_000_000_000) + Duration::from_hours(24 * days);
        let cases: [(&[u64], u64, f64); 5] = [
            (&[], 0, 0.0),
            (&[0], 2, 0.5),
            (&[0, 2, 4], 4, 1.75),
            (&[4, 0, 2], 4, 1.75),
            (&[0; 1_000], 6, 125.0),
        ];
        for (days, at, expected) in cases {
            let heat = days.iter().map(|it| Heat(day(*it))).fold(Heat::default(), Heat::plus);
            assert!((heat.weight(day(at)) - expected).abs() < 1e-3, "{days:?}");
        }
    }
}
