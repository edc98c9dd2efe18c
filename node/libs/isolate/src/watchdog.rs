//! The node's own check of a worker's CPU time.
//!
//! The engine checks only every 10,000 instructions, and one instruction can run a slow built-in function.

use std::fs::read_to_string;
use std::time::Duration;

use tokio::time::sleep;

/// Poll interval for the CPU time, and the tolerance for its coarse ticks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Unit of times in `/proc`. Source: `USER_HZ` of Linux.
const TICK: Duration = Duration::from_millis(10);

/// Resolves once a process has surely used more than `cpu_max` since now. Counting starts at the first poll of `/proc`, so
/// short calls pay nothing.
pub(crate) async fn cpu_exceeded(process_id: Option<u32>, cpu_max: Duration) {
    let mut first = None;
    loop {
        sleep(POLL_INTERVAL).await;
        let Some(used) = process_id.and_then(cpu_time) else { continue };
        if used.saturating_sub(*first.get_or_insert(used) + POLL_INTERVAL) > cpu_max {
            return;
        }
    }
}

fn cpu_time(process_id: u32) -> Option<Duration> {
    let stat = read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // `utime` and `stime` are the 12th and 13th field after the name, which may contain anything.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    fields.map(|it| Some(TICK * it.parse().ok()?)).sum()
}
