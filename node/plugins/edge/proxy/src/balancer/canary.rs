//! Canary analysis: compares the shares of failed and of slow requests, window by window.

/// Requests of the canary in a window.
const WINDOW_REQUESTS: u64 = 100;

/// The result of one request.
#[derive(Clone, Copy, Debug)]
pub struct CanarySample {
    /// Whether the canary served it.
    pub is_canary: bool,
    pub is_error: bool,
    pub is_slow: bool,
}

/// The measure in which a canary is worse.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CanaryVerdict {
    /// More of its requests fail.
    Errors,
    /// More are slow.
    Latency,
}

/// The counts of the current window.
#[derive(Debug, Default)]
pub struct CanaryAnalysis {
    stable: WindowCounts,
    canary: WindowCounts,
}

#[derive(Debug, Default)]
struct WindowCounts {
    requests: u64,
    errors: u64,
    slow: u64,
}

impl CanaryAnalysis {
    /// Counts a request. At the end of a window it returns whether the canary is worse by more than this many
    /// percentage points.
    pub fn observe(
        &mut self,
        sample: CanarySample,
        tolerance_percent: u32,
    ) -> Option<CanaryVerdict> {
        let counts = if sample.is_canary { &mut self.canary } else { &mut self.stable };
        counts.requests += 1;
        counts.errors += u64::from(sample.is_error);
        counts.slow += u64::from(sample.is_slow);
        if self.canary.requests < WINDOW_REQUESTS {
            return None;
        }
        let Self { stable, canary } = std::mem::take(self);
        let is_worse = |own: u64, other: u64| {
            let allowed =
                (100 * other).div_ceil(stable.requests.max(1)) + u64::from(tolerance_percent);
            100 * own / canary.requests > allowed
        };
        let errors = is_worse(canary.errors, stable.errors).then_some(CanaryVerdict::Errors);
        errors.or(is_worse(canary.slow, stable.slow).then_some(CanaryVerdict::Latency))
    }
}
