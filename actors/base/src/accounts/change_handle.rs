//! Change of the caller's handle.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::{
    AccountProfile, ChangeHandle, ChangeHandleError, HandleChange, HandleName, Profile,
    ProfileError, UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done};
use crate::sagas::api::{SagaState, await_end};

/// Gives the account another handle. The old one is kept for the account for 30 days, then it is free.
///
/// At most 3 changes within 30 days. Taking an old handle back is one of them.
#[data]
pub struct PutHandle {
    /// The handle it is to have: 3 to 30 characters of a-z, 0-9 and `_`. Capital letters become small.
    pub handle: HandleName,
}

impl Operation for PutHandle {
    type Reply = AccountProfile;

    fn problems() -> Vec<ProblemClass> {
        [ChangeHandleError::PROBLEMS, ProfileError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<AccountProfile, Stop> {
        let user = UserId(cx.account()?);
        if self.handle.is_reserved(cx)? && cx.ask(&user, &Profile {})??.handle != self.handle {
            return Err(ChangeHandleError::HandleReserved.into());
        }
        let change = cx.call(&user, &ChangeHandle { handle: self.handle.clone() })??;
        if let HandleChange::Begun(saga) = change {
            match await_end(saga, cx)? {
                Some(SagaState::Compensated) => return Err(ChangeHandleError::HandleTaken.into()),
                Some(_) => {}
                None => return Err(ChangeHandleError::Unfinished.into()),
            }
        }
        cx.ask(&user, &Profile {})?.map_err(partly_done)
    }
}
