//! Coordinator entity: runs sagas, and keeps the outcomes of the latest ones for operators.

use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop,
    Table, Time, data,
};

use crate::page::{PageLimit, page};
use crate::sagas::api::{
    Advance, Begin, BeginError, Confirm, CoordinatorId, Coordinators, ENDED_MAX, ListRunning,
    NAME_BYTES_MAX, RUNNING_MAX, ReadSaga, ReceiptId, Receipts, RunningSagas, STEPS_MAX,
    STUCK_REFUSALS, SagaId, SagaState, SagaView, Sign, Step, StepCommand, UnknownSagaError,
};
use crate::sagas::progress::{NextSagaAction, Progress};

/// A coordinator. Its sagas are in its tables.
#[data]
#[derive(Default)]
pub struct Coordinator {
    running_count: u32,
    ended_count: u32,
}

impl Entity for Coordinator {
    type Kind = Coordinators;
    type Tables = (Rows<Plans>, Rows<Positions>, Rows<Ended>);
}

/// The steps of the running sagas. Written once.
pub enum Plans {}

impl Table for Plans {
    const NAME: &'static str = "plans";
    const TAG: u8 = 1;
    type Key = SagaId;
    type Row = Plan;
}

/// The steps of a saga.
#[data]
pub struct Plan {
    /// Its kind, `service.saga`.
    pub name: String,
    /// When it began.
    pub begun_at: Time,
    /// Its steps in order.
    pub steps: Vec<Step>,
}

/// How far the sagas are that run.
pub enum Positions {}

impl Table for Positions {
    const NAME: &'static str = "positions";
    const TAG: u8 = 2;
    type Key = SagaId;
    type Row = Progress;
}

/// The last sagas that have ended.
pub enum Ended {}

impl Table for Ended {
    const NAME: &'static str = "ended";
    const TAG: u8 = 3;
    type Key = SagaId;
    type Row = Outcome;
}

/// How a saga has ended.
#[data]
pub struct Outcome {
    /// Its kind, `service.saga`.
    pub name: String,
    /// When it began.
    pub begun_at: Time,
    /// The command whose refusal ended it. Without one it is done.
    pub refused: Option<String>,
}

impl Handle<Begin> for Coordinator {
    fn handle(&mut self, begin: Begin, cx: &mut Context<'_, Self>) -> Result<(), BeginError> {
        let saga = begin.saga;
        begin.check()?;
        if cx.get::<Positions>(&saga).is_some() || cx.get::<Ended>(&saga).is_some() {
            return Ok(());
        }
        if self.running_count == RUNNING_MAX {
            return Err(BeginError::Full);
        }

        let plan = Plan { name: begin.name, begun_at: cx.now(), steps: begin.steps };
        let (progress, next) = Progress::begin(&plan.steps);
        self.running_count += 1;
        cx.put::<Plans>(&saga, &plan);

        self.go_on(RunningSaga { saga, plan, progress }, next, cx);
        Ok(())
    }
}

impl Handle<Advance> for Coordinator {
    fn handle(&mut self, advance: Advance, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Advance { saga, attempt, sign } = advance;
        if let Some(mut running) = RunningSaga::read(saga, cx)
            && let Some(next) = running.progress.advance(attempt, sign, &running.plan.steps)
        {
            self.go_on(running, next, cx);
        }
        Ok(())
    }
}

impl Answer<ReadSaga> for Coordinator {
    fn answer(
        &self,
        read: ReadSaga,
        view: &Context<'_, Self>,
    ) -> Result<SagaView, UnknownSagaError> {
        let running = RunningSaga::read(read.saga, view).map(RunningSaga::view);
        let ended = || view.get::<Ended>(&read.saga).map(|it| it.view(read.saga));
        running.or_else(ended).ok_or(UnknownSagaError::Unknown)
    }
}

impl Answer<ListRunning> for Coordinator {
    fn answer(&self, list: ListRunning, view: &Context<'_, Self>) -> Result<RunningSagas, Never> {
        let from = list.after.map_or(SagaId::MIN, SagaId::next);
        let found = view.scan::<Positions>(&from, list.limit.items() + 1).into_iter();
        let sagas =
            found.filter_map(|(saga, _)| RunningSaga::read(saga, view).map(RunningSaga::view));
        Ok(RunningSagas { sagas: sagas.collect() })
    }
}

impl Coordinator {
    fn go_on(&mut self, running: RunningSaga, next: NextSagaAction, cx: &mut Context<'_, Self>) {
        let (saga, attempt) = (running.saga, running.progress.attempt);
        cx.put::<Positions>(&saga, &running.progress);
        let advance = |sign| Advance { saga, attempt, sign };
        match next {
            NextSagaAction::Send => {
                let command = running.command();
                cx.send_request_or(command.request(), &advance(Sign::Refused));
                confirm(command, &advance(Sign::Unconfirmed), cx);
            }
            NextSagaAction::Confirm => confirm(running.command(), &advance(Sign::Unconfirmed), cx),
            NextSagaAction::Wait(pause, sign) => cx.wake_at(cx.now() + pause, &advance(sign)),
            NextSagaAction::End => self.end(running, cx),
        }
    }

    /// Keeps the outcome of a saga instead of the saga.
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
        let Plan { name, begun_at, .. } = plan;
        cx.put::<Ended>(&saga, &Outcome { name, begun_at, refused });
    }
}

/// Asks the receipt beside the entity that got a command to answer.
fn confirm(command: &StepCommand, unconfirmed: &Advance, cx: &mut Context<'_, Coordinator>) {
    let Advance { saga, attempt, .. } = *unconfirmed;
    cx.send_or(&ReceiptId(command.to.key.clone()), &Confirm { saga, attempt }, unconfirmed);
}

/// A saga that runs.
struct RunningSaga {
    saga: SagaId,
    plan: Plan,
    progress: Progress,
}

impl RunningSaga {
    fn read(saga: SagaId, view: &Context<'_, Coordinator>) -> Option<Self> {
        let progress = view.get::<Positions>(&saga)?;
        let plan = view.get::<Plans>(&saga).expect("written and removed with its position");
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

impl Outcome {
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
        let is_final =
            |it: &Step| matches!(it, Step::Ensure { .. } | Step::Try { compensation: None, .. });
        let mut behind = self.steps.iter().skip_while(|it| !is_final(it)).skip(1);
        let is_in_order = behind.all(|it| matches!(it, Step::Ensure { .. }));
        is_in_order.then_some(()).ok_or(BeginError::StepOrder)
    }
}

// Receipt entity: tells a coordinator that the messages before it were handled.

/// A receipt. It has no state: what counts is its place behind the command of a step.
#[data]
#[derive(Default)]
pub struct Receipt {}

impl Entity for Receipt {
    type Kind = Receipts;
    type Tables = ();
}

impl Handle<Confirm> for Receipt {
    fn handle(&mut self, confirm: Confirm, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Confirm { saga, attempt } = confirm;
        cx.send(&saga.coordinator(), &Advance { saga, attempt, sign: Sign::Handled });
        Ok(())
    }
}

// Operations for operators: the sagas that run, and one saga.

/// Lists the sagas that run, oldest first: those that are stuck come before the others.
#[data]
pub struct ListSagas {
    /// Begins behind this saga, with the first one when not given.
    pub cursor: Option<SagaId>,
    /// Most sagas wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the sagas that run.
#[data]
pub struct SagasPage {
    /// Oldest first, at most as many as wanted.
    pub items: Vec<SagaView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<SagaId>,
}

/// Asks for one saga. The outcome of a saga is kept until a thousand others have ended on its coordinator.
#[data]
pub struct FindSaga {
    /// Which one.
    pub saga: SagaId,
}

impl Operation for ListSagas {
    type Reply = SagasPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SagasPage, Stop> {
        let wanted = ListRunning { after: self.cursor, limit: self.limit };
        let all = (0..=u8::MAX).map(|it| (CoordinatorId(it), wanted.clone()));
        let found = cx.ask_many(all)?.into_iter().flatten();
        let mut found: Vec<_> = found.flat_map(|it| it.sagas).map(|it| (it.saga, it)).collect();
        found.sort_by_key(|(saga, _)| *saga);
        let (sagas, next) = page(found, self.limit.items());
        Ok(SagasPage { items: sagas.into_iter().map(|(_, it)| it).collect(), next })
    }
}

impl Operation for FindSaga {
    type Reply = SagaView;

    fn problems() -> Vec<ProblemClass> {
        UnknownSagaError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SagaView, Stop> {
        Ok(cx.ask(&self.saga.coordinator(), &ReadSaga { saga: self.saga })??)
    }
}
