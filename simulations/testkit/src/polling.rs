//! Waiting for a condition, instead of sleeping for a time that a slow machine would exceed.

use std::fmt::Debug;
use std::thread;
use std::time::Duration;

/// Longest wait for something that must happen. It only ends a test that has failed, so it is far above what a busy
/// machine needs.
pub const TIMEOUT: Duration = Duration::from_mins(1);

/// Pause between two checks of a condition.
pub const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Checks of a condition within [`TIMEOUT`].
pub const POLLS_MAX: u128 = TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();

/// The result of checking a condition: `true`, `Some` and `Ok` end the wait.
pub trait Condition {
    /// The value that the wait returns.
    type Value;

    /// Returns the value if the condition holds.
    ///
    /// # Errors
    ///
    /// Otherwise, with what was seen instead.
    fn value(self) -> Result<Self::Value, impl Debug>;
}

impl Condition for bool {
    type Value = ();

    fn value(self) -> Result<(), impl Debug> {
        self.then_some(()).ok_or(false)
    }
}

impl<T> Condition for Option<T> {
    type Value = T;

    fn value(self) -> Result<T, impl Debug> {
        self.ok_or(None::<()>)
    }
}

impl<T, E: Debug> Condition for Result<T, E> {
    type Value = T;

    fn value(self) -> Result<T, impl Debug> {
        self
    }
}

/// Waits until a condition holds. Panics after [`TIMEOUT`], with `what` was expected and the last result.
pub async fn until<C: Condition>(what: &str, mut check: impl AsyncFnMut() -> C) -> C::Value {
    let mut polls = 0;
    loop {
        if let Some(value) = poll(what, &mut polls, check().await) {
            return value;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The blocking form of [`until`], for tests without a runtime.
#[track_caller]
pub fn wait_until<C: Condition>(what: &str, mut check: impl FnMut() -> C) -> C::Value {
    let mut polls = 0;
    loop {
        if let Some(value) = poll(what, &mut polls, check()) {
            return value;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[track_caller]
fn poll<C: Condition>(what: &str, polls: &mut u128, result: C) -> Option<C::Value> {
    *polls += 1;
    match result.value() {
        Ok(value) => Some(value),
        Err(_) if *polls < POLLS_MAX => None,
        Err(last) => panic!("not within {TIMEOUT:?}: {what}; the last result was {last:?}"),
    }
}
