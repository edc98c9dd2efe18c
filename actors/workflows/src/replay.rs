//! Replay: runs the function of a workflow over its journal, and finds what it wants next. It is pure, and changes nothing.

use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{self, Poll, Wake, Waker};
use std::time::Duration;

use base::jobs::api::{ACTIVITY_INPUT_BYTES_MAX, EncodedActivity};
use entity::call::{CallOutcome, EncodedCommand};
use entity::export::future::LocalBoxFuture;
use entity::export::panic_text;
use entity::limits::{ENTITY_KEY_BYTES_MAX, OUTCOME_BYTES_MAX};
use entity::registry::UndecodableRequest;
use entity::{Backoff, Caller, Id, Problem, Release, Time};

use crate::journal::{
    EventKind, JOURNAL_BYTES_MAX, JournalEvent, OPEN_STEPS_MAX, RunState, STEPS_MAX, StepRecord,
    StepTarget,
};
use crate::run::CANCELLED;

/// Most polls for one event. More mean a future that wakes itself without end.
const POLLS_MAX: usize = 10_000;

/// Most bytes of the inputs of the steps that one event begins. They fit into a record.
const BEGUN_BYTES_MAX: usize = 1_500_000;

/// The number of a step that could not begin. It never ends.
const NO_STEP: u32 = u32::MAX;

/// The delays before a compensation that has failed is tried again.
const COMPENSATION_RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_hours(1));

/// The function of a workflow, from its encoded input to its encoded result.
pub(crate) type WorkflowFn =
    fn(Vec<u8>, Replay) -> LocalBoxFuture<'static, Result<Vec<u8>, Problem>>;

/// What a replay asks of its run.
#[derive(Default)]
pub(crate) struct Decisions {
    /// The number of events that the function has handled.
    pub(crate) handled: u32,
    /// All steps so far. The last ones have their input in `inputs`.
    pub(crate) steps: Vec<StepRecord>,
    pub(crate) inputs: Vec<StepInput>,
    /// The steps that are cancelled now.
    pub(crate) cancelled: Vec<u32>,
    /// The earliest sleep, and its step.
    pub(crate) sleep: Option<(Time, u32)>,
    pub(crate) progress: Option<String>,
    pub(crate) is_compensating: bool,
    /// Why a compensation has to be tried again.
    pub(crate) stalled: Option<String>,
    pub(crate) ending: Option<Ending>,
    /// The signals that the function has not taken, if it has ended.
    pub(crate) signals: Vec<EncodedCommand>,
}

pub(crate) enum Ending {
    Completed(Vec<u8>),
    Failed(Problem),
    /// The run goes on with this input and an empty journal.
    Continued(Vec<u8>),
}

#[derive(Clone)]
pub(crate) enum StepInput {
    Body(Vec<u8>),
    Activity(EncodedActivity),
    Until(Time),
    None,
}

/// A step that undoes others.
#[derive(Clone)]
pub(crate) struct Compensation {
    pub(crate) target: StepTarget,
    pub(crate) label: String,
    pub(crate) input: StepInput,
}

/// The state of a replay, which the function and its steps share.
#[derive(Clone)]
pub(crate) struct Replay(pub(crate) Rc<RefCell<ReplayState>>);

pub(crate) struct ReplayState {
    pub(crate) key: Vec<u8>,
    pub(crate) caller: Caller,
    pub(crate) execution: Id,
    pub(crate) started_release: u16,
    /// The finalized release now.
    pub(crate) release: Release,
    pub(crate) seed: u64,
    /// The number of ids and random numbers so far.
    pub(crate) draws: u32,
    /// The time and the index of the event that is being handled.
    pub(crate) now: Time,
    pub(crate) event: u32,
    /// Whether the function has handled that event before.
    pub(crate) is_replaying: bool,
    pub(crate) compensations: Vec<Compensation>,
    pub(crate) continuation: Option<Vec<u8>>,
    pub(crate) signals: VecDeque<EncodedCommand>,
    /// The wakers of the futures that wait for a signal, by their numbers.
    pub(crate) signal_waiters: BTreeMap<u64, Waker>,
    pub(crate) last_waiter: u64,
    pub(crate) decisions: Decisions,
    /// The steps that this replay has begun.
    slots: Vec<StepSlot>,
    is_journal_full: bool,
    is_cancelled: bool,
    /// Why a step could not begin, and the number of steps that the function has tried since.
    failure: Option<(Box<dyn Any + Send>, usize)>,
}

#[derive(Default)]
struct StepSlot {
    /// From its completion until its future takes it.
    outcome: Option<CallOutcome>,
    is_open: bool,
    /// Whether the function has dropped or cancelled it.
    is_dropped: bool,
    /// Set while the function waits for it.
    waker: Option<Waker>,
}

/// The payload by which a replay is unwound when its run has to be parked.
struct ParkReason(String);

/// Parks the run. It is no panic, so no hook runs.
pub(crate) fn park(reason: String) -> ! {
    resume_unwind(Box::new(ParkReason(reason)))
}

/// The journal of a run, and what else its function can see.
pub(crate) struct ReplayInput<'a> {
    pub(crate) head: &'a RunState,
    pub(crate) key: Vec<u8>,
    pub(crate) release: Release,
    pub(crate) events: Vec<JournalEvent>,
    pub(crate) steps: Vec<StepRecord>,
}

/// Replays a run that has been started. The error says why it has to be parked.
pub(crate) fn replay(function: WorkflowFn, input: ReplayInput<'_>) -> Result<Decisions, String> {
    let ReplayInput { head, key, release, events, steps } = input;
    let state = ReplayState {
        key,
        caller: head.caller.clone().expect("it has been started"),
        execution: head.execution,
        started_release: head.release,
        release,
        seed: head.seed,
        draws: 0,
        now: Time::default(),
        event: 0,
        is_replaying: false,
        compensations: Vec::new(),
        continuation: None,
        signals: VecDeque::new(),
        signal_waiters: BTreeMap::new(),
        last_waiter: 0,
        slots: Vec::with_capacity(steps.len() + 1),
        decisions: Decisions { steps, ..Decisions::default() },
        is_journal_full: head.size.bytes > JOURNAL_BYTES_MAX,
        is_cancelled: false,
        failure: None,
    };
    let replay = Replay(Rc::new(RefCell::new(state)));
    let ran = catch_unwind(AssertUnwindSafe(|| replay.drive(function, events, head.size.handled)));
    ran.map_err(|payload| {
        let cause = match payload.downcast::<ParkReason>() {
            Ok(reason) => reason.0,
            Err(payload) if payload.is::<UndecodableRequest>() => {
                "a value needs a release that is not finalized".to_owned()
            }
            Err(payload) => format!("the workflow panicked: {}", panic_text(&*payload)),
        };
        format!("{}, {cause}", replay.0.borrow().position())
    })
}

/// Notes that a future wants to be polled again.
#[derive(Default)]
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Replay {
    /// Delivers the events one at a time, so that races end as they did the first time.
    fn drive(&self, function: WorkflowFn, events: Vec<JournalEvent>, handled: u32) -> Decisions {
        let (start, input, events) = in_order_of_delivery(events);
        let (flag, mut ending) = (Arc::new(WakeFlag::default()), None);
        let waker = Waker::from(Arc::clone(&flag));
        let mut future = Box::pin(self.supervise(function(input, self.clone())));
        let mut events = (0..).zip(events);
        for (index, event) in events.by_ref() {
            self.0.borrow_mut().deliver(index, event, index < handled);
            // What has come before the start is there when the function begins.
            if (index as usize) < start {
                continue;
            }
            ending = poll_until_idle(future.as_mut(), &waker, &flag);
            let mut state = self.0.borrow_mut();
            if let Some((cause, _)) = state.failure.take() {
                resume_unwind(cause);
            }
            state.check(index + 1 == handled, ending.is_some());
            // The steps of one event fit into a record. The run asks for another replay to handle the next.
            if ending.is_some() || !state.decisions.inputs.is_empty() {
                break;
            }
        }
        let mut state = self.0.borrow_mut();
        if ending.is_some() {
            let later = events.filter_map(|(_, it)| match it.kind {
                EventKind::Signalled(signal) => Some(signal),
                EventKind::Started(_) | EventKind::Completed { .. } | EventKind::Cancelled => None,
            });
            state.decisions.signals = take(&mut state.signals).into_iter().chain(later).collect();
        }
        // Taken before the future is dropped, which would count as the cancellation of its steps.
        Decisions { ending, ..state.decide() }
    }

    /// Runs the function until it returns or is cancelled, and after a failure its compensations.
    async fn supervise(
        &self,
        mut function: LocalBoxFuture<'static, Result<Vec<u8>, Problem>>,
    ) -> Ending {
        let ending = poll_fn(|cx| {
            if self.0.borrow().is_cancelled {
                return Poll::Ready(Ending::Failed(CANCELLED.because("The run was cancelled.")));
            }
            match function.as_mut().poll(cx) {
                _ if self.0.borrow().failure.is_some() => Poll::Pending,
                Poll::Ready(result) => {
                    Poll::Ready(result.map_or_else(Ending::Failed, Ending::Completed))
                }
                Poll::Pending => {
                    let input = self.0.borrow_mut().continuation.take();
                    input.map_or(Poll::Pending, |it| Poll::Ready(Ending::Continued(it)))
                }
            }
        })
        .await;
        drop(function);
        match &ending {
            Ending::Failed(_) => self.compensate().await,
            Ending::Completed(bytes) => check_size("its result", bytes.len(), OUTCOME_BYTES_MAX),
            Ending::Continued(bytes) => {
                check_size("its next input", bytes.len(), OUTCOME_BYTES_MAX);
            }
        }
        ending
    }

    async fn compensate(&self) {
        let compensations = take(&mut self.0.borrow_mut().compensations);
        if compensations.is_empty() {
            return;
        }
        // A step that is still under way could take effect after its compensation.
        let open = self.0.borrow_mut().begin_compensating();
        for step in open {
            self.outcome(step).await;
        }
        for Compensation { target, label, input } in compensations.into_iter().rev() {
            for retries in 0.. {
                let step = self.begin(target.clone(), || label.clone(), |_| input.clone());
                let CallOutcome::Failed { problem, .. } = self.outcome(step).await else { break };
                let reason =
                    format!("the compensation in step {step}, {label}, has failed: {problem}");
                let until = self.0.borrow().now + COMPENSATION_RETRY.delay(retries);
                self.0.borrow_mut().decisions.stalled = Some(reason);
                self.outcome(self.sleep_until(until)).await;
                self.0.borrow_mut().decisions.stalled = None;
            }
        }
    }

    async fn outcome(&self, step: u32) -> CallOutcome {
        poll_fn(|cx| self.poll_step(step, cx)).await
    }

    pub(crate) fn sleep_until(&self, until: Time) -> u32 {
        self.begin(
            StepTarget::Sleep,
            || format!("sleep until {until}"),
            |_| StepInput::Until(until),
        )
    }

    /// Begins a step, and returns its number. Only a step that is not recorded yet needs its label and input.
    ///
    /// A failure parks the run only after the poll. The caller may be a destructor: those run whenever a replay is
    /// discarded, and to unwind from one during another unwind aborts the process.
    pub(crate) fn begin(
        &self,
        target: StepTarget,
        label: impl FnOnce() -> String,
        input: impl FnOnce(Release) -> StepInput,
    ) -> u32 {
        let failure = self.0.borrow_mut().failure.take();
        let failure = match failure {
            // A loop that awaits nothing would not end.
            Some((cause, STEPS_MAX)) => resume_unwind(cause),
            Some((cause, tried)) => (cause, tried + 1),
            None => match catch_unwind(AssertUnwindSafe(|| self.try_begin(target, label, input))) {
                Ok(number) => return number,
                Err(cause) => (cause, 0),
            },
        };
        self.0.borrow_mut().failure = Some(failure);
        NO_STEP
    }

    fn try_begin(
        &self,
        target: StepTarget,
        label: impl FnOnce() -> String,
        input: impl FnOnce(Release) -> StepInput,
    ) -> u32 {
        let (mut state, is_open) = (self.0.borrow_mut(), target.has_outcome());
        let number = state.slots.len();
        match state.decisions.steps.get(number) {
            Some(recorded) if recorded.target == target => {}
            Some(recorded) => park(diverges(&label(), &recorded.label)),
            None if state.is_replaying => park(diverges(&label(), "no further step")),
            None => {
                let input = input(state.release);
                state.record(target, label(), input);
            }
        }
        state.slots.push(StepSlot { is_open, ..StepSlot::default() });
        u32::try_from(number).expect("far fewer steps than that")
    }

    pub(crate) fn poll_step(&self, step: u32, cx: &task::Context<'_>) -> Poll<CallOutcome> {
        let mut state = self.0.borrow_mut();
        let Some(slot) = state.slots.get_mut(step as usize) else { return Poll::Pending };
        let Some(outcome) = slot.outcome.take() else {
            slot.waker = Some(cx.waker().clone());
            return Poll::Pending;
        };
        Poll::Ready(outcome)
    }

    pub(crate) fn drop_step(&self, step: u32) {
        if let Some(slot) = self.0.borrow_mut().slots.get_mut(step as usize) {
            (slot.is_dropped, slot.waker) = (true, None);
        }
    }

    /// Cancels a step whose outcome the function still wants.
    pub(crate) fn cancel_step(&self, step: u32) {
        self.drop_step(step);
        let state = &mut *self.0.borrow_mut();
        // No event ends a sleep that is cancelled.
        if state.decisions.steps.get(step as usize).is_some_and(|it| it.until.is_some()) {
            state.slots[step as usize].outcome = Some(CallOutcome::Reply { bytes: Vec::new() });
        }
    }
}

impl ReplayState {
    /// The recorded step that the function has to begin next.
    pub(crate) fn next_recorded(&self) -> Option<&StepRecord> {
        self.decisions.steps.get(self.slots.len())
    }

    fn position(&self) -> String {
        let last = self.slots.len().checked_sub(1);
        match last.and_then(|it| Some((it, &self.decisions.steps.get(it)?.label))) {
            Some((number, label)) => format!("after step {number} ({label})"),
            None => "before the first step".to_owned(),
        }
    }

    fn record(&mut self, target: StepTarget, mut label: String, input: StepInput) {
        let is_full = self.slots.len() >= STEPS_MAX || self.is_journal_full;
        if is_full && !self.decisions.is_compensating {
            park(format!(
                "the journal is full: it holds {STEPS_MAX} steps and {JOURNAL_BYTES_MAX} bytes. Use `continue_as`"
            ));
        }
        label.truncate(label.floor_char_boundary(400));
        if let StepTarget::Call { to, .. }
        | StepTarget::Ask { to, .. }
        | StepTarget::Send { to, .. }
        | StepTarget::Child { to } = &target
        {
            check_size(&format!("the key of {label}"), to.key.len(), ENTITY_KEY_BYTES_MAX);
        }
        let (bytes, max) = input.size();
        check_size(&format!("the input of {label}"), bytes, max);
        let until = if let StepInput::Until(until) = input { Some(until) } else { None };
        let record =
            StepRecord { target, label, begun_at: self.now, until, job: None, is_cancelled: false };
        self.decisions.steps.push(record);
        self.decisions.inputs.push(input);
    }

    fn deliver(&mut self, index: u32, JournalEvent { at, kind }: JournalEvent, is_replaying: bool) {
        (self.event, self.now, self.is_replaying) = (index, self.now.max(at), is_replaying);
        self.decisions.handled = index + 1;
        match kind {
            EventKind::Started(_) => {}
            EventKind::Cancelled => self.is_cancelled = true,
            EventKind::Signalled(signal) => {
                self.signals.push_back(signal);
                take(&mut self.signal_waiters).into_values().for_each(Waker::wake);
            }
            EventKind::Completed { step, outcome } => {
                let Some(slot) = self.slots.get_mut(step as usize) else { self.park_behind() };
                if take(&mut slot.is_open) {
                    slot.outcome = Some(outcome);
                    slot.waker.take().into_iter().for_each(Waker::wake);
                }
            }
        }
    }

    /// Parks a run whose function has not begun the next recorded step.
    fn park_behind(&self) -> ! {
        park(diverges("no further step", self.next_recorded().map_or("no end", |it| &it.label)))
    }

    /// Checks the state of the function after an event.
    fn check(&self, is_last_replayed: bool, has_ended: bool) {
        if has_ended && self.is_replaying || is_last_replayed && self.next_recorded().is_some() {
            self.park_behind();
        }
        // A replayed event was checked the first time.
        let is_waiting =
            || !self.signal_waiters.is_empty() || self.slots.iter().any(|it| it.waker.is_some());
        if !has_ended && !self.is_replaying && !is_waiting() {
            park("the workflow awaits a future that is no step of its `Flow`".to_owned());
        }
    }

    /// Returns the steps that may still have an effect.
    fn begin_compensating(&mut self) -> Vec<u32> {
        self.decisions.is_compensating = true;
        let steps = (0..).zip(self.slots.iter().zip(&self.decisions.steps));
        steps
            .filter(|(_, (slot, step))| slot.is_open && step.target.has_effect())
            .map(|it| it.0)
            .collect()
    }

    fn decide(&mut self) -> Decisions {
        let (decisions, mut open) = (&mut self.decisions, 0);
        let mut messages = decisions.inputs.iter().filter(|it| it.is_sent()).count();
        for (number, (slot, step)) in (0..).zip(self.slots.iter().zip(&mut decisions.steps)) {
            if slot.is_open && step.is_cancelled && !slot.is_dropped {
                park(diverges(&format!("a wait for step {number}"), "its cancellation"));
            }
            if !slot.is_open || step.is_cancelled {
                continue;
            }
            if slot.is_dropped {
                step.is_cancelled = true;
                decisions.cancelled.push(number);
                messages += usize::from(matches!(
                    step.target,
                    StepTarget::Activity { .. } | StepTarget::Child { .. }
                ));
            } else {
                open += 1;
                let sleep = step.until.map(|it| (it, number));
                decisions.sleep = decisions.sleep.into_iter().chain(sleep).min();
            }
        }
        // The first compensation may come on top of the cancellation of all open steps.
        if open > OPEN_STEPS_MAX || messages > OPEN_STEPS_MAX + 1 {
            park(format!(
                "more than {OPEN_STEPS_MAX} steps are open, or begun and cancelled, at once"
            ));
        }
        let bytes = decisions.inputs.iter().map(|it| it.size().0).sum();
        check_size("the input of the steps that begin together", bytes, BEGUN_BYTES_MAX);
        take(decisions)
    }
}

impl StepInput {
    /// Whether it takes a message.
    fn is_sent(&self) -> bool {
        matches!(self, Self::Body(_) | Self::Activity(_))
    }

    /// Its bytes, and their limit.
    fn size(&self) -> (usize, usize) {
        match self {
            Self::Body(body) => (body.len(), OUTCOME_BYTES_MAX),
            Self::Activity(activity) => (activity.input.len(), ACTIVITY_INPUT_BYTES_MAX),
            Self::Until(_) | Self::None => (0, 0),
        }
    }
}

/// The index of the start, its input, and the events.
fn in_order_of_delivery(mut events: Vec<JournalEvent>) -> (usize, Vec<u8>, Vec<JournalEvent>) {
    if probe::mutant!(CompletionsInStepOrder) {
        events.sort_by_key(|it| {
            if let EventKind::Completed { step, .. } = it.kind { step + 1 } else { 0 }
        });
    }
    let start = events.iter_mut().enumerate().find_map(|(index, it)| {
        let EventKind::Started(input) = &mut it.kind else { return None };
        Some((index, take(&mut input.body)))
    });
    let (index, input) = start.expect("it has been started");
    (index, input, events)
}

fn poll_until_idle(
    mut future: Pin<&mut impl Future<Output = Ending>>,
    waker: &Waker,
    flag: &WakeFlag,
) -> Option<Ending> {
    for _ in 0..POLLS_MAX {
        flag.0.store(false, Ordering::Relaxed);
        if let Poll::Ready(ending) = future.as_mut().poll(&mut task::Context::from_waker(waker)) {
            return Some(ending);
        }
        if !flag.0.load(Ordering::Relaxed) {
            return None;
        }
    }
    park("the workflow awaits a future that wakes itself without end".to_owned())
}

fn diverges(taken: &str, recorded: &str) -> String {
    format!("the code takes another path than before: {taken}, where the journal has {recorded}")
}

pub(crate) fn check_size(what: &str, bytes: usize, max: usize) {
    if bytes > max {
        park(format!("{what} has {bytes} bytes, and at most {max} are allowed"));
    }
}
