//! Async runtime for openraft: tokio, with the clock and the random numbers of a node's [`NodeContext`].

use std::future::Future;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::time::Duration;

use openraft_rt::{AsyncRuntime, Instant};
use openraft_rt_tokio::TokioRuntime;
use rand::rngs::SmallRng;
use tasks::{ClockDrift, Moment, NodeContext};

/// Runs openraft's tasks as tasks of [`NodeContext::current`].
#[derive(Debug)]
pub struct RaftAsyncRuntime(TokioRuntime);

/// A moment by the clock of [`NodeContext::current`], as openraft calculates with it.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct RaftInstant(Moment);

impl RaftInstant {
    pub(crate) fn moment(self) -> Moment {
        self.0
    }
}

impl Instant for RaftInstant {
    fn now() -> Self {
        Self(NodeContext::current().now())
    }

    // The operators of a moment saturate.
    fn checked_add(&self, duration: Duration) -> Option<Self> {
        Some(*self + duration).filter(|later| *later - *self == duration)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        Some(*self - duration).filter(|earlier| *self - *earlier == duration)
    }
}

impl Add<Duration> for RaftInstant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

impl AddAssign<Duration> for RaftInstant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for RaftInstant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0 - duration)
    }
}

impl SubAssign<Duration> for RaftInstant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

impl Sub for RaftInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0 - earlier.0
    }
}

impl AsyncRuntime for RaftAsyncRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = RaftInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + Send> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = SmallRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future<Output: Send> + Send + 'static,
        T::Output: 'static,
    {
        NodeContext::current().spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        NodeContext::current().sleep(duration)
    }

    fn sleep_until(deadline: RaftInstant) -> Self::Sleep {
        NodeContext::current().sleep_until(deadline.0)
    }

    fn timeout<R, F: Future<Output = R> + Send>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout(NodeContext::current().true_time(duration), future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(
        deadline: RaftInstant,
        future: F,
    ) -> Self::Timeout<R, F> {
        tokio::time::timeout_at(NodeContext::current().instant(deadline.0), future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        join_error.is_panic()
    }

    fn thread_rng() -> SmallRng {
        NodeContext::current().chance()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(async { NodeContext::new(0, ClockDrift::default()).scope(future).await })
    }
}
