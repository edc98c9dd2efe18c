//! Steps of a saga: encoded commands, and their compensations.

use entity::operation::Request;
use entity::{Address, data};

/// A step of a saga.
#[data]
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
#[data]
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
