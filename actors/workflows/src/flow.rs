//! The handle through which the function of a workflow takes its steps.

use std::future::{pending, poll_fn};
use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::task::{self, Poll};
use std::time::Duration;

use base::jobs::api::EncodedActivity;
use entity::call::{CallOutcome, FromOutcome};
use entity::digest::sha256;
use entity::export::future;
use entity::names::request_name;
use entity::prelude::*;
use entity::{Command, Data, EntityAddress, Key, Kind, Query, Release};

use crate::journal::{PROGRESS_BYTES_MAX, StepTarget};
use crate::replay::{Compensation, Replay, StepInput, check_size, park};
use crate::run::Run;
use crate::workflow::{Ended, Signal, Workflow};

/// The steps of one run of the workflow `W`.
///
/// A step begins when its method is called, and not when it is awaited. So two steps that are begun before either is
/// awaited run at the same time. Dropping a step cancels it.
pub struct Flow<W> {
    replay: Replay,
    workflow: PhantomData<fn(W)>,
}

/// A step that has begun, and the future of its outcome.
///
/// Dropping it before its end cancels a sleep, an activity or a child. A call is handled in any case.
#[must_use = "dropping a step cancels it"]
pub struct Step<T> {
    replay: Replay,
    number: u32,
    decode: fn(CallOutcome) -> Option<T>,
}

/// The outcome of the winner of a [race](Flow::race).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Either<A, B> {
    First(A),
    Second(B),
}

/// The time of [`Flow::timeout`] has passed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Timeout;

impl Timeout {
    pub const PROBLEM: ProblemClass = ProblemClass { status: 409, code: "workflow_timeout" };
}

impl From<Timeout> for Problem {
    fn from(Timeout: Timeout) -> Self {
        Timeout::PROBLEM.because("A step of the run has not ended in time.")
    }
}

type KeyOf<K> = <K as Kind>::Key;

/// What a run knows.
impl<W: Workflow> Flow<W> {
    pub(crate) fn new(replay: Replay) -> Self {
        Self { replay, workflow: PhantomData }
    }

    /// The key of this run.
    pub fn key(&self) -> W::Key {
        Key::from_bytes(&self.replay.0.borrow().key).expect("checked when the run was started")
    }

    /// The sender of its start.
    pub fn caller(&self) -> Caller {
        self.replay.0.borrow().caller.clone()
    }

    /// The time of its last event: the start, a signal, or the end of a step.
    pub fn now(&self) -> Time {
        self.replay.0.borrow().now
    }

    /// A unique id, which is the same in every replay.
    pub fn id(&self) -> Id {
        /// A handler numbers its ids from 1, and never reaches this.
        const FIRST: u32 = 1 << 31;
        let mut state = self.replay.0.borrow_mut();
        state.draws += 1;
        let (time, shard) = (state.execution.time(), state.execution.shard());
        // The command that starts a run may also continue it. The two executions differ only in their numbers.
        let number = state.execution.0 - Id::of_record(time, shard, 0).0;
        let number = u32::try_from(number).expect("it has 32 bits");
        Id::of_record(time, shard, FIRST + (number << 20) + state.draws)
    }

    /// 64 random bits, which are the same in every replay. Not for secrets.
    pub fn entropy(&self) -> u64 {
        let (id, seed) = (self.id(), self.replay.0.borrow().seed);
        let digest = sha256(&(id, seed).to_bytes());
        u64::from_le_bytes(*digest.first_chunk().expect("it has 32 bytes"))
    }

    /// Whether the function has been here before. Guard logs with it.
    pub fn is_replaying(&self) -> bool {
        self.replay.0.borrow().is_replaying
    }

    /// The release of the application that was finalized when this run started.
    pub fn release(&self) -> u16 {
        self.replay.0.borrow().started_release
    }

    /// Whether this release of the application was finalized when the run first came here. So a long run takes the new
    /// branch from now on, and replays the old one where it has taken that.
    pub fn since(&self, release: u16) -> bool {
        let state = self.replay.0.borrow();
        let target = StepTarget::Since { release, event: state.event };
        let is_new = if state.is_replaying {
            state.next_recorded().is_some_and(|it| it.target == target)
        } else {
            state.release.application() >= release
        };
        drop(state);
        if is_new {
            self.replay.begin(target, || format!("since release {release}"), |_| StepInput::None);
        }
        is_new
    }

    /// Sets the value that the run shows as its progress. Its JSON has at most [`PROGRESS_BYTES_MAX`].
    pub fn set_progress(&self, progress: &impl serde::Serialize) {
        let json = serde_json::to_string(progress).expect("the progress needs a JSON form");
        check_size("its progress", json.len(), PROGRESS_BYTES_MAX);
        self.replay.0.borrow_mut().decisions.progress = Some(json);
    }
}

/// Steps.
impl<W: Workflow> Flow<W> {
    /// Sends a command to an entity, which handles it exactly once.
    pub fn call<C: Command>(&self, to: &KeyOf<C::Kind>, command: &C) -> Step<Replied<C>> {
        let target = StepTarget::Call { to: address::<C::Kind>(to), command: C::TAG };
        self.step(target, || label::<C::Kind, C>("call", to), |it| body(command, it))
    }

    /// Queries an entity. Replays get the same answer.
    pub fn ask<Q: Query>(&self, of: &KeyOf<Q::Kind>, query: &Q) -> Step<Answered<Q>> {
        let target = StepTarget::Ask { to: address::<Q::Kind>(of), query: Q::TAG };
        self.step(target, || label::<Q::Kind, Q>("ask", of), |it| body(query, it))
    }

    /// Sends a message, a signal, or the start of a run that is independent of this one. A refusal is a dead letter.
    pub fn send<C: Command>(&self, to: &KeyOf<C::Kind>, command: &C) {
        let target = StepTarget::Send { to: address::<C::Kind>(to), command: C::TAG };
        self.replay.begin(target, || label::<C::Kind, C>("send", to), |it| body(command, it));
    }

    /// Runs an activity, with its retries.
    pub fn run<A: Activity>(&self, activity: &A) -> Step<Finished<A>> {
        let target = StepTarget::Activity { name: A::NAME.to_owned() };
        self.step(target, || format!("run {}", A::NAME), |it| job(activity, it))
    }

    /// Runs an activity that is independent of this run. If it fails for good, it is a dead letter of its queue.
    pub fn spawn<A: Activity>(&self, activity: &A) {
        let target = StepTarget::Spawn { name: A::NAME.to_owned() };
        self.replay.begin(target, || format!("spawn {}", A::NAME), |it| job(activity, it));
    }

    /// Starts a child, and waits for its end.
    pub fn start<C: Workflow>(&self, key: &C::Key, input: &C) -> Step<Ended<C>> {
        let target = StepTarget::Child { to: address::<Run<C>>(key) };
        self.step(target, || format!("start {} {key}", C::KIND), |it| body(input, it))
    }

    /// Sleeps. That takes no CPU, and may last for years.
    pub fn sleep(&self, duration: Duration) -> Step<()> {
        self.sleep_until(self.now() + duration)
    }

    /// Sleeps until a time, or as soon as possible after it.
    pub fn sleep_until(&self, time: Time) -> Step<()> {
        Step {
            replay: self.replay.clone(),
            number: self.replay.sleep_until(time),
            decode: |_| Some(()),
        }
    }

    /// Takes the oldest signal of a type that has not been taken, or waits for one. If it is dropped, it takes none.
    pub async fn signal<S: Signal<Kind = Run<W>>>(&self) -> S {
        let waiter = SignalWaiter::new(&self.replay);
        poll_fn(|cx| self.try_signal().map_or_else(|| waiter.wait(cx), Poll::Ready)).await
    }

    /// As [`Flow::signal`], without waiting.
    pub fn try_signal<S: Signal<Kind = Run<W>>>(&self) -> Option<S> {
        let signals = &mut self.replay.0.borrow_mut().signals;
        let signal = signals.remove(signals.iter().position(|it| it.tag == S::TAG)?)?;
        let unreadable = |error| park(format!("a {} is unreadable: {error}", request_name::<S>()));
        Some(S::decode(&signal.body).unwrap_or_else(unreadable))
    }

    /// Begins again with another input and an empty journal, under the same key. Signals that were not taken stay, open
    /// steps are cancelled, and compensations are dropped. Write `return wf.continue_as(..).await`.
    pub async fn continue_as(&self, input: &W) -> Ended<W> {
        let release = self.replay.0.borrow().release;
        self.replay.0.borrow_mut().continuation = Some(input.encoded(release).into());
        pending().await
    }

    fn step<T: FromOutcome>(
        &self,
        target: StepTarget,
        label: impl FnOnce() -> String,
        input: impl FnOnce(Release) -> StepInput,
    ) -> Step<T> {
        let number = self.replay.begin(target, label, input);
        Step { replay: self.replay.clone(), number, decode: T::from_outcome }
    }
}

/// Compensations. They run last to first when the function fails or is cancelled, after its open steps have ended.
/// Register one before the step that it undoes, and let it accept that the step has had no effect.
impl<W: Workflow> Flow<W> {
    /// Registers a command as a compensation.
    pub fn on_failure<C: Command>(&self, to: &KeyOf<C::Kind>, command: &C) {
        let target = StepTarget::Call { to: address::<C::Kind>(to), command: C::TAG };
        self.register(target, label::<C::Kind, C>("undo by", to), |it| body(command, it));
    }

    /// Registers an activity as a compensation.
    pub fn on_failure_run<A: Activity>(&self, activity: &A) {
        let target = StepTarget::Activity { name: A::NAME.to_owned() };
        self.register(target, format!("undo by {}", A::NAME), |it| job(activity, it));
    }

    /// Drops the compensations that were registered so far.
    pub fn commit(&self) {
        self.replay.0.borrow_mut().compensations.clear();
    }

    fn register(
        &self,
        target: StepTarget,
        label: String,
        input: impl FnOnce(Release) -> StepInput,
    ) {
        let input = input(self.replay.0.borrow().release);
        self.replay.0.borrow_mut().compensations.push(Compensation { target, label, input });
    }
}

/// Combinators. Any other deterministic one works too.
impl<W: Workflow> Flow<W> {
    /// Waits for all futures, and returns their outputs in their order.
    pub fn all<I: IntoIterator<Item: Future>>(&self, futures: I) -> future::JoinAll<I::Item> {
        future::join_all(futures)
    }

    /// Waits for the earlier of two futures, and drops the other. If both are ready, the first wins.
    pub async fn race<A: Future, B: Future>(
        &self,
        first: A,
        second: B,
    ) -> Either<A::Output, B::Output> {
        match future::select(pin!(first), pin!(second)).await {
            future::Either::Left((output, _)) => Either::First(output),
            future::Either::Right((output, _)) => Either::Second(output),
        }
    }

    /// Waits for the earliest of many futures, returns its index and output, and drops the others. Panics without any.
    pub async fn any<F: Future>(&self, futures: impl IntoIterator<Item = F>) -> (usize, F::Output) {
        let (output, index, _) = future::select_all(futures.into_iter().map(Box::pin)).await;
        (index, output)
    }

    /// Waits for a future, and drops it when the time has passed.
    pub async fn timeout<F: Future>(
        &self,
        limit: Duration,
        future: F,
    ) -> Result<F::Output, Timeout> {
        match self.race(future, self.sleep(limit)).await {
            Either::First(output) => Ok(output),
            Either::Second(()) => Err(Timeout),
        }
    }
}

impl<T> Step<T> {
    /// Cancels the step, and waits for its outcome. An activity or a child may still succeed. A sleep ends at once.
    pub fn cancel(self) -> Self {
        self.replay.cancel_step(self.number);
        self
    }
}

impl<T> Future for Step<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<T> {
        self.replay.poll_step(self.number, cx).map(|outcome| {
            (self.decode)(outcome).unwrap_or_else(|| {
                park(format!("the outcome of step {} has another type", self.number))
            })
        })
    }
}

impl<T> Drop for Step<T> {
    fn drop(&mut self) {
        self.replay.drop_step(self.number);
    }
}

/// Counts as waiting for a signal until it is dropped.
struct SignalWaiter<'a> {
    replay: &'a Replay,
    number: u64,
}

impl<'a> SignalWaiter<'a> {
    fn new(replay: &'a Replay) -> Self {
        let mut state = replay.0.borrow_mut();
        state.last_waiter += 1;
        Self { replay, number: state.last_waiter }
    }

    fn wait<T>(&self, cx: &task::Context<'_>) -> Poll<T> {
        self.replay.0.borrow_mut().signal_waiters.insert(self.number, cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for SignalWaiter<'_> {
    fn drop(&mut self) {
        self.replay.0.borrow_mut().signal_waiters.remove(&self.number);
    }
}

fn address<K: Kind>(key: &K::Key) -> EntityAddress {
    EntityAddress { kind: K::TAG, key: key.to_bytes() }
}

fn label<K: Kind, R>(verb: &str, key: &K::Key) -> String {
    format!("{verb} {} {key}: {}", K::NAME, request_name::<R>())
}

fn body(request: &impl Data, release: Release) -> StepInput {
    StepInput::Body(request.encoded(release).into())
}

fn job(activity: &impl Activity, release: Release) -> StepInput {
    StepInput::Activity(EncodedActivity::of(activity, release))
}
