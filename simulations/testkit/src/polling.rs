//! Waiting for a condition, instead of sleeping for a time that a slow machine would exceed.

use std::fmt::Debug;
use std::thread;
use std::time::Duration;

use crate::sample::is_night;

/// Longest wait for something that must happen. It only ends a test that has failed, so it is far above what a busy
/// machine needs.
pub const TIMEOUT: Duration = Duration::from_mins(1);

/// Pause between two checks of a condition.
pub const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The environment in which a Python script can import `polling.until`, and leaves no cache in the checkout.
pub const PYTHON_ENV: [(&str, &str); 2] = [
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/python")),
];

/// The result of checking a condition: `true`, `Some` and `Ok` end the wait.
pub trait PollCondition {
    /// The value that the wait returns.
    type Value;

    /// Returns the value if the condition holds.
    fn value(self) -> Result<Self::Value, impl Debug>;
}

impl PollCondition for bool {
    type Value = ();

    fn value(self) -> Result<(), impl Debug> {
        self.then_some(()).ok_or(false)
    }
}

impl<T> PollCondition for Option<T> {
    type Value = T;

    fn value(self) -> Result<T, impl Debug> {
        self.ok_or(None::<()>)
    }
}

impl<T, E: Debug> PollCondition for Result<T, E> {
    type Value = T;

    fn value(self) -> Result<T, impl Debug> {
        self
    }
}

/// Makes a [`PollCondition`] of a value and a test of it, so that the wait returns the value, or shows the last one.
pub fn matching<T>(value: T, fits: impl FnOnce(&T) -> bool) -> Result<T, T> {
    if fits(&value) { Ok(value) } else { Err(value) }
}

/// Waits until a condition holds. Panics after [`TIMEOUT`], with `what` was expected and the last result.
pub async fn until<C: PollCondition>(what: &str, check: impl AsyncFnMut() -> C) -> C::Value {
    until_within(TIMEOUT, what, check).await
}

/// [`until`] with another timeout, for work that takes minutes. Only the pauses between checks count.
pub async fn until_within<C: PollCondition>(
    timeout: Duration,
    what: &str,
    mut check: impl AsyncFnMut() -> C,
) -> C::Value {
    let mut polls = 0;
    loop {
        if let Some(value) = poll(timeout, what, &mut polls, check().await) {
            return value;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Checks a promise that something takes effect within `delay`. That needs a machine with time to spare, so by day
/// this is [`until`]. At night the condition has to hold at the first check after the delay.
pub async fn after_at_most<C: PollCondition>(
    delay: Duration,
    what: &str,
    check: impl AsyncFnMut() -> C,
) -> C::Value {
    if !is_night() {
        return until(what, check).await;
    }
    tokio::time::sleep(delay).await;
    until_within(Duration::ZERO, &format!("{what}, after {delay:?}"), check).await
}

/// The blocking form of [`until`], for tests without a runtime.
#[track_caller]
pub fn wait_until<C: PollCondition>(what: &str, mut check: impl FnMut() -> C) -> C::Value {
    let mut polls = 0;
    loop {
        if let Some(value) = poll(TIMEOUT, what, &mut polls, check()) {
            return value;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[track_caller]
fn poll<C: PollCondition>(
    timeout: Duration,
    what: &str,
    polls: &mut u32,
    result: C,
) -> Option<C::Value> {
    *polls += 1;
    match result.value() {
        Ok(value) => Some(value),
        Err(_) if POLL_INTERVAL * *polls < timeout => None,
        Err(last) => panic!("not within {timeout:?}: {what}; the last result was {last:?}"),
    }
}
