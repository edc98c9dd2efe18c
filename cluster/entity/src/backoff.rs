//! Exponential back-off. Random bits are an argument, so handlers and simulated nodes can use it.

use std::time::Duration;

/// Delays that double from `min` up to `max`.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    min: Duration,
    max: Duration,
}

impl Backoff {
    /// Begins with `min`, and never exceeds `max`.
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self { min, max }
    }

    /// The delay after this many earlier retries.
    pub fn delay(self, retries: u32) -> Duration {
        self.min.saturating_mul(2_u32.saturating_pow(retries)).min(self.max)
    }

    /// Between half of the delay and all of it, so that callers that failed together do not retry together.
    pub fn jittered(self, retries: u32, bits: u64) -> Duration {
        let half = self.delay(retries) / 2;
        half + half.saturating_mul((bits % 1_024) as u32) / 1_024
    }

    /// Between zero and the delay.
    pub fn fully_jittered(self, retries: u32, bits: u64) -> Duration {
        let end = u64::try_from(self.delay(retries).as_micros() + 1).unwrap_or(u64::MAX);
        Duration::from_micros(bits % end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_limit() {
        let backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(9));
        for (retries, seconds) in [(0, 2), (1, 4), (2, 8), (3, 9), (u32::MAX, 9)] {
            let delay = Duration::from_secs(seconds);
            assert_eq!(backoff.delay(retries), delay);
            assert_eq!(backoff.jittered(retries, 0), delay / 2);
            assert!((delay * 9 / 10..delay).contains(&backoff.jittered(retries, u64::MAX)));
        }
    }
}
