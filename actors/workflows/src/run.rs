//! The entity of a run: its commands and queries, and who may send them.

use entity::builtin::prelude::*;
use entity::call::{CallOutcome, Continuation, EncodedCommand, ReplyAddress, StoredProblem};
use entity::digest::sha256;
use entity::limits::OUTCOME_BYTES_MAX;
use entity::registry::{Handler, UndecodableRequest};
use entity::system::SystemCommand;
use entity::transaction::TransactionLimit;
use entity::{Command, Data, Kind, Query};

use crate::journal::{
    EventKind, Events, JOURNAL_BYTES_MAX, Outcomes, RunState, RunStatus, SIGNALS_MAX, Steps,
    WAITERS_MAX, WakeReason,
};
use crate::of_workflow::OfWorkflow;
use crate::view::{RunView, ShowRun};
use crate::workflow::{Signal, Workflow};

/// A run of the workflow `W`.
pub type Run<W> = OfWorkflow<W, RunState>;

pub(crate) type Cx<'a, W> = Context<'a, Run<W>>;

/// The tag of the command that starts a run: the workflow's input.
pub const START: u16 = 1;

/// The tag of a signal. Lower ones are for the commands of all runs.
pub const fn signal_tag(number: u8) -> u16 {
    100 + number as u16
}

/// The problem with which a cancelled run ends.
pub const CANCELLED: ProblemClass = ProblemClass { status: 409, code: "workflow_cancelled" };

impl<W: Workflow> Kind for Run<W> {
    const NAME: &'static str = W::KIND;
    const TAG: u16 = W::KIND_TAG;
    type Key = W::Key;
}

impl<W: Workflow> Entity for Run<W> {
    const HANDLERS: &'static [&'static [Handler<Self>]] = &[
        W::HANDLERS,
        &[
            Handler::command::<StartFor<W>>(),
            Handler::command::<Complete<W>>(),
            Handler::command::<Wake<W>>(),
            Handler::command::<Cancel<W>>(),
            Handler::command::<Abandon<W>>(),
            Handler::command::<Resume<W>>(),
            Handler::query::<ReadResult<W>>(),
            Handler::query::<Show<W>>(),
        ],
    ];
    type Tables = (Rows<Events>, Rows<Steps>, Items<Outcomes>);
}

/// Declares the commands that the runs of all workflows have.
macro_rules! commands {
    ($($tag:literal: $vis:vis $alias:ident = $value:ident, $method:ident;)+) => { $(
        #[doc = concat!("[`", stringify!($value), "`] for a run of the workflow `W`.")]
        $vis type $alias<W> = OfWorkflow<W, $value>;

        impl $value {
            /// Its tag among the commands of a run.
            pub const TAG: u16 = $tag;
        }

        impl<W: Workflow> Command for $alias<W> {
            type Kind = Run<W>;
            const TAG: u16 = $tag;
            type Reply = ();
            type Error = RunError;
        }

        impl<W: Workflow> Handle<$alias<W>> for Run<W> {
            fn handle(&mut self, command: $alias<W>, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
                self.$method(command.value, cx)
            }
        }
    )+ };
}

commands! {
    2: pub(crate) StartFor = StartRunFor, start_for;
    3: pub(crate) Complete = CompleteStep, complete;
    4: pub(crate) Wake = WakeRun, wake;
    5: pub Cancel = CancelRun, cancel;
    6: Abandon = AbandonRun, abandon;
    7: pub Resume = ResumeRun, resume;
}

/// Starts a run, or attaches to it, and sends its outcome to an entity.
#[data(json)]
pub struct StartRunFor {
    #[serde(skip)]
    pub(crate) input: Vec<u8>,
    pub(crate) reply_to: ReplyAddress,
}

/// Takes the outcome of a step.
#[data(json)]
#[derive(Copy)]
pub struct CompleteStep {
    pub(crate) execution: Id,
    pub(crate) step: u32,
}

impl<W: Workflow> Continuation for Complete<W> {
    type Outcome = CallOutcome;
}

/// The timer of a run. Its head says what that is for.
#[data(json)]
#[derive(Copy, Default)]
pub struct WakeRun {}

/// Cancels a run: its open steps are cancelled, and its compensations run.
#[data(json)]
#[derive(Copy, Default)]
pub struct CancelRun {
    /// Whether it ends at once, without its compensations. That also ends a parked run. Only for operators and entities.
    #[serde(default)]
    pub is_forced: bool,
}

/// An entity no longer waits for the outcome. If it has started the run, that is cancelled.
#[data(json)]
pub struct AbandonRun {
    pub(crate) reply_to: ReplyAddress,
}

/// Makes a parked run try again at once.
#[data(json)]
#[derive(Copy, Default)]
pub struct ResumeRun {}

/// Reads the result of a run.
#[data(json)]
#[derive(Copy, Default)]
pub struct RunResult {}

/// [`RunResult`] for a run of the workflow `W`.
pub type ReadResult<W> = OfWorkflow<W, RunResult>;

/// [`ShowRun`] for a run of the workflow `W`.
pub type Show<W> = OfWorkflow<W, ShowRun>;

/// Why a run refuses a request, or has no result.
#[data(json)]
pub enum RunError {
    /// It has not been started, is deleted, or is another user's.
    Unknown,
    /// It was started with another input, or by another caller.
    Exists,
    /// It has not ended.
    Running,
    /// It has ended, and takes no more commands.
    Ended,
    /// It is not parked.
    NotParked,
    /// It has as many signals, or as many entities that wait for it, as it can hold.
    Full,
    /// Only operators and entities end a run without its compensations.
    Forbidden,
    /// It has ended with this problem.
    Failed(StoredProblem),
}

impl Refusal for RunError {
    const PROBLEMS: &'static [ProblemClass] = &[
        ProblemClass { status: 404, code: "workflow_unknown" },
        ProblemClass { status: 409, code: "workflow_exists" },
        ProblemClass { status: 409, code: "workflow_running" },
        ProblemClass { status: 409, code: "workflow_ended" },
        ProblemClass { status: 409, code: "workflow_not_parked" },
        ProblemClass { status: 409, code: "workflow_full" },
        ProblemClass { status: 403, code: "workflow_forbidden" },
    ];

    fn problem(&self) -> Problem {
        let (index, detail) = match self {
            Self::Unknown => (0, "There is no such run. It may have been deleted after its end."),
            Self::Exists => {
                (1, "A run with this key has another input or caller. Use another key.")
            }
            Self::Running => (2, "The run has not ended yet. Ask again later."),
            Self::Ended => (3, "The run has ended."),
            Self::NotParked => (4, "The run is not parked."),
            Self::Full => {
                (5, "The run cannot hold more signals or callers. Let it use `continue_as`.")
            }
            Self::Forbidden => (6, "Only an operator can end a run without its compensations."),
            Self::Failed(problem) => return problem.clone().into(),
        };
        Self::PROBLEMS[index].because(detail)
    }
}

#[expect(clippy::unnecessary_wraps, reason = "all commands of a run have one signature")]
impl<W: Workflow> Run<W> {
    /// The handler of the workflow's input. A repeat by the same caller changes nothing.
    #[doc(hidden)]
    pub fn start(&mut self, input: &W, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        if self.is_new_start(input, cx)? {
            self.begin(input, cx);
        }
        Ok(())
    }

    /// The handler of a signal.
    #[doc(hidden)]
    pub fn signal<S: Signal>(&mut self, signal: &S, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        let RunState { status, size, timer, .. } = self.value;
        if status.has_ended() {
            return Err(RunError::Ended);
        }
        if size.signals >= SIGNALS_MAX || size.bytes > JOURNAL_BYTES_MAX / 2 {
            return Err(RunError::Full);
        }
        let signal = EncodedCommand { tag: S::TAG, body: signal.encoded(cx.release()).into() };
        if status != RunStatus::Unstarted {
            self.take_turn(Some(EventKind::Signalled(signal)), cx);
        } else if !probe::mutant!(EarlySignalLost) {
            self.append(EventKind::Signalled(signal), cx);
            if timer.is_none() {
                self.set_timer(Some((cx.now() + W::KEEP, WakeReason::Expiry)), cx);
            }
        }
        Ok(())
    }

    fn is_new_start(&self, input: &W, cx: &Cx<'_, W>) -> Result<bool, RunError> {
        if self.value.status == RunStatus::Unstarted {
            return Ok(true);
        }
        let is_repeat = self.value.input_digest == digest(input) && self.check_access(cx).is_ok();
        if is_repeat { Ok(false) } else { Err(RunError::Exists) }
    }

    fn begin(&mut self, input: &W, cx: &mut Cx<'_, W>) {
        // Its steps need what the previous release of roost lacks.
        if !cx.supports::<SystemCommand>() {
            std::panic::resume_unwind(Box::new(UndecodableRequest));
        }
        let head = &mut self.value;
        (head.caller, head.started_at) = (Some(cx.caller().clone()), cx.now());
        head.input_digest = digest(input);
        let started = self.begin_execution(input.encoded(cx.release()).into(), cx);
        self.take_turn(Some(started), cx);
    }

    fn start_for(&mut self, start: StartRunFor, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        let StartRunFor { input, reply_to } = start;
        // Its event might exceed a row, and the caller would never get an outcome.
        if input.len() > OUTCOME_BYTES_MAX {
            let problem = TransactionLimit::BodyBytes.class().because("The input is too large.");
            cx.send_outcome(reply_to, CallOutcome::failed(problem));
            return Ok(());
        }
        let input = W::decode(&input);
        let input =
            input.unwrap_or_else(|_| std::panic::resume_unwind(Box::new(UndecodableRequest)));
        let refused = |error: RunError| Some(CallOutcome::failed(error.problem()));
        let outcome = match self.is_new_start(&input, cx) {
            Ok(true) => {
                self.value.parent = Some(reply_to);
                self.begin(&input, cx);
                return Ok(());
            }
            Ok(false) if self.value.waiters.len() >= WAITERS_MAX => refused(RunError::Full),
            Ok(false) => self.outcome(cx),
            Err(error) => refused(error),
        };
        match outcome {
            Some(outcome) => cx.send_outcome(reply_to, outcome),
            None => self.value.waiters.push(reply_to),
        }
        Ok(())
    }

    fn complete(&mut self, it: CompleteStep, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        let (CompleteStep { execution, step }, outcome) = (it, cx.take_outcome());
        if execution == self.value.execution && !self.value.status.has_ended() {
            self.take_turn(Some(EventKind::Completed { step, outcome }), cx);
        }
        Ok(())
    }

    fn wake(&mut self, _: WakeRun, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        match self.value.timer.take().map(|it| it.1) {
            Some(WakeReason::Sleep(step)) => {
                let outcome = CallOutcome::Reply { bytes: Vec::new() };
                self.take_turn(Some(EventKind::Completed { step, outcome }), cx);
            }
            Some(WakeReason::Replay) => self.take_turn(None, cx),
            Some(WakeReason::Expiry) => cx.delete_with::<Outcomes>(),
            None => {}
        }
        Ok(())
    }

    fn cancel(
        &mut self,
        CancelRun { is_forced }: CancelRun,
        cx: &mut Cx<'_, W>,
    ) -> Result<(), RunError> {
        // Signals that were sent to a wrong key would decide the run that gets it later.
        let has_only_signals =
            self.value.status == RunStatus::Unstarted && self.value.size.events > 0;
        if has_only_signals && *cx.caller() == Caller::Operator {
            cx.delete_with::<Outcomes>();
            return Ok(());
        }
        self.check_access(cx)?;
        if self.value.status.has_ended() {
            return Err(RunError::Ended);
        }
        if is_forced && is_client(cx.caller()) {
            return Err(RunError::Forbidden);
        }
        if is_forced {
            self.terminate(cx);
        } else if !std::mem::replace(&mut self.value.is_cancelled, true) {
            self.take_turn(Some(EventKind::Cancelled), cx);
        }
        Ok(())
    }

    fn abandon(
        &mut self,
        AbandonRun { reply_to }: AbandonRun,
        cx: &mut Cx<'_, W>,
    ) -> Result<(), RunError> {
        if self.value.parent.as_ref() == Some(&reply_to) {
            return self.cancel(CancelRun::default(), cx);
        }
        if self.value.waiters.extract_if(.., |it| *it == reply_to).count() > 0 {
            let problem = CANCELLED.because("The caller no longer waits for the run.");
            cx.send_outcome(reply_to, CallOutcome::failed(problem));
        }
        Ok(())
    }

    fn resume(&mut self, _: ResumeRun, cx: &mut Cx<'_, W>) -> Result<(), RunError> {
        self.check_access(cx)?;
        if self.value.status != RunStatus::Parked {
            return Err(RunError::NotParked);
        }
        // Its timer ends the pause before the next replay, or before the next attempt at a compensation.
        let timer = self.value.timer;
        self.set_timer(None, cx);
        self.value.timer = timer;
        self.wake(WakeRun {}, cx)
    }

    /// A client reaches only the runs that it has started.
    fn check_access(&self, cx: &Cx<'_, W>) -> Result<(), RunError> {
        let starter = self.value.caller.as_ref().ok_or(RunError::Unknown)?;
        if is_client(cx.caller()) && cx.caller() != starter {
            Err(RunError::Unknown)
        } else {
            Ok(())
        }
    }

    pub(crate) fn outcome(&self, cx: &Cx<'_, W>) -> Option<CallOutcome> {
        self.value
            .status
            .has_ended()
            .then(|| cx.read::<Outcomes>(Offset(0), 1).pop())?
            .map(|it| it.1)
    }
}

fn is_client(caller: &Caller) -> bool {
    matches!(caller, Caller::Anyone | Caller::Account(_))
}

fn digest(input: &impl Data) -> [u8; 32] {
    sha256(&entity::activity::encoded_output(input))
}

impl<W: Workflow> Query for ReadResult<W> {
    type Kind = Run<W>;
    const TAG: u16 = 1;
    type Reply = W::Output;
    type Error = RunError;
}

impl<W: Workflow> Answer<ReadResult<W>> for Run<W> {
    fn answer(&self, _: ReadResult<W>, cx: &Cx<'_, W>) -> Result<W::Output, RunError> {
        self.check_access(cx)?;
        match self.outcome(cx).ok_or(RunError::Running)? {
            CallOutcome::Reply { bytes } => {
                Ok(W::Output::decode(&bytes).expect("the catalog guards its layout"))
            }
            CallOutcome::Failed { problem, .. } => Err(RunError::Failed(problem)),
        }
    }
}

impl<W: Workflow> Query for Show<W> {
    type Kind = Run<W>;
    const TAG: u16 = ShowRun::TAG;
    type Reply = RunView;
    type Error = RunError;
}

impl<W: Workflow> Answer<Show<W>> for Run<W> {
    fn answer(&self, show: Show<W>, cx: &Cx<'_, W>) -> Result<RunView, RunError> {
        // Operators also see the signals that wait for a start.
        if is_client(cx.caller()) || self.value.size.events == 0 {
            self.check_access(cx)?;
        }
        Ok(self.view(show.value, !is_client(cx.caller()), cx))
    }
}
