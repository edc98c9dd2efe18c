//! Heat: a count of views that decays exponentially.

use std::time::Duration;

use entity::Time;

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

    /// The views without some of them.
    #[must_use]
    pub fn minus(self, part: Self) -> Self {
        let left = 1.0 - part.weight(self.0);
        if left > 0.0 {
            Self(self.0 - HALF_LIFE.mul_f64(left.log2().abs()))
        } else {
            Self::default()
        }
    }

    /// The number of new views that weigh as much at a time.
    pub fn weight(self, at: Time) -> f64 {
        let half_lives = |time: Duration| time.div_duration_f64(HALF_LIFE);
        (half_lives(self.0.since(at)) - half_lives(at.since(self.0))).exp2()
    }
}
