//! When commands are sent: at fixed times, whether or not earlier ones have been answered, or always.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

/// How long overdue commands are still sent after the end of the run.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Schedule of commands. With a rate, latency counts from the due time, however late the command is
/// sent.
#[derive(Debug)]
pub struct SendSchedule {
    begin: Instant,
    warm_up: Duration,
    /// Commands per second; without it one is due whenever a client is free.
    rate: Option<u64>,
    /// The number of the next command.
    next: AtomicU64,
    /// Nanoseconds from the begin after which nothing is due.
    end: AtomicU64,
    /// Whether the time for overdue commands has run out.
    is_over: AtomicBool,
}

impl SendSchedule {
    /// Schedules `rate` commands per second from now on: for `warm_up`, and then for `measured`.
    pub fn new(rate: Option<u64>, warm_up: Duration, measured: Duration) -> Self {
        Self {
            begin: Instant::now(),
            warm_up,
            rate,
            next: AtomicU64::new(0),
            end: AtomicU64::new(nanos(warm_up + measured)),
            is_over: AtomicBool::new(false),
        }
    }

    /// Schedules commands until [`SendSchedule::stop`].
    pub(super) fn until_stopped(rate: Option<u64>, warm_up: Duration) -> Self {
        Self { end: AtomicU64::new(u64::MAX), ..Self::new(rate, warm_up, Duration::ZERO) }
    }

    /// Waits until the next command is due, and returns its due time: long ago if all clients were busy.
    /// `None` after the last one.
    pub async fn due(&self) -> Option<Instant> {
        if self.is_over.load(Ordering::Relaxed) {
            return None;
        }
        let end = || self.measured().end;
        let Some(rate) = self.rate else {
            let now = Instant::now();
            return (now < end()).then_some(now);
        };
        let due = self.due_at(self.next.fetch_add(1, Ordering::Relaxed), rate);
        // A timer takes a lock that all threads share, even if it has expired.
        if due < end() && Instant::now() < due {
            sleep_until(due).await;
        }
        // It may have been stopped meanwhile.
        (due < end()).then_some(due)
    }

    /// When it is measured.
    pub fn measured(&self) -> Range<Instant> {
        let end = Duration::from_nanos(self.end.load(Ordering::Relaxed));
        self.begin + self.warm_up..self.begin + end
    }

    /// Whether a command counts: with a rate if it was due while it was measured, whenever it ended;
    /// without one if it ended then.
    pub fn counts(&self, due: Instant, ended: Instant) -> bool {
        self.measured().contains(if self.rate.is_some() { &due } else { &ended })
    }

    /// Nothing becomes due any more. What was due is sent all the same.
    pub fn stop(&self) {
        self.end.fetch_min(nanos(self.begin.elapsed()), Ordering::Relaxed);
    }

    /// Waits for the clients, which get a bounded time to send all overdue commands. Returns what each
    /// has seen.
    pub async fn join<T: 'static>(&self, mut clients: JoinSet<T>) -> Vec<T> {
        let (deadline, mut all) = (Instant::now() + DRAIN_TIMEOUT, Vec::new());
        while let Ok(Some(one)) = timeout_at(deadline, clients.join_next()).await {
            all.push(one.expect("a panic has been told already"));
        }
        self.is_over.store(true, Ordering::Relaxed);
        all.extend(clients.join_all().await);
        all
    }

    /// Due times of measured commands that no client was free to send.
    pub fn missed(&self) -> impl Iterator<Item = Instant> {
        let (first, measured) = (self.next.load(Ordering::Relaxed), self.measured());
        let dues = move |rate| (first..).map(move |number| self.due_at(number, rate));
        let dues = self.rate.into_iter().flat_map(dues);
        let dues = dues.take_while(move |due| *due < measured.end);
        dues.filter(move |due| *due >= measured.start)
    }

    fn due_at(&self, number: u64, rate: u64) -> Instant {
        let nanos = u128::from(number) * 1_000_000_000 / u128::from(rate);
        self.begin + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
