//! Declaration of a saga: its steps in order, each with its compensation.

use entity::{Address, Command, Context, Entity, Key, Kind, Release};

use crate::sagas::api::{Begin, SagaId, Step, StepCommand};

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
