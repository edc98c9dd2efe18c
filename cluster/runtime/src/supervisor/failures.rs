//! Failures of supervised tasks: the backoff of each, and the record that metrics and readiness read.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use entity::Backoff;
use futures::{FutureExt, TryFutureExt};
use tasks::{Moment, Shared};

/// How long a failure counts. A branch that fails as quickly as it can fails more than
/// [`FAILURES_MAX`](super::FAILURES_MAX) times within it.
pub const WINDOW: Duration = Duration::from_mins(1);

/// Pause before the first restart. Each further one within [`WINDOW`] doubles it.
pub const BACK_OFF_MIN: Duration = Duration::from_millis(20);

/// Longest pause before a restart.
pub const BACK_OFF_MAX: Duration = Duration::from_secs(1);

/// A task with so many failures within [`WINDOW`] keeps failing, until [`RECOVERED_AFTER`] has passed since the last one.
pub const FAILING_MIN: usize = 5;

/// See [`FAILING_MIN`]. Longer than the backoff and the period of a loop together.
pub const RECOVERED_AFTER: Duration = Duration::from_secs(10);

/// When one task has failed, within [`WINDOW`].
#[derive(Default)]
pub(super) struct Failures(VecDeque<Moment>);

/// Failures of the children of a supervisor. Clones share state.
#[derive(Clone, Default)]
pub(super) struct FailureRecord {
    /// Of the whole tree, by the first word of a name.
    restarts: Arc<Shared<BTreeMap<String, u64>>>,
    /// The last failure of each child that keeps failing.
    failing: Arc<Shared<BTreeMap<String, Moment>>>,
}

impl Failures {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }
}

impl FailureRecord {
    /// The record of a supervisor below this one.
    pub(super) fn of_branch(&self) -> Self {
        Self { restarts: Arc::clone(&self.restarts), failing: Arc::default() }
    }

    /// Creates the restart counter of a child before its first failure: a rate needs the initial 0.
    pub(super) fn register(&self, name: &str) {
        self.add(name, 0);
    }

    /// Counts a failure.
    pub(super) fn count(&self, name: &str) {
        self.add(name, 1);
    }

    /// Counts the failure of a task, and returns the backoff before its restart.
    pub(super) fn fail(&self, name: &str, failures: &mut Failures, now: Moment) -> Duration {
        self.count(name);
        failures.0.retain(|at| now - *at < WINDOW);
        let before = u32::try_from(failures.count()).expect("a few");
        failures.0.push_back(now);
        if failures.count() >= FAILING_MIN {
            self.failing.with(|it| it.insert(name.to_owned(), now));
        }
        Backoff::new(probe::knob!(BackOff, BACK_OFF_MIN), BACK_OFF_MAX).delay(before)
    }

    pub(super) fn restarts(&self) -> BTreeMap<String, u64> {
        self.restarts.with(|it| it.clone())
    }

    pub(super) fn failing(&self, now: Moment) -> Vec<String> {
        self.failing.with(|failing| {
            failing.retain(|_, at| now - *at < RECOVERED_AFTER);
            failing.keys().cloned().collect()
        })
    }

    fn add(&self, name: &str, failures: u64) {
        let kind = name.split(' ').next().unwrap_or(name);
        self.restarts.with(|it| *it.entry(kind.to_owned()).or_default() += failures);
    }
}

/// Yields what `future` does, or the text of its panic. No `async` block: it would hold `future` twice.
pub(super) fn caught<F: Future>(future: F) -> impl Future<Output = Result<F::Output, String>> {
    AssertUnwindSafe(future).catch_unwind().map_err(|panic| panic_text(&*panic))
}

/// What a caught panic says, for logs and errors.
pub fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("without a text");
    format!("panic: {text}")
}
