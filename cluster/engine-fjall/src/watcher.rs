//! Polling of the background threads that watch tables. It stops while none is written.

use std::convert::Infallible;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::thread::park_timeout;
use std::time::Duration;

/// Longest pause: replaced tables can be removed when their last reader ends, which sends no notification.
const PARKED_MAX: Duration = Duration::from_secs(5);

/// The pauses of one thread, with the channel that closes when the engine does.
pub(crate) struct PollTimer(pub(crate) Receiver<Infallible>);

impl PollTimer {
    /// Pauses for an interval, or without one until the thread is woken. Returns whether the engine is still open.
    pub(crate) fn pause(&self, interval: Option<Duration>) -> bool {
        let is_open = || self.0.try_recv() == Err(TryRecvError::Empty);
        if is_open() {
            park_timeout(interval.unwrap_or(PARKED_MAX));
        }
        is_open()
    }
}
