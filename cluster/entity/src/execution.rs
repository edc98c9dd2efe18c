//! One run of an operation, which its driver advances step by step.
//!
//! The gateway, simulations and tests all drive operations this way, so none of them needs an async runtime to do so.

use std::task::{Context, Poll, Waker};

use futures::channel::{mpsc, oneshot};
use futures::future::BoxFuture;

use crate::gather::MergedCommand;
use crate::operation::{RequestContext, STEPS_MAX, not_finalized};
use crate::step::{OperationStep, StepPort, StepResponse};
use crate::{Caller, Problem, ProblemClass, Release};

/// The problem of an internal error.
pub const INTERNAL: ProblemClass = ProblemClass { status: 500, code: "internal" };

/// A running operation. Dropping it ends the operation at the step that it awaits.
pub struct Execution<'a, T> {
    operation: BoxFuture<'a, Result<T, Problem>>,
    steps: StepQueue,
}

/// The state in which an [`Execution`] returns to its driver.
#[derive(Debug, Eq, PartialEq)]
pub enum ExecutionProgress<T> {
    /// The operation awaits a step, whose result goes to [`Execution::complete`].
    Step(OperationStep),
    /// The operation has replied or refused.
    Finished(Result<T, Problem>),
}

impl<'a, T> Execution<'a, T> {
    /// Prepares an operation. `release` decides whether [new](crate::MaybeNew) commands and queries are supported.
    pub fn new<F: Future<Output = Result<T, Problem>> + Send + 'a>(
        caller: &Caller,
        release: Release,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Self {
        let steps = StepQueue::new(caller, release);
        Self { operation: Box::pin(operation(steps.cx.clone())), steps }
    }

    /// Runs the operation until it awaits a step or ends. Joined queries are one step, and other joined steps come in
    /// the order in which they were awaited.
    pub fn resume(&mut self) -> ExecutionProgress<T> {
        let polled = self.operation.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        // The answer may be that of a command which has taken effect, so the outcome is unknown.
        if let Some(problem) = self.steps.cx.unreadable() {
            return self.abort(INTERNAL.because(&problem.detail));
        }
        match polled {
            Poll::Ready(result) if self.steps.hides_unsupported(result.is_ok()) => {
                self.abort(not_finalized())
            }
            Poll::Ready(result) => ExecutionProgress::Finished(result),
            Poll::Pending => match self.steps.next() {
                Ok(step) => ExecutionProgress::Step(step),
                Err(problem) => self.abort(problem),
            },
        }
    }

    /// Ends the operation with a problem other than its own refusal, and discards its gathered commands.
    fn abort(&mut self, problem: Problem) -> ExecutionProgress<T> {
        drop(self.gathered());
        ExecutionProgress::Finished(Err(problem))
    }

    /// Supplies the result of the step that [`Execution::resume`] has returned.
    pub fn complete(&mut self, done: StepResponse) {
        self.steps.complete(done);
    }

    /// Takes the mergeable commands that the operation has gathered. Send them only if it has finished.
    pub fn gathered(&mut self) -> Vec<MergedCommand> {
        std::iter::from_fn(|| self.steps.gathered.try_recv().ok()).collect()
    }

    /// Runs the operation to its end, for drivers whose steps complete synchronously. An error of `perform` ends it early.
    pub fn run<E>(
        &mut self,
        mut perform: impl FnMut(OperationStep) -> Result<StepResponse, E>,
    ) -> Result<Result<T, Problem>, E> {
        loop {
            match self.resume() {
                ExecutionProgress::Step(step) => self.complete(perform(step)?),
                ExecutionProgress::Finished(result) => return Ok(result),
            }
        }
    }
}

type QueuedStep = (OperationStep, oneshot::Sender<StepResponse>);

/// The port of an operation, which sends each step to the [`StepQueue`].
#[derive(Debug)]
struct StepSender(mpsc::UnboundedSender<QueuedStep>);

impl StepPort for StepSender {
    fn perform<'a>(
        &'a self,
        _: &'a Caller,
        step: OperationStep,
    ) -> BoxFuture<'a, Result<StepResponse, Problem>> {
        let (sender, done) = oneshot::channel();
        let queued = self.0.unbounded_send((step, sender));
        Box::pin(async move {
            let done = if queued.is_ok() { done.await.ok() } else { None };
            done.ok_or_else(|| INTERNAL.because("The context of a request was used after its end."))
        })
    }
}

/// The part of an execution that does not depend on its reply, and is compiled once.
struct StepQueue {
    cx: RequestContext,
    sent: mpsc::UnboundedReceiver<QueuedStep>,
    queued: Vec<QueuedStep>,
    /// The receivers of the current step's result, each with the number of its queries.
    awaiting: Vec<(usize, oneshot::Sender<StepResponse>)>,
    gathered: mpsc::UnboundedReceiver<MergedCommand>,
    step_count: usize,
    is_last_unsupported: bool,
}

impl StepQueue {
    fn new(caller: &Caller, release: Release) -> Self {
        let ((steps, sent), (gather, gathered)) = (mpsc::unbounded(), mpsc::unbounded());
        let port = Box::new(StepSender(steps));
        let cx = RequestContext::of_request(caller.clone(), release, port, Some(gather));
        let (queued, awaiting, step_count, is_last_unsupported) = Default::default();
        Self { cx, sent, queued, awaiting, gathered, step_count, is_last_unsupported }
    }

    /// Whether an operation has ended without handling an unsupported step. It may turn the refusal of a type that is
    /// marked as new into another one, such as `partly_done`, because every repeat meets that refusal again.
    fn hides_unsupported(&self, has_replied: bool) -> bool {
        self.cx.is_unsupported() && (has_replied || self.is_last_unsupported)
    }

    fn next(&mut self) -> Result<OperationStep, Problem> {
        assert!(self.awaiting.is_empty(), "a driver completes each step before it resumes");
        self.queued.extend(std::iter::from_fn(|| self.sent.try_recv().ok()));
        // A join that has failed drops its other steps.
        self.queued.retain(|(_, sender)| !sender.is_canceled());
        if self.queued.is_empty() {
            return Err(INTERNAL.because("An operation may await only its context. Report it."));
        }
        self.step_count += 1;
        if self.step_count > STEPS_MAX {
            let detail = format!("The operation takes more than {STEPS_MAX} steps. Report it.");
            return Err(INTERNAL.because(detail));
        }

        let (mut step, sender) = self.queued.remove(0);
        self.awaiting.push((step.queries().len(), sender));
        while let Some((other, _)) = self.queued.first_mut() {
            let count = other.queries().len();
            if !step.merge(other) {
                break;
            }
            self.awaiting.push((count, self.queued.remove(0).1));
        }
        Ok(step)
    }

    fn complete(&mut self, mut done: StepResponse) {
        self.is_last_unsupported = done == StepResponse::Unsupported;
        while let Some((count, sender)) = self.awaiting.pop() {
            if self.awaiting.is_empty() {
                return drop(sender.send(done));
            }
            let own = if let StepResponse::Answers(all) = &mut done {
                StepResponse::Answers(all.split_off(all.len() - count))
            } else {
                done.clone()
            };
            drop(sender.send(own));
        }
    }
}
