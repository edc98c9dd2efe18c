//! Waiting for a condition, instead of sleeping for a time that a slow machine would exceed.

use std::thread::sleep;
use std::time::Duration;

/// Longest wait for something that must happen. It only ends a test that has failed, so it is far above what a busy
/// machine needs.
pub const TIMEOUT: Duration = Duration::from_mins(1);

/// Pause between two checks of a condition.
pub const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Checks of a condition within [`TIMEOUT`].
pub const POLLS_MAX: u128 = TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();

/// Blocks until a condition holds. Panics after [`TIMEOUT`], and names `what` was expected.
#[track_caller]
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    for _ in 0..POLLS_MAX {
        if holds() {
            return;
        }
        sleep(POLL_INTERVAL);
    }
    panic!("not within {TIMEOUT:?}: {what}");
}
