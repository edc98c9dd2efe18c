//! Operations that register a device or an address, and confirm it.

use base::accounts::api::{LABEL_CHARS_MAX, Secret, UserId};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::notifications::api::{
    AddTarget, Address, CodeError, CodeOutcome, DispatcherId, TargetError, TargetId, TargetView,
    TryCode,
};

/// Registers a device or an address for notifications. Mail addresses and phone numbers get a code, and nothing else
/// until it is confirmed.
#[data]
pub struct AddAddress {
    /// Where the user is reached.
    pub address: Address,
    /// What the user knows it by, at most 100 characters. Empty when not given.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: String,
}

/// Confirms an address with the code that was sent there.
#[data]
pub struct ConfirmAddress {
    /// Which one.
    pub target: TargetId,
    /// The code: 6 digits.
    pub code: String,
}

impl Operation for AddAddress {
    type Reply = TargetView;

    fn problems() -> Vec<ProblemClass> {
        TargetError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TargetView, Stop> {
        let dispatcher = DispatcherId(UserId(cx.account()?));
        let Self { address, label } = self.clone();
        let address = address.normalized()?;
        let secret = Secret(cx.secret()?);
        Ok(cx.call(&dispatcher, &AddTarget { address, label, secret })??)
    }
}

impl Operation for ConfirmAddress {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        CodeError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let dispatcher = DispatcherId(UserId(cx.account()?));
        let (target, code) = (self.target, self.code.trim().to_owned());
        let Ok(outcome) = cx.call(&dispatcher, &TryCode { target, code })?;
        match outcome {
            CodeOutcome::Confirmed => Ok(()),
            CodeOutcome::Wrong => Err(CodeError::Wrong.into()),
            CodeOutcome::Over => Err(CodeError::Over.into()),
            CodeOutcome::Unknown => Err(CodeError::Unknown.into()),
        }
    }
}
