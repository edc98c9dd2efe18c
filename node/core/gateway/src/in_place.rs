//! Steps of an operation that are done in place. If their result is available immediately, from the cache or from a
//! replica that has caught up, the operation does not have to run again.

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::OnceLock;

use entity::Problem;
use entity::operation::{Done, Performer, Step};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use tasks::Shared;

/// Most steps of one run that are done in place.
const STEPS_MAX: usize = 12;

/// A step that was handed to the driver.
pub(crate) enum StartedStep<'a> {
    /// It is under way.
    Running(BoxFuture<'a, Result<Done, Problem>>),
    /// It is not for a [`Performer`].
    Left(Step),
}

/// The new steps of one run of an operation.
pub(crate) struct InPlace<'a, 'b> {
    begin: &'b (dyn Fn(Step) -> StartedStep<'a> + Sync),
    done: [OnceLock<Done>; STEPS_MAX],
    /// How many steps the operation has left.
    left: usize,
    unfinished: Shared<Option<StartedStep<'a>>>,
}

impl<'a, 'b> InPlace<'a, 'b> {
    pub(crate) fn new(begin: &'b (dyn Fn(Step) -> StartedStep<'a> + Sync), left: usize) -> Self {
        Self { begin, done: Default::default(), left, unfinished: Shared::new(None) }
    }

    /// Appends the results to `done`, and returns the step that has suspended the run.
    pub(crate) fn end(self, done: &mut Vec<Done>) -> Option<StartedStep<'a>> {
        done.extend(self.done.into_iter().map_while(OnceLock::into_inner));
        self.unfinished.with(Option::take)
    }
}

impl Performer for InPlace<'_, '_> {
    fn begin(&self, step: Step) -> Option<&Done> {
        let mut begun = (self.begin)(step);
        if let StartedStep::Running(running) = &mut begun
            && let Some(free) = self.done.iter().take(self.left).find(|it| it.get().is_none())
        {
            match running.now_or_never() {
                Some(Ok(done)) => return Some(free.get_or_init(|| done)),
                Some(failed) => *running = ready(failed).boxed(),
                None => {}
            }
        }
        self.unfinished.with(|it| *it = Some(begun));
        None
    }
}

/// It is dropped with the run that panics.
impl RefUnwindSafe for InPlace<'_, '_> {}

impl fmt::Debug for InPlace<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("InPlace")
    }
}
