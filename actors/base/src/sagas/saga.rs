//! Declaration of a saga: its steps with their compensations, and waiting for its end.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use data_encoding::HEXLOWER_PERMISSIVE;
use entity::builtin::prelude::*;
use entity::operation::StepRequest;
use entity::{Command, EntityAddress, Key, Kind, Release};

use crate::outcome::poll;

/// A saga that a handler declares and begins.
///
/// ```
/// # use base::accounts::api::{Confirm, HandleName, ReleaseHandle, UserId};
/// # use base::sagas::api::Saga;
/// # use entity::{Id, Release, Time};
/// # let (account, until, release) = (UserId(Id(1)), Time(0), Release::NEWEST);
/// # let (one, other): (HandleName, HandleName) = ("one".parse().unwrap(), "other".parse().unwrap());
/// Saga::new("accounts.both", release)
///     .step(&one, &Confirm { account }, &ReleaseHandle { account, until })
///     .step(&other, &Confirm { account }, &ReleaseHandle { account, until });
/// ```
///
/// Steps that may be refused come first ([`Saga::step`], then at most one [`Saga::pivot`]), steps that have to succeed
/// last ([`Saga::then`]). Commands are encoded when they are declared: later versions of the program finish the saga
/// as it began.
#[derive(Clone, Debug)]
pub struct Saga {
    name: &'static str,
    release: Release,
    steps: Vec<SagaStep>,
}

impl Saga {
    /// A saga without steps. `name` is `service.saga`; `release` is that of the handler's context.
    pub fn new(name: &'static str, release: Release) -> Self {
        Self { name, release, steps: Vec::new() }
    }

    /// Adds steps that an operation has declared.
    #[must_use]
    pub fn steps(mut self, steps: Vec<SagaStep>) -> Self {
        self.steps.extend(steps);
        self
    }

    /// Adds a command that may be refused, and what undoes it once it was accepted.
    #[must_use]
    pub fn step<C: Command, U: Command<Kind = C::Kind>>(
        mut self,
        to: &<C::Kind as Kind>::Key,
        command: &C,
        compensation: &U,
    ) -> Self {
        let compensation = Some(self.encoded(to, compensation));
        self.steps.push(SagaStep::Try { command: self.encoded(to, command), compensation });
        self
    }

    /// Adds the last command that may be refused. Nothing undoes it: the saga succeeds with it.
    #[must_use]
    pub fn pivot<C: Command>(mut self, to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        self.steps.push(SagaStep::Try { command: self.encoded(to, command), compensation: None });
        self
    }

    /// Adds a command that is repeated until it is accepted. Only others of its kind may follow.
    #[must_use]
    pub fn then<C: Command>(mut self, to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        self.steps.push(SagaStep::Ensure { command: self.encoded(to, command) });
        self
    }

    /// Begins the saga, if and once this transaction commits.
    pub fn begin<E: Entity>(self, cx: &mut Context<'_, E>) -> SagaId {
        let begin = self.command(SagaId(cx.id()));
        cx.send(&begin.saga.coordinator(), &begin);
        begin.saga
    }

    /// Begins the saga; `refused` comes back to this entity when all of the saga is undone, or when it could not begin.
    pub fn begin_or<E: Entity, R>(mut self, refused: &R, cx: &mut Context<'_, E>) -> SagaId
    where
        R: Command<Kind = E>,
    {
        let compensation = self.encoded(&cx.key(), refused);
        self.steps.insert(0, SagaStep::Begun { compensation });
        let begin = self.command(SagaId(cx.id()));
        cx.send_or(&begin.saga.coordinator(), &begin, refused);
        begin.saga
    }

    /// The command that begins the saga, for operations and tests. Handlers use [`Saga::begin`].
    pub fn command(self, saga: SagaId) -> Begin {
        Begin { saga, name: self.name.to_owned(), steps: self.steps }
    }

    fn encoded<C: Command>(&self, to: &<C::Kind as Kind>::Key, command: &C) -> StepCommand {
        let path = std::any::type_name::<C>();
        let command_name = path.rsplit("::").next().unwrap_or(path);
        StepCommand {
            to: EntityAddress { kind: C::Kind::TAG, key: to.to_bytes() },
            tag: C::TAG,
            body: command.encoded(self.release).to_vec(),
            name: format!("{} {to}: {command_name}", C::Kind::NAME),
        }
    }
}

/// A step of a saga.
#[data(json)]
pub enum SagaStep {
    /// The step that the entity which begins the saga has performed in the same transaction.
    Begun {
        /// Undoes it.
        compensation: StepCommand,
    },
    /// A refusal of the command ends the saga: the steps before it are compensated.
    Try {
        /// What is to be done.
        command: StepCommand,
        /// Undoes it; none for the last step that may be refused.
        compensation: Option<StepCommand>,
    },
    /// The command is repeated until it is accepted.
    Ensure {
        /// What is to be done.
        command: StepCommand,
    },
}

/// A command to one entity, encoded.
#[data(json)]
pub struct StepCommand {
    /// The receiving entity.
    pub to: EntityAddress,
    /// Tag of the command.
    pub tag: u16,
    /// The encoded command, at most 64,000 bytes.
    pub body: Vec<u8>,
    /// A human-readable label of kind, key and command, at most 400 bytes.
    pub name: String,
}

impl SagaStep {
    /// The command that does the step.
    pub(crate) fn command(&self) -> Option<&StepCommand> {
        match self {
            Self::Begun { .. } => None,
            Self::Try { command, .. } | Self::Ensure { command } => Some(command),
        }
    }

    /// The command that undoes it.
    pub(crate) fn compensation(&self) -> Option<&StepCommand> {
        match self {
            Self::Begun { compensation } => Some(compensation),
            Self::Try { compensation, .. } => compensation.as_ref(),
            Self::Ensure { .. } => None,
        }
    }
}

impl StepCommand {
    /// The command as it is sent.
    pub(crate) fn request(&self) -> StepRequest {
        StepRequest { to: self.to.clone(), tag: self.tag, body: self.body.clone().into() }
    }
}

/// Waits until a saga is done or compensated; none when that takes longer than a second or two.
pub async fn await_end(saga: SagaId, cx: &RequestContext) -> Result<Option<SagaState>, Problem> {
    poll(cx, async || {
        // The message that begins it may still be in flight.
        let found = cx.try_ask(&saga.coordinator(), &ReadSaga { saga }).await?.ok();
        Ok(found.map(|it| it.state).filter(|it| match it {
            SagaState::Done | SagaState::Compensated => true,
            SagaState::Running | SagaState::Decided | SagaState::Compensating => false,
        }))
    })
    .await
}

/// Names a saga. Later sagas have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct SagaId(pub Id);

/// Names a coordinator: there are 256, as many as a cluster has shards at most.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct SagaCoordinatorId(pub u8);

entity::key! { SagaId(Id) SagaCoordinatorId(u8) }

impl SagaId {
    pub const MIN: Self = Self(Id::MIN);

    /// The next id in order, at which the following page begins.
    #[must_use]
    pub fn next(self) -> Self {
        Self(Id(self.0.0.saturating_add(1)))
    }

    pub fn coordinator(self) -> SagaCoordinatorId {
        SagaCoordinatorId(self.0.0.to_be_bytes().into_iter().fold(0, |all, byte| all ^ byte))
    }
}

/// Names a receipt by the encoded key of the entity beside it, which has at most
/// [`ENTITY_KEY_BYTES_MAX`](entity::limits::ENTITY_KEY_BYTES_MAX) bytes. Equal keys live on one shard, whatever their
/// kind.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct ReceiptId(pub Vec<u8>);

impl Key for ReceiptId {
    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.0);
    }

    /// Takes all that is left: nothing can follow it.
    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some(Self(std::mem::take(from).to_vec()))
    }
}

impl fmt::Display for ReceiptId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        HEXLOWER_PERMISSIVE.encode_write(&self.0, f)
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoReceiptId;

impl FromStr for ReceiptId {
    type Err = NoReceiptId;

    fn from_str(text: &str) -> Result<Self, NoReceiptId> {
        HEXLOWER_PERMISSIVE.decode(text.as_bytes()).map(Self).or(Err(NoReceiptId))
    }
}

/// Most steps of one saga. More is a loop, which pages through its work with wake-ups.
pub const STEPS_MAX: usize = 32;

/// Longest name of a saga, in bytes: `service.saga`.
pub const NAME_BYTES_MAX: usize = 64;

/// Most sagas that run on one coordinator at a time.
pub const RUNNING_MAX: u32 = 10_000;

/// Most ended sagas whose outcome one coordinator keeps. The oldest go first.
pub const ENDED_MAX: u32 = 1_000;

/// Pause after the first refusal of a step that has to succeed. Each pause is twice the one before.
pub const RETRY_MIN: Duration = Duration::from_secs(1);

/// Longest pause between two attempts of a step that has to succeed.
pub const RETRY_MAX: Duration = Duration::from_mins(5);

/// This many refusals in a row make a saga stuck: half a minute has passed, and an operator should investigate.
pub const STUCK_REFUSALS: u32 = 6;

/// Pause before an unanswered query for a receipt is retried.
pub const CONFIRM_AGAIN: Duration = Duration::from_secs(5);

/// Begins a saga. A repeat changes nothing. [`Saga`] makes this command.
#[data]
pub struct Begin {
    pub saga: SagaId,
    /// Its kind, `service.saga`, at most [`NAME_BYTES_MAX`] bytes.
    pub name: String,
    /// At most [`STEPS_MAX`], in order. Steps that cannot be undone come last.
    pub steps: Vec<SagaStep>,
}

/// The outcome of a command of a saga.
#[data]
#[derive(Copy)]
pub enum SagaStepOutcome {
    /// It was accepted, unless [`SagaStepOutcome::Refused`] came before.
    Handled,
    Refused,
    /// Its receipt did not answer.
    Unconfirmed,
    /// The query for the receipt is due for a retry.
    ConfirmationDue,
    /// The command is to be sent again.
    RetryDue,
}

#[data]
pub struct ReadSaga {
    pub saga: SagaId,
}

#[data]
pub struct RunningSagas {
    /// Oldest first, at most one more than wanted: a page shows whether more follow.
    pub sagas: Vec<SagaView>,
}

/// A saga as operators see it.
#[data(json)]
pub struct SagaView {
    /// The saga.
    pub saga: SagaId,
    /// Its kind, `service.saga`, at most 64 bytes.
    pub name: String,
    /// How far it is.
    pub state: SagaState,
    /// When it began.
    pub created_at: Time,
    /// The step in hand, or the one whose refusal ended the saga: entity and command, at most 400 bytes.
    pub step: Option<String>,
    /// Refusals of the step in hand, one after the other. It is repeated with growing pauses.
    pub refusals: u32,
    /// Whether an operator should look: the step in hand was refused at least 6 times.
    pub is_stuck: bool,
}

/// How far a saga is.
#[data(json)]
#[derive(Copy)]
pub enum SagaState {
    /// A step may still be refused.
    Running,
    /// It will be done: what is left is repeated until it succeeds.
    Decided,
    /// A step was refused; those before it are being undone.
    Compensating,
    /// All steps are done.
    Done,
    /// A step was refused, and those before it are undone.
    Compensated,
}

refusals! {
    /// Why a saga does not begin.
    pub BeginError {
        NameSize { bytes: u64 } => 422 "saga_name_size" "The name has {bytes} bytes; use 1 to {NAME_BYTES_MAX}.",
        StepCount { count: u64 } => 422 "saga_step_count" "There are {count} steps; use 1 to {STEPS_MAX}.",
        StepOrder => 422 "saga_step_order" "A step that may be refused follows one that cannot be undone; put it first.",
        Full => 503 "saga_full" "{RUNNING_MAX} sagas run on this coordinator; repeat later.",
    }

    /// Why there is nothing to tell of a saga.
    pub UnknownSagaError {
        Unknown => 404 "saga_unknown" "There is no such saga, or it ended long ago.",
    }
}
