//! Declaration of a saga: its steps with their compensations, and waiting for its end.

use entity::builtin::prelude::*;
use entity::operation::Request;
use entity::{Address, Command, Key, Kind, Release};

use crate::outcome::poll;
use crate::sagas::types::{Begin, ReadSaga, SagaId, SagaState};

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
    steps: Vec<Step>,
}

impl Saga {
    /// A saga without steps. `name` is `service.saga`; `release` is that of the handler's context.
    pub fn new(name: &'static str, release: Release) -> Self {
        Self { name, release, steps: Vec::new() }
    }

    /// Adds steps that an operation has declared.
    #[must_use]
    pub fn steps(mut self, steps: Vec<Step>) -> Self {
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
        self.steps.push(Step::Try { command: self.encoded(to, command), compensation });
        self
    }

    /// Adds the last command that may be refused. Nothing undoes it: the saga succeeds with it.
    #[must_use]
    pub fn pivot<C: Command>(mut self, to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        self.steps.push(Step::Try { command: self.encoded(to, command), compensation: None });
        self
    }

    /// Adds a command that is repeated until it is accepted. Only others of its kind may follow.
    #[must_use]
    pub fn then<C: Command>(mut self, to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        self.steps.push(Step::Ensure { command: self.encoded(to, command) });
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
        R: Command<Kind = E::Kind>,
    {
        let compensation = self.encoded(&cx.key(), refused);
        self.steps.insert(0, Step::Begun { compensation });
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
            to: Address { kind: C::Kind::TAG, key: to.to_bytes() },
            tag: C::TAG,
            body: command.encoded(self.release).to_vec(),
            name: format!("{} {to}: {command_name}", C::Kind::NAME),
        }
    }
}

// Steps of a saga: encoded commands, and their compensations.

/// A step of a saga.
#[data(json)]
pub enum Step {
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
    /// To which entity.
    pub to: Address,
    /// Tag of the command.
    pub tag: u16,
    /// The encoded command, at most 64,000 bytes.
    pub body: Vec<u8>,
    /// For people: kind, key and command, at most 400 bytes.
    pub name: String,
}

impl Step {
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
    pub(crate) fn request(&self) -> Request {
        Request { to: self.to.clone(), tag: self.tag, body: self.body.clone().into() }
    }
}

// End of a saga, for operations that wait for it.

/// Waits until a saga is done or compensated; none when that takes longer than a second or two.
pub async fn await_end(saga: SagaId, cx: &RequestContext) -> Result<Option<SagaState>, Problem> {
    poll(cx, async || {
        // The message that begins it may still be on its way.
        let found = cx.try_ask(&saga.coordinator(), &ReadSaga { saga }).await?.ok();
        Ok(found.map(|it| it.state).filter(|it| match it {
            SagaState::Done | SagaState::Compensated => true,
            SagaState::Running | SagaState::Decided | SagaState::Compensating => false,
        }))
    })
    .await
}
