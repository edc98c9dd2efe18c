//! Shared types of sagas: ids, limits, replies and refusals.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use data_encoding::HEXLOWER_PERMISSIVE;
use entity::Key;
use entity::builtin::prelude::*;

/// Names a saga. Later sagas have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct SagaId(pub Id);

/// Names a coordinator: there are 256, as many as a cluster has shards at most.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CoordinatorId(pub u8);

entity::key! { SagaId(Id) CoordinatorId(u8) }

impl SagaId {
    /// Before every saga that there is.
    pub const MIN: Self = Self(Id::MIN);

    /// The saga that would come next in order of ids: where a page after this one begins.
    #[must_use]
    pub fn next(self) -> Self {
        Self(Id(self.0.0.saturating_add(1)))
    }

    /// The coordinator of the saga.
    pub fn coordinator(self) -> CoordinatorId {
        CoordinatorId(self.0.0.to_be_bytes().into_iter().fold(0, |all, byte| all ^ byte))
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

/// The text is no key in hexadecimal digits.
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

/// So many refusals in a row make a saga stuck: half a minute has passed, and an operator should look.
pub const STUCK_REFUSALS: u32 = 6;

/// Pause before a receipt is asked again that did not answer.
pub const CONFIRM_AGAIN: Duration = Duration::from_secs(5);

/// Begins a saga. A repeat changes nothing. [`Saga`] makes this command.
#[data]
pub struct Begin {
    pub saga: SagaId,
    /// Its kind, `service.saga`, at most [`NAME_BYTES_MAX`] bytes.
    pub name: String,
    /// At most [`STEPS_MAX`], in order. Steps that cannot be undone come last.
    pub steps: Vec<Step>,
}

/// The outcome of a command of a saga.
#[data]
#[derive(Copy)]
pub enum Sign {
    /// It was accepted, unless [`Sign::Refused`] came before.
    Handled,
    /// It was refused.
    Refused,
    /// Its receipt did not answer.
    Unconfirmed,
    /// The receipt is to be asked again.
    ConfirmationDue,
    /// The command is to be sent again.
    RetryDue,
}

/// Asks for one saga.
#[data]
pub struct ReadSaga {
    pub saga: SagaId,
}

/// Sagas that run.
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
