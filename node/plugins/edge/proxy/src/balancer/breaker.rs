//! Circuit breaker: closed, open after failures in a row, and half-open for one probe at a time.

use std::time::Duration;

/// When a breaker opens, and for how long.
#[derive(Clone, Copy, Debug, Default)]
pub struct BreakerPolicy {
    /// Failures in a row; with 0 it never opens.
    pub failures: u32,
    /// The time until a probe.
    pub open: Duration,
}

/// What a request has shown of its server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum BreakerOutcome {
    /// It works.
    Success,
    /// It has taken the request, and sent an error status or no response. Other requests may work.
    RequestFailure,
    /// It has accepted no connection.
    Failure,
    /// Nothing: the client has gone or failed.
    Abandoned,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Breaker {
    Closed { failures: u32 },
    Open { until: Duration },
    HalfOpen,
}

impl Breaker {
    pub(crate) const CLOSED: Self = Self::Closed { failures: 0 };

    pub(crate) fn admits(self, now: Duration) -> bool {
        match self {
            Self::Closed { .. } => true,
            Self::Open { until } => until <= now,
            Self::HalfOpen => false,
        }
    }

    /// Starts a request that it admits, and says whether that is the probe.
    pub(crate) fn begin(&mut self) -> bool {
        let is_probe = matches!(self, Self::Open { .. });
        if is_probe {
            *self = Self::HalfOpen;
        }
        is_probe
    }

    /// Ends a request. One that began before the breaker opened does not close it.
    pub(crate) fn end(
        &mut self,
        is_probe: bool,
        outcome: BreakerOutcome,
        policy: BreakerPolicy,
        now: Duration,
    ) {
        let open = Self::Open { until: now + policy.open };
        *self = match (*self, is_probe, outcome) {
            (Self::Closed { .. }, _, BreakerOutcome::Success)
            | (Self::HalfOpen, true, BreakerOutcome::Success) => Self::CLOSED,
            (
                Self::Closed { failures },
                _,
                BreakerOutcome::RequestFailure | BreakerOutcome::Failure,
            ) if policy.failures > 0 => {
                if failures + 1 < policy.failures {
                    Self::Closed { failures: failures + 1 }
                } else {
                    open
                }
            }
            (Self::HalfOpen, true, BreakerOutcome::RequestFailure | BreakerOutcome::Failure) => {
                open
            }
            (Self::HalfOpen, true, BreakerOutcome::Abandoned) => Self::Open { until: now },
            (same, ..) => same,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_open_and_close_it() {
        // `s`, `f` and `a` end an ordinary request, and capitals the probe that `p` begins. A dot is a second.
        let cases = [
            ("ff", true),
            ("ffsff", true),
            ("ffaf", false),
            ("fff.", false),
            ("fffs", false),
            ("fff..", true),
            ("fff..p", false),
            ("fff..ps", false),
            ("fff..pSff", true),
            ("fff..pF.", false),
            ("fff..pF..", true),
            ("fff..pA", true),
        ];
        let policy = BreakerPolicy { failures: 3, open: Duration::from_secs(2) };
        for (events, admits) in cases {
            let (mut breaker, mut now) = (Breaker::CLOSED, Duration::ZERO);
            for event in events.chars() {
                let is_probe = event.is_uppercase();
                match event.to_ascii_lowercase() {
                    '.' => now += Duration::from_secs(1),
                    'p' => assert!(breaker.admits(now) && breaker.begin(), "{events}"),
                    's' => breaker.end(is_probe, BreakerOutcome::Success, policy, now),
                    'f' => breaker.end(is_probe, BreakerOutcome::Failure, policy, now),
                    _ => breaker.end(is_probe, BreakerOutcome::Abandoned, policy, now),
                }
            }
            assert_eq!(breaker.admits(now), admits, "{events}");
        }
    }
}
