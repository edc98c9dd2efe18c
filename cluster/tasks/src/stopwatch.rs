//! The CPU time of a thread, which distinguishes slow work from work that was preempted.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// Shorter times are not corrected, which saves a system call. That includes all of a simulation, where work takes no
/// time.
const CHECKED_MIN: Duration = Duration::from_micros(500);

/// Longest time that is attributed to preemption. Beyond it the work is assumed to have blocked its thread.
const PREEMPTED_MAX: Duration = Duration::from_millis(50);

/// A reading of the current thread's CPU time.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Duration);

impl Stopwatch {
    pub fn start() -> Self {
        Self(clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default())
    }

    /// Subtracts preemption from the elapsed time of the work that this thread has done since the start.
    pub fn own_time(self, took: Duration) -> Duration {
        if took < CHECKED_MIN {
            return took;
        }
        Self::start().0.saturating_sub(self.0).clamp(took.saturating_sub(PREEMPTED_MAX), took)
    }
}
