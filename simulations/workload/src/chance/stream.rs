//! Streams of random numbers.

use std::ops::{Bound, RangeBounds, RangeInclusive};
use std::time::Duration;

/// A stream of random numbers, by `SplitMix64`. A draw in one stream shifts no other.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Rng {
    state: u64,
}

/// A probability, in parts per million.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Probability(pub u32);

impl Probability {
    pub const NEVER: Self = Self(0);
}

const GOLDEN_GAMMA: u64 = 0x9E37_79B9_7F4A_7C15;

impl Rng {
    /// The stream of a seed for a purpose.
    pub fn of(seed: u64, purpose: &str) -> Self {
        let mut stream = Self { state: seed };
        for byte in purpose.bytes() {
            stream.state = stream.draw() ^ u64::from(byte);
        }
        stream
    }

    pub fn draw(&mut self) -> u64 {
        self.state = self.state.wrapping_add(GOLDEN_GAMMA);
        let mut bits = self.state;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        bits ^ (bits >> 31)
    }

    /// A number below `end`, which is not zero.
    pub fn below(&mut self, end: u64) -> u64 {
        let product = u128::from(self.draw()) * u128::from(end);
        u64::try_from(product >> 64).expect("below `end`")
    }

    /// An index into a list of this length, which is not zero.
    pub fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).expect("below `length`")
    }

    /// A number within a range.
    pub fn within(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (from, to) = range.into_inner();
        from + self.below(to - from + 1)
    }

    /// An integer of any type within a range, such as `1..=6` or `0..length`.
    ///
    /// # Panics
    ///
    /// When the range is empty or lacks a bound.
    #[track_caller]
    pub fn range<T: Copy + TryFrom<i128> + TryInto<i128>>(
        &mut self,
        range: impl RangeBounds<T>,
    ) -> T {
        let included = |bound: Bound<&T>, inwards: i128| match bound {
            Bound::Included(it) => TryInto::<i128>::try_into(*it).ok(),
            Bound::Excluded(it) => TryInto::<i128>::try_into(*it).ok()?.checked_add(inwards),
            Bound::Unbounded => None,
        };
        let bounds = included(range.start_bound(), 1).zip(included(range.end_bound(), -1));
        let drawn = bounds.and_then(|(first, last)| {
            let offset = match u64::try_from(last.checked_sub(first)?).ok()?.checked_add(1) {
                Some(count) => self.below(count),
                None => self.draw(),
            };
            T::try_from(first + i128::from(offset)).ok()
        });
        drawn.expect("a range needs both bounds, and 1 to 2^64 values")
    }

    /// A number within a range, distributed log-uniformly.
    pub fn magnitude(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (from, to) = range.into_inner();
        let doublings = (to / from.max(1)).ilog2();
        let top = to.min(from.max(1) << self.below(u64::from(doublings) + 1));
        self.within(from..=(2 * top).min(to))
    }

    /// A duration within a range of microseconds.
    pub fn duration(&mut self, micros: RangeInclusive<u64>) -> Duration {
        Duration::from_micros(self.within(micros))
    }

    /// True with this probability.
    pub fn hits(&mut self, odds: Probability) -> bool {
        // Always draws, so that later draws do not depend on whether the odds are zero.
        self.below(1_000_000) < u64::from(odds.0)
    }

    /// True or false, with equal probability.
    pub fn flips(&mut self) -> bool {
        self.hits(Probability(500_000))
    }

    pub fn shuffle<T>(&mut self, of: &mut [T]) {
        for last in (1..of.len()).rev() {
            of.swap(last, self.index(last + 1));
        }
    }

    /// A random element of a slice, which is not empty.
    pub fn pick<'a, T>(&mut self, of: &'a [T]) -> &'a T {
        &of[self.index(of.len())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn purposes_and_seeds_have_streams_of_their_own() {
        let first = |seed, purpose| Rng::of(seed, purpose).draw();
        assert_eq!(first(1, "net"), first(1, "net"));
        assert_ne!(first(1, "net"), first(2, "net"));
        assert_ne!(first(1, "net"), first(1, "ten"));
    }

    #[test]
    fn ranges_are_kept_and_filled() {
        let mut chance = Rng::of(7, "test");
        let mut seen = [false; 4];
        for _ in 0..1_000 {
            seen[usize::try_from(chance.within(0..=3)).unwrap()] = true;
            assert!((5..=80).contains(&chance.magnitude(5..=80)));
            assert!((-2..1).contains(&chance.range(-2..1)));
            assert_eq!(chance.range(255..=u8::MAX), 255);
            assert!(!chance.hits(Probability::NEVER));
            assert!(chance.hits(Probability(1_000_000)));
        }
        assert_eq!(seen, [true; 4]);
    }
}
