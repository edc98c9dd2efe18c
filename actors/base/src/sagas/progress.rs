//! State machine of a saga: derives the next command from the outcome of the last one.

use std::time::Duration;

use entity::data;

use crate::sagas::saga::{
    CONFIRM_AGAIN, RETRY_MAX, RETRY_MIN, SagaState, SagaStep, SagaStepOutcome, StepCommand,
};

/// How far a saga is.
#[data(json)]
#[derive(Copy)]
pub struct SagaProgress {
    /// Whether the saga is advancing or compensating.
    pub phase: SagaPhase,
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
pub enum SagaPhase {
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
    Wait(Duration, SagaStepOutcome),
    /// The saga has ended.
    End,
}

impl SagaProgress {
    /// A saga before its first command.
    pub(crate) fn begin(steps: &[SagaStep]) -> (Self, NextSagaAction) {
        let mut progress = Self { phase: SagaPhase::Forward, step: 0, attempt: 0, refusals: 0 };
        let next = progress.forward(0, steps);
        (progress, next)
    }

    /// Applies the outcome of an attempt; `None` if the attempt is not the latest.
    pub(crate) fn advance(
        &mut self,
        attempt: u32,
        sign: SagaStepOutcome,
        steps: &[SagaStep],
    ) -> Option<NextSagaAction> {
        if attempt != self.attempt {
            return None;
        }
        let step = usize::from(self.step);
        Some(match (sign, self.phase) {
            (SagaStepOutcome::Handled, SagaPhase::Forward) => self.forward(step + 1, steps),
            (SagaStepOutcome::Handled, SagaPhase::Back { .. }) => self.back(step, steps),
            (SagaStepOutcome::Refused, SagaPhase::Forward)
                if matches!(steps[step], SagaStep::Try { .. }) =>
            {
                self.phase = SagaPhase::Back { refused: self.step };
                self.back(step, steps)
            }
            (SagaStepOutcome::Refused, SagaPhase::Forward | SagaPhase::Back { .. }) => {
                // The receipt of this attempt is still in flight.
                self.attempt += 1;
                self.refusals += 1;
                NextSagaAction::Wait(pause(self.refusals), SagaStepOutcome::RetryDue)
            }
            (SagaStepOutcome::Unconfirmed, _) => {
                NextSagaAction::Wait(CONFIRM_AGAIN, SagaStepOutcome::ConfirmationDue)
            }
            (SagaStepOutcome::ConfirmationDue, _) => NextSagaAction::Confirm,
            (SagaStepOutcome::RetryDue, _) => NextSagaAction::Send,
        })
    }

    /// The command that was sent last.
    pub(crate) fn command(self, steps: &[SagaStep]) -> &StepCommand {
        let step = &steps[usize::from(self.step)];
        let command = match self.phase {
            SagaPhase::Forward => step.command(),
            SagaPhase::Back { .. } => step.compensation(),
        };
        command.expect("steps without one are passed over")
    }

    /// The state of a running saga.
    pub(crate) fn state(self, steps: &[SagaStep]) -> SagaState {
        match (self.phase, &steps[usize::from(self.step)]) {
            (SagaPhase::Back { .. }, _) => SagaState::Compensating,
            (SagaPhase::Forward, SagaStep::Ensure { .. }) => SagaState::Decided,
            (SagaPhase::Forward, SagaStep::Begun { .. } | SagaStep::Try { .. }) => {
                SagaState::Running
            }
        }
    }

    /// The command whose refusal started the compensation.
    pub(crate) fn refused(self, steps: &[SagaStep]) -> Option<&StepCommand> {
        match self.phase {
            SagaPhase::Forward => None,
            SagaPhase::Back { refused } => steps[usize::from(refused)].command(),
        }
    }

    /// Takes the next step that has a command, beginning with `from`.
    fn forward(&mut self, from: usize, steps: &[SagaStep]) -> NextSagaAction {
        self.take((from..steps.len()).find(|it| steps[*it].command().is_some()))
    }

    /// Takes the next step before `before` that has a compensation.
    fn back(&mut self, before: usize, steps: &[SagaStep]) -> NextSagaAction {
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
