//! Shared context of all tasks of one node: its clock, its random numbers, and their common shutdown.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::task::{AbortHandle, JoinHandle, LocalKey, futures::TaskLocalFuture};
use tokio::time::{Instant, Sleep};

use crate::shared::Shared;

tokio::task_local! {
    static CURRENT: NodeContext;
}

/// Drift of a node's clock from real time, in parts per million.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ClockDrift(pub i32);

/// The node that a task belongs to. Clones share state.
///
/// Every task of a node is spawned here, so that none outlives it: [`NodeContext::end`] drops them all.
#[derive(Clone)]
pub struct NodeContext(Arc<NodeContextState>);

struct NodeContextState {
    origin: Instant,
    drift: ClockDrift,
    /// State of a `SplitMix64` generator, whose outputs are used only as seeds.
    chance: AtomicU64,
    is_paused: AtomicBool,
    /// Polls that tasks may make while the node is paused.
    steps: AtomicU32,
    tasks: Shared<TaskRegistry>,
}

#[derive(Default)]
struct TaskRegistry {
    next: u64,
    running: BTreeMap<u64, AbortHandle>,
    tallied: usize,
    is_over: bool,
    /// Tasks that wait for the end of a pause.
    waiting: Vec<Waker>,
}

/// Guard that counts a task which was spawned elsewhere as one of the node's, until it is dropped.
pub struct ExternalTaskGuard(Arc<NodeContextState>);

/// An instant on a node's monotonic clock.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Moment(Duration);

/// The initial value of all nodes' clocks, far enough from zero that earlier instants can be represented.
const BEGINNING: Duration = Duration::from_secs(1_000_000);

const MILLION: i128 = 1_000_000;

impl ClockDrift {
    /// Converts a real `duration` to what the node's clock measures.
    fn measured(self, duration: Duration) -> Duration {
        self.scaled(duration, MILLION + i128::from(self.0), MILLION, 0)
    }

    /// Converts a `duration` on the node's clock to real time. Rounds up: a task that woke early by its
    /// own clock would sleep again at once, in a loop.
    fn true_time(self, duration: Duration) -> Duration {
        let rate = MILLION + i128::from(self.0);
        self.scaled(duration, MILLION, rate, rate - 1)
    }

    fn scaled(self, duration: Duration, by: i128, of: i128, carry: i128) -> Duration {
        if self.0 == 0 {
            return duration;
        }
        let nanos = i128::try_from(duration.as_nanos()).unwrap_or(i128::MAX / (2 * MILLION));
        Duration::from_nanos(u64::try_from((nanos * by + carry) / of).unwrap_or(u64::MAX))
    }
}

impl NodeContext {
    /// A node without tasks. All its random numbers derive from `seed`.
    ///
    /// Call it inside a tokio runtime.
    pub fn new(seed: u64, drift: ClockDrift) -> Self {
        let (origin, chance) = (Instant::now(), AtomicU64::new(seed));
        let (is_paused, steps) = (AtomicBool::new(false), AtomicU32::new(0));
        Self(Arc::new(NodeContextState {
            origin,
            drift,
            chance,
            is_paused,
            steps,
            tasks: Shared::default(),
        }))
    }

    /// The node that the running task belongs to.
    ///
    /// # Panics
    ///
    /// Outside of [`NodeContext::scope`] and of what was spawned there.
    pub fn current() -> Self {
        CURRENT.get()
    }

    /// Lets `future` run as a part of this node.
    pub fn scope<F: Future>(&self, future: F) -> TaskLocalFuture<Self, F> {
        let key: &'static LocalKey<Self> = &CURRENT;
        key.scope(self.clone(), future)
    }

    /// Starts a task of this node. After [`NodeContext::end`] it is dropped at once.
    #[expect(clippy::disallowed_methods, reason = "this is how a task comes to belong to a node")]
    pub fn spawn<F>(&self, future: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let number = self.0.tasks.with(|tasks| {
            tasks.next += 1;
            tasks.next
        });
        let end = TaskEndGuard { context: Arc::clone(&self.0), number };
        let paced = PausableTask { context: Arc::clone(&self.0), future: Box::pin(future) };
        let task = tokio::spawn(self.scope(async move {
            let _end = end;
            paced.await
        }));
        let handle = task.abort_handle();
        let is_over = self.0.tasks.with(|tasks| {
            if !handle.is_finished() {
                tasks.running.insert(number, handle.clone());
            }
            tasks.is_over
        });
        if is_over {
            handle.abort();
        }
        task
    }

    /// Aborts all tasks at their current await point, and any that are spawned later.
    pub fn end(&self) {
        let running = self.0.tasks.with(|tasks| {
            tasks.is_over = true;
            tasks.running.values().cloned().collect::<Vec<_>>()
        });
        running.iter().for_each(AbortHandle::abort);
    }

    /// Pauses all its tasks, as if the process were stopped. For simulations.
    pub fn pause(&self) {
        self.0.is_paused.store(true, Ordering::Relaxed);
    }

    /// Polls one ready task while the others stay paused. `choose` gets the number of ready tasks, and picks one.
    /// Returns whether any was ready.
    pub fn step(&self, choose: impl FnOnce(usize) -> usize) -> bool {
        let chosen = self.0.tasks.with(|tasks| {
            let count = tasks.waiting.len();
            (count > 0).then(|| tasks.waiting.swap_remove(choose(count)))
        });
        let Some(chosen) = chosen else { return false };
        self.0.steps.fetch_add(1, Ordering::Relaxed);
        chosen.wake();
        true
    }

    /// Resumes the tasks after a pause.
    pub fn resume(&self) {
        self.0.is_paused.store(false, Ordering::Relaxed);
        self.0.steps.store(0, Ordering::Relaxed);
        let waiting = self.0.tasks.with(|tasks| std::mem::take(&mut tasks.waiting));
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Whether the node has ended.
    pub fn is_over(&self) -> bool {
        self.0.tasks.with(|tasks| tasks.is_over)
    }

    /// How many tasks there are.
    pub fn tasks(&self) -> usize {
        self.0.tasks.with(|tasks| {
            tasks.tallied + tasks.running.values().filter(|it| !it.is_finished()).count()
        })
    }

    /// Counts a task that was spawned elsewhere.
    pub fn tally(&self) -> ExternalTaskGuard {
        self.0.tasks.with(|tasks| tasks.tallied += 1);
        ExternalTaskGuard(Arc::clone(&self.0))
    }

    pub fn seed(&self) -> u64 {
        const STEP: u64 = 0x9e37_79b9_7f4a_7c15;
        let mut z = self.0.chance.fetch_add(STEP, Ordering::Relaxed).wrapping_add(STEP);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// A new random number generator, seeded by this node.
    pub fn chance(&self) -> SmallRng {
        SmallRng::seed_from_u64(self.seed())
    }

    /// The current instant on this node's clock.
    pub fn now(&self) -> Moment {
        let passed = Instant::now().saturating_duration_since(self.0.origin);
        Moment(BEGINNING + self.0.drift.measured(passed))
    }

    /// The time until this node's clock is at the next multiple of `period`.
    pub fn until_tick(&self, period: Duration) -> Duration {
        let passed = self.now().0.as_nanos() % period.as_nanos();
        period.saturating_sub(Duration::from_nanos(u64::try_from(passed).unwrap_or(0)))
    }

    /// Sleeps until the next multiple of `period`. Periodic tasks that do so wake their thread together, and their
    /// messages share a datagram.
    pub fn tick(&self, period: Duration) -> Sleep {
        self.sleep(self.until_tick(period))
    }

    /// Sleeps until `moment` by this node's clock.
    pub fn sleep_until(&self, moment: Moment) -> Sleep {
        tokio::time::sleep_until(self.instant(moment))
    }

    /// Sleeps for `duration` by this node's clock.
    pub fn sleep(&self, duration: Duration) -> Sleep {
        tokio::time::sleep(self.true_time(duration))
    }

    /// Converts a `duration` on this node's clock to real time.
    pub fn true_time(&self, duration: Duration) -> Duration {
        self.0.drift.true_time(duration)
    }

    /// Converts a real `duration` to this node's clock.
    pub fn measured(&self, duration: Duration) -> Duration {
        self.0.drift.measured(duration)
    }

    /// Converts a `moment` on this node's clock to real time.
    pub fn instant(&self, moment: Moment) -> Instant {
        let passed = moment.0.saturating_sub(BEGINNING);
        self.0.origin + self.0.drift.true_time(passed)
    }
}

/// A task that is not polled while its node is paused.
struct PausableTask<F> {
    context: Arc<NodeContextState>,
    future: Pin<Box<F>>,
}

impl<F: Future> Future for PausableTask<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if self.context.is_paused(context) {
            Poll::Pending
        } else {
            self.future.as_mut().poll(context)
        }
    }
}

impl NodeContextState {
    /// Whether the node is paused. If so, the task is woken when it resumes.
    fn is_paused(&self, context: &Context<'_>) -> bool {
        let is_paused = self.is_paused.load(Ordering::Relaxed) && !self.takes_step();
        if is_paused {
            self.tasks.with(|tasks| tasks.waiting.push(context.waker().clone()));
        }
        is_paused
    }

    fn takes_step(&self) -> bool {
        let one_less = |steps: u32| steps.checked_sub(1);
        self.steps.try_update(Ordering::Relaxed, Ordering::Relaxed, one_less).is_ok()
    }
}

/// Notifies a node that a task has ended, for whatever reason.
struct TaskEndGuard {
    context: Arc<NodeContextState>,
    number: u64,
}

impl Drop for TaskEndGuard {
    fn drop(&mut self) {
        let number = self.number;
        self.context.tasks.with(|tasks| tasks.running.remove(&number));
    }
}

impl Drop for ExternalTaskGuard {
    fn drop(&mut self) {
        self.0.tasks.with(|tasks| tasks.tallied -= 1);
    }
}

impl fmt::Debug for NodeContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeContext").field("drift", &self.0.drift).finish_non_exhaustive()
    }
}

impl std::ops::Add<Duration> for Moment {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }
}

impl std::ops::AddAssign<Duration> for Moment {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl std::ops::Sub<Duration> for Moment {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration))
    }
}

impl std::ops::SubAssign<Duration> for Moment {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl std::ops::Sub for Moment {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_drift() {
        let hour = Duration::from_hours(1);
        let cases = [(0, 3_600_000_000), (1_000, 3_603_600_000), (-250_000, 2_700_000_000_u64)];
        for (drift, micros) in cases {
            let measured = ClockDrift(drift).measured(hour);
            assert_eq!(measured, Duration::from_micros(micros), "{drift}");
            let back = ClockDrift(drift).true_time(measured);
            assert!(back.abs_diff(hour) < Duration::from_micros(1), "{drift}: {back:?}");
        }
    }

    #[test]
    fn sleeps_never_end_early() {
        for drift in [-20_000, -7, 1, 3, 19_999] {
            for nanos in 1_000_000..1_000_100 {
                let duration = Duration::from_nanos(nanos);
                let measured = ClockDrift(drift).measured(ClockDrift(drift).true_time(duration));
                assert!(measured >= duration, "{drift}: {measured:?} of {duration:?}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_task_outlives_its_node() {
        let context = NodeContext::new(1, ClockDrift::default());
        let inner = context.clone();
        context.spawn(async move {
            inner.spawn(std::future::pending::<()>());
            std::future::pending::<()>().await;
        });
        context.spawn(async {});
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(context.tasks(), 2);

        context.end();
        context.spawn(std::future::pending::<()>());
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(context.tasks(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_of_a_paused_node_take_single_steps() {
        let (context, done) =
            (NodeContext::new(1, ClockDrift::default()), Arc::new(AtomicU32::new(0)));
        context.pause();
        for _ in 0..3 {
            let done = Arc::clone(&done);
            context.spawn(async move { done.fetch_add(1, Ordering::Relaxed) });
        }
        for steps in 0..3 {
            tokio::time::sleep(Duration::from_millis(1)).await;
            assert_eq!(done.load(Ordering::Relaxed), steps);
            assert!(context.step(|count| count - 1));
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(done.load(Ordering::Relaxed), 3);
        assert!(!context.step(|_| 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_sleeps_by_its_own_clock() {
        let context = NodeContext::new(1, ClockDrift(-500_000));
        let (began, true_beginning) = (context.now(), Instant::now());
        context.sleep(Duration::from_secs(1)).await;
        assert_eq!(context.now() - began, Duration::from_secs(1));
        assert_eq!(true_beginning.elapsed(), Duration::from_secs(2));
    }
}
