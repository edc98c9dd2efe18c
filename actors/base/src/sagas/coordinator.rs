//! Coordinator entity: runs sagas, and keeps the outcomes of the latest ones for operators.

use entity::builtin::prelude::*;

use crate::page::PageLimit;
use crate::sagas::progress::{NextSagaAction, SagaProgress};
use crate::sagas::saga::{
    Begin, BeginError, ENDED_MAX, NAME_BYTES_MAX, RUNNING_MAX, ReadSaga, ReceiptId, RunningSagas,
    STEPS_MAX, STUCK_REFUSALS, SagaCoordinatorId, SagaId, SagaState, SagaStep, SagaStepOutcome,
    SagaView, StepCommand, UnknownSagaError,
};

#[data]
#[derive(Default)]
pub struct SagaCoordinator {
    running_count: u32,
    ended_count: u32,
}

tables! {
    /// The steps of the running sagas. Written once.
    1: pub Plans "plans": SagaId => SagaPlan;
    /// The progress of the running sagas.
    2: pub Positions "positions": SagaId => SagaProgress;
    /// The last sagas that have ended.
    3: pub Ended "ended": SagaId => SagaOutcome;
}

/// The steps of a saga.
#[data]
pub struct SagaPlan {
    /// Its kind, `service.saga`.
    pub name: String,
    pub begun_at: Time,
    pub steps: Vec<SagaStep>,
}

/// How a saga has ended.
#[data(json)]
pub struct SagaOutcome {
    /// Its kind, `service.saga`.
    pub name: String,
    /// When it began.
    pub begun_at: Time,
    /// The command whose refusal ended it. Without one it is done.
    pub refused: Option<String>,
}

#[actor("sagas.coordinator", key = SagaCoordinatorId, tables(Plans, Positions, Ended))]
impl SagaCoordinator {
    #[command(1)]
    fn begin(&mut self, begin: Begin, cx: &mut Context) -> Result<(), BeginError> {
        let saga = begin.saga;
        begin.check()?;
        if cx.get::<Positions>(&saga).is_some() || cx.get::<Ended>(&saga).is_some() {
            return Ok(());
        }
        if self.running_count == RUNNING_MAX {
            return Err(BeginError::Full);
        }

        let plan = SagaPlan { name: begin.name, begun_at: cx.now(), steps: begin.steps };
        let (progress, next) = SagaProgress::begin(&plan.steps);
        self.running_count += 1;
        cx.put::<Plans>(&saga, &plan);

        self.perform(RunningSaga { saga, plan, progress }, next, cx);
        Ok(())
    }

    /// Reports the outcome of a command that the coordinator has sent. Outcomes of earlier attempts are ignored.
    #[command(2)]
    #[derive(Copy)]
    fn advance(
        &mut self,
        cx: &mut Context,
        saga: SagaId,
        /// Number of the command among all that the saga has sent.
        attempt: u32,
        sign: SagaStepOutcome,
    ) {
        if let Some(mut running) = RunningSaga::read(saga, cx)
            && let Some(next) = running.progress.advance(attempt, sign, &running.plan.steps)
        {
            self.perform(running, next, cx);
        }
    }

    #[query(1)]
    fn read_saga(&self, read: ReadSaga, cx: &Context) -> Result<SagaView, UnknownSagaError> {
        let running = RunningSaga::read(read.saga, cx).map(RunningSaga::view);
        let ended = || cx.get::<Ended>(&read.saga).map(|it| it.view(read.saga));
        running.or_else(ended).ok_or(UnknownSagaError::Unknown)
    }

    /// Reads the sagas that run, oldest first.
    #[query(2)]
    fn list_running(
        &self,
        cx: &Context,
        /// The last saga of the previous page.
        after: Option<SagaId>,
        limit: PageLimit,
    ) -> RunningSagas {
        let from = after.map_or(SagaId::MIN, SagaId::next);
        let found = cx.scan::<Positions>(&from, limit.items() + 1).into_iter();
        let sagas =
            found.filter_map(|(saga, _)| RunningSaga::read(saga, cx).map(RunningSaga::view));
        RunningSagas { sagas: sagas.collect() }
    }
}

impl SagaCoordinator {
    fn perform(&mut self, running: RunningSaga, next: NextSagaAction, cx: &mut Context<'_, Self>) {
        let (saga, attempt) = (running.saga, running.progress.attempt);
        cx.put::<Positions>(&saga, &running.progress);
        let advance = |sign| Advance { saga, attempt, sign };
        match next {
            NextSagaAction::Send => {
                let command = running.command();
                cx.send_request_or(command.request(), &advance(SagaStepOutcome::Refused));
                confirm(command, &advance(SagaStepOutcome::Unconfirmed), cx);
            }
            NextSagaAction::Confirm => {
                confirm(running.command(), &advance(SagaStepOutcome::Unconfirmed), cx);
            }
            NextSagaAction::Wait(pause, sign) => cx.wake_at(cx.now() + pause, &advance(sign)),
            NextSagaAction::End => self.end(running, cx),
        }
    }

    /// Replaces a saga by its outcome.
    fn end(&mut self, running: RunningSaga, cx: &mut Context<'_, Self>) {
        let RunningSaga { saga, plan, progress } = running;
        self.running_count -= 1;
        cx.remove::<Plans>(&saga);
        cx.remove::<Positions>(&saga);
        if self.ended_count == ENDED_MAX {
            for (oldest, _) in cx.scan_all::<Ended>(1) {
                cx.remove::<Ended>(&oldest);
            }
        } else {
            self.ended_count += 1;
        }
        let refused = progress.refused(&plan.steps).map(|it| it.name.clone());
        let SagaPlan { name, begun_at, .. } = plan;
        cx.put::<Ended>(&saga, &SagaOutcome { name, begun_at, refused });
    }
}

/// Sends a [`Confirm`] to the receipt with the same key as the command's receiver.
fn confirm(command: &StepCommand, unconfirmed: &Advance, cx: &mut Context<'_, SagaCoordinator>) {
    let Advance { saga, attempt, .. } = *unconfirmed;
    cx.send_or(&ReceiptId(command.to.key.clone()), &Confirm { saga, attempt }, unconfirmed);
}

struct RunningSaga {
    saga: SagaId,
    plan: SagaPlan,
    progress: SagaProgress,
}

impl RunningSaga {
    fn read(saga: SagaId, cx: &Context<'_, SagaCoordinator>) -> Option<Self> {
        let progress = cx.get::<Positions>(&saga)?;
        let plan = cx.get::<Plans>(&saga).expect("written and removed with its position");
        Some(Self { saga, plan, progress })
    }

    fn command(&self) -> &StepCommand {
        self.progress.command(&self.plan.steps)
    }

    fn view(self) -> SagaView {
        let refusals = self.progress.refusals;
        SagaView {
            saga: self.saga,
            state: self.progress.state(&self.plan.steps),
            step: Some(self.command().name.clone()),
            name: self.plan.name,
            created_at: self.plan.begun_at,
            refusals,
            is_stuck: refusals >= STUCK_REFUSALS,
        }
    }
}

impl SagaOutcome {
    fn view(self, saga: SagaId) -> SagaView {
        let Self { name, begun_at, refused: step } = self;
        let state = if step.is_some() { SagaState::Compensated } else { SagaState::Done };
        SagaView { saga, name, state, created_at: begun_at, step, refusals: 0, is_stuck: false }
    }
}

impl Begin {
    fn check(&self) -> Result<(), BeginError> {
        if !(1..=NAME_BYTES_MAX).contains(&self.name.len()) {
            return Err(BeginError::NameSize { bytes: self.name.len() as u64 });
        }
        if !(1..=STEPS_MAX).contains(&self.steps.len()) {
            return Err(BeginError::StepCount { count: self.steps.len() as u64 });
        }
        let is_final = |it: &SagaStep| {
            matches!(it, SagaStep::Ensure { .. } | SagaStep::Try { compensation: None, .. })
        };
        let mut behind = self.steps.iter().skip_while(|it| !is_final(it)).skip(1);
        let is_in_order = behind.all(|it| matches!(it, SagaStep::Ensure { .. }));
        is_in_order.then_some(()).ok_or(BeginError::StepOrder)
    }
}

/// Confirms to a coordinator that a step's command was handled. It has no state: only its place in the order of
/// messages matters.
#[data]
#[derive(Default)]
pub struct SagaReceipt {}

#[actor("sagas.receipt", key = ReceiptId, ephemeral)]
impl SagaReceipt {
    /// Replies to the coordinator with [`SagaStepOutcome::Handled`].
    ///
    /// It is sent behind the command, to the same key. Messages to one key keep their order, and so do the
    /// answers: a refusal arrives first.
    #[command(1)]
    #[derive(Copy)]
    fn confirm(
        &mut self,
        cx: &mut Context,
        saga: SagaId,
        /// Number of the command.
        attempt: u32,
    ) {
        cx.send(&saga.coordinator(), &Advance { saga, attempt, sign: SagaStepOutcome::Handled });
    }
}

/// Some of the sagas that run.
#[json]
pub struct SagasPage {
    /// Oldest first, at most as many as wanted.
    pub items: Vec<SagaView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<SagaId>,
}

/// Lists the sagas that run, oldest first: those that are stuck come before the others.
#[operation]
async fn list_sagas(
    cx: &RequestContext,
    /// Begins behind this saga, with the first one when not given.
    cursor: Option<SagaId>,
    /// Most sagas wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<SagasPage, Problem> {
    let wanted = ListRunning { after: cursor, limit };
    let all = (0..=u8::MAX).map(|it| (SagaCoordinatorId(it), wanted.clone()));
    let found = cx.ask_many(all).await?.into_iter().flatten();
    let mut found: Vec<_> = found.flat_map(|it| it.sagas).map(|it| (it.saga, it)).collect();
    found.sort_by_key(|(saga, _)| *saga);
    let Page { items, next } = Page::of_rows(found, limit.items()).map(|it| it.1);
    Ok(SagasPage { items, next })
}

/// Asks for one saga. The outcome of a saga is kept until a thousand others have ended on its coordinator.
#[operation(errors(UnknownSagaError))]
async fn find_saga(
    cx: &RequestContext,
    /// Which one.
    saga: SagaId,
) -> Result<SagaView, Problem> {
    cx.ask(&saga.coordinator(), &ReadSaga { saga }).await
}
