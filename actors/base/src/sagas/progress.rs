//! State machine of a saga: derives the next command from the outcome of the last one.

use std::time::Duration;

use entity::data;

use crate::sagas::saga::{CONFIRM_AGAIN, RETRY_MAX, RETRY_MIN, SagaState, Sign, Step, StepCommand};

/// How far a saga is.
#[data(json)]
#[derive(Copy)]
pub struct Progress {
    /// Whether the saga is advancing or compensating.
    pub phase: Phase,
    /// The index of the current step, from 0.
    pub step: u8,
    /// Commands sent so far. Outcomes of earlier ones are ignored.
    pub attempt: u32,
    /// Refusals of the step in hand, one after the other.
    pub refusals: u32,
}

/// The direction of a saga.
#[data(json)]
#[derive(Copy)]
pub enum Phase {
    /// Its commands are sent in order.
    Forward,
    /// The compensations are sent in reverse order.
    Back {
        /// The step that was refused.
        refused: u8,
    },
}

/// Next action of a coordinator for a saga.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum NextSagaAction {
    /// Send the current command, and query its receipt.
    Send,
    /// Query the receipt again.
    Confirm,
    /// Come back after a pause.
    Wait(Duration, Sign),
    /// The saga has ended.
    End,
}

impl Progress {
    /// A saga before its first command.
    pub(crate) fn begin(steps: &[Step]) -> (Self, NextSagaAction) {
        let mut progress = Self { phase: Phase::Forward, step: 0, attempt: 0, refusals: 0 };
        let next = progress.forward(0, steps);
        (progress, next)
    }

    /// Applies the outcome of an attempt; `None` if the attempt is not the latest.
    pub(crate) fn advance(
        &mut self,
        attempt: u32,
        sign: Sign,
        steps: &[Step],
    ) -> Option<NextSagaAction> {
        if attempt != self.attempt {
            return None;
        }
        let step = usize::from(self.step);
        Some(match (sign, self.phase) {
            (Sign::Handled, Phase::Forward) => self.forward(step + 1, steps),
            (Sign::Handled, Phase::Back { .. }) => self.back(step, steps),
            (Sign::Refused, Phase::Forward) if matches!(steps[step], Step::Try { .. }) => {
                self.phase = Phase::Back { refused: self.step };
                self.back(step, steps)
            }
            (Sign::Refused, Phase::Forward | Phase::Back { .. }) => {
                // The receipt of this attempt is still in flight.
                self.attempt += 1;
                self.refusals += 1;
                NextSagaAction::Wait(pause(self.refusals), Sign::RetryDue)
            }
            (Sign::Unconfirmed, _) => NextSagaAction::Wait(CONFIRM_AGAIN, Sign::ConfirmationDue),
            (Sign::ConfirmationDue, _) => NextSagaAction::Confirm,
            (Sign::RetryDue, _) => NextSagaAction::Send,
        })
    }

    /// The command that was sent last.
    pub(crate) fn command(self, steps: &[Step]) -> &StepCommand {
        let step = &steps[usize::from(self.step)];
        let command = match self.phase {
            Phase::Forward => step.command(),
            Phase::Back { .. } => step.compensation(),
        };
        command.expect("steps without one are passed over")
    }

    /// The state of a running saga.
    pub(crate) fn state(self, steps: &[Step]) -> SagaState {
        match (self.phase, &steps[usize::from(self.step)]) {
            (Phase::Back { .. }, _) => SagaState::Compensating,
            (Phase::Forward, Step::Ensure { .. }) => SagaState::Decided,
            (Phase::Forward, Step::Begun { .. } | Step::Try { .. }) => SagaState::Running,
        }
    }

    /// The command whose refusal started the compensation.
    pub(crate) fn refused(self, steps: &[Step]) -> Option<&StepCommand> {
        match self.phase {
            Phase::Forward => None,
            Phase::Back { refused } => steps[usize::from(refused)].command(),
        }
    }

    /// Takes the next step that has a command, beginning with `from`.
    fn forward(&mut self, from: usize, steps: &[Step]) -> NextSagaAction {
        self.take((from..steps.len()).find(|it| steps[*it].command().is_some()))
    }

    /// Takes the next step before `before` that has a compensation.
    fn back(&mut self, before: usize, steps: &[Step]) -> NextSagaAction {
        self.take((0..before).rev().find(|it| steps[*it].compensation().is_some()))
    }

    fn take(&mut self, step: Option<usize>) -> NextSagaAction {
        let Some(step) = step else { return NextSagaAction::End };
        self.step = u8::try_from(step).expect("the number of steps is limited");
        self.attempt += 1;
        self.refusals = 0;
        NextSagaAction::Send
    }
}

/// How long to wait after this many refusals in a row.
fn pause(refusals: u32) -> Duration {
    entity::Backoff::new(RETRY_MIN, RETRY_MAX).delay(refusals.saturating_sub(1))
}
