//! The node's own check of a worker's CPU time and memory.
//!
//! The engine checks only every 10,000 instructions, and one instruction can run a slow built-in function. Its heap limit
//! does not cover what native functions allocate.

use std::fs::read_to_string;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::api::ScriptFailure;

/// Poll interval for `/proc`, and the tolerance for the coarse ticks of CPU time.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Unit of times in `/proc`. Source: `USER_HZ` of Linux.
const TICK: Duration = Duration::from_millis(10);

/// Resident memory that a worker may have besides twice its heap limit: its stack, and copies of the largest frame.
const RESIDENT_BYTES_EXTRA: usize = 64 << 20;

/// Watches one worker.
pub(crate) struct WorkerWatchdog {
    process_id: Option<u32>,
    resident_bytes_max: usize,
    measured_at: Instant,
}

impl WorkerWatchdog {
    pub(crate) fn new(process_id: Option<u32>, heap_bytes: usize) -> Self {
        let resident_bytes_max = heap_bytes.saturating_mul(2).saturating_add(RESIDENT_BYTES_EXTRA);
        Self { process_id, resident_bytes_max, measured_at: Instant::now() }
    }

    /// Resolves once the worker is too large, or has surely used more than `cpu_max` since the result of `renewal` last changed.
    /// Counting starts at the first poll of `/proc`, so short calls pay nothing.
    pub(crate) async fn exceeded<T: PartialEq>(
        &mut self,
        cpu_max: Duration,
        renewal: impl Fn() -> T,
    ) -> ScriptFailure {
        let mut start: Option<(T, Duration)> = None;
        loop {
            sleep(POLL_INTERVAL).await;
            if self.is_oversized() {
                return ScriptFailure::Memory;
            }
            let Some(used) = self.process_id.and_then(cpu_time) else { continue };
            start.take_if(|it| it.0 != renewal());
            if used.saturating_sub(start.get_or_insert((renewal(), used)).1 + POLL_INTERVAL)
                > cpu_max
            {
                return ScriptFailure::Cpu;
            }
        }
    }

    /// Whether a measurement is due and finds too much resident memory.
    pub(crate) fn is_oversized(&mut self) -> bool {
        if self.measured_at.elapsed() < POLL_INTERVAL {
            return false;
        }
        self.measured_at = Instant::now();
        self.process_id.and_then(resident_bytes).is_some_and(|it| it > self.resident_bytes_max)
    }
}

/// Omits the pages of the program, which all workers share.
fn resident_bytes(process_id: u32) -> Option<usize> {
    let status = read_to_string(format!("/proc/{process_id}/status")).ok()?;
    let kib = status.split_once("\nRssAnon:")?.1.split_whitespace().next()?;
    Some(kib.parse::<usize>().ok()? << 10)
}

fn cpu_time(process_id: u32) -> Option<Duration> {
    let stat = read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // `utime` and `stime` are the 12th and 13th field after the name, which may contain anything.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    fields.map(|it| Some(TICK * it.parse().ok()?)).sum()
}
