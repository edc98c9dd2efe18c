//! Polling: operations that wait ask again until messages between entities have had their effect.

use std::time::Duration;

use entity::{Backoff, Operating, Stop};

/// Most questions: 1.6 seconds with the pauses between them.
pub const ASKS_MAX: u32 = 20;

/// First pause between two questions: a few messages take about as long.
pub const PAUSE_MIN: Duration = Duration::from_millis(5);

/// Longest pause between two questions. Each pause is twice the one before, up to this.
pub const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Asks until there is an answer; none when it takes too long.
///
/// # Errors
///
/// [`Stop`], as `ask` returns it.
pub fn poll<T>(
    cx: &mut Operating<'_>,
    ask: impl Fn(&mut Operating<'_>) -> Result<Option<T>, Stop>,
) -> Result<Option<T>, Stop> {
    for retries in 0..ASKS_MAX - 1 {
        if let Some(answer) = ask(cx)? {
            return Ok(Some(answer));
        }
        cx.pause(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries))?;
    }
    ask(cx)
}
