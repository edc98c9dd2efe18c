//! Change of an account's handle, by a saga.

use entity::builtin::prelude::*;

use crate::accounts::account::{
    Account, Confirm, HandleChangeRow, HandleChangeStage, HandleChanges, Profile, ReleaseHandle,
    changes,
};
use crate::accounts::handle_name::HandleName;
use crate::accounts::types::{
    AccountProfile, ChangeHandleError, HANDLE_CHANGES_MAX, HANDLE_KEPT, HandleChange,
    HandleChanged, ProfileError, UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done};
use crate::sagas::api::{Saga, SagaId, SagaState, await_end};

#[handlers(handle)]
impl Account {
    /// Starts the saga that changes the account's handle.
    #[command(8)]
    fn change_handle(
        &mut self,
        cx: &mut Context,
        handle: HandleName,
    ) -> Result<HandleChange, ChangeHandleError> {
        let Self::Active { handle: from, .. } = self else {
            return Err(ChangeHandleError::NotActive);
        };
        let (from, to) = (from.clone(), handle);
        if from == to {
            return Ok(HandleChange::Unchanged);
        }
        let now = cx.now();
        let (changes, past): (Vec<_>, Vec<_>) =
            changes(cx).into_iter().partition(|(_, it)| now < it.kept_until);
        check(&changes)?;

        for (saga, _) in past {
            cx.remove::<HandleChanges>(&saga);
        }
        // A handle that the account gave up before stays kept for it when the saga is compensated.
        let before = changes.iter().rev().find(|(_, it)| it.from == to);
        let before = before.map_or(Time(0), |(_, it)| it.kept_until);
        let (account, kept_until) = (cx.key(), now + HANDLE_KEPT);
        let saga = Saga::new("accounts.change_handle", cx.release())
            .step(&to, &Confirm { account }, &ReleaseHandle { account, until: before })
            .pivot(&account, &SwitchHandle {})
            .then(&from, &ReleaseHandle { account, until: kept_until })
            .then(&account, &HandleChangeEnded {})
            .begin_or(&HandleChangeEnded {}, cx);
        let row = HandleChangeRow { from, to, kept_until, stage: HandleChangeStage::Claiming };
        cx.put::<HandleChanges>(&saga, &row);
        Ok(HandleChange::Begun(saga))
    }

    /// Saga step: the account owns the new handle, and switches to it.
    #[command(9)]
    fn switch_handle(&mut self, cx: &mut Context) -> Result<(), ChangeHandleError> {
        let (Self::Active { handle, .. }, Some((saga, change))) = (self, running(cx)) else {
            return Err(ChangeHandleError::NotActive);
        };

        *handle = change.to.clone();
        let row = HandleChangeRow { stage: HandleChangeStage::Releasing, ..change.clone() };
        cx.put::<HandleChanges>(&saga, &row);

        let HandleChangeRow { from, to, .. } = change;
        cx.publish(&HandleChanged { user: cx.key(), from, to });
        Ok(())
    }

    /// Last saga step, and the compensation: the change has succeeded if the account has switched, and was refused
    /// otherwise.
    #[command(10)]
    fn handle_change_ended(&mut self, cx: &mut Context) {
        let Some((saga, change)) = running(cx) else { return };
        match change.stage {
            // A refused change does not count towards the limit.
            HandleChangeStage::Claiming => cx.remove::<HandleChanges>(&saga),
            HandleChangeStage::Releasing | HandleChangeStage::Over => {
                cx.put::<HandleChanges>(
                    &saga,
                    &HandleChangeRow { stage: HandleChangeStage::Over, ..change },
                );
            }
        }
    }
}

/// The change in progress. There is at most one.
fn running(cx: &Context<'_, Account>) -> Option<(SagaId, HandleChangeRow)> {
    changes(cx).into_iter().find(|(_, it)| it.stage != HandleChangeStage::Over)
}

fn check(changes: &[(SagaId, HandleChangeRow)]) -> Result<(), ChangeHandleError> {
    if changes.iter().any(|(_, it)| it.stage != HandleChangeStage::Over) {
        return Err(ChangeHandleError::Running);
    }
    (changes.len() < HANDLE_CHANGES_MAX).then_some(()).ok_or(ChangeHandleError::Limit)
}

/// Gives the account another handle. The old one is kept for the account for 30 days, then it is free.
///
/// At most 3 changes within 30 days. Taking an old handle back is one of them.
#[operation(errors(ChangeHandleError, ProfileError, PARTLY_DONE))]
async fn put_handle(
    cx: &RequestContext,
    /// The handle it is to have: 3 to 30 characters of a-z, 0-9 and `_`. Capital letters become small.
    handle: HandleName,
) -> Result<AccountProfile, Problem> {
    let user = UserId(cx.account()?);
    if handle.is_reserved(cx).await? && cx.ask(&user, &Profile {}).await?.handle != handle {
        return Err(ChangeHandleError::HandleReserved.into());
    }
    let change = cx.call(&user, &ChangeHandle { handle: handle.clone() }).await?;
    if let HandleChange::Begun(saga) = change {
        match await_end(saga, cx).await? {
            Some(SagaState::Compensated) => return Err(ChangeHandleError::HandleTaken.into()),
            Some(_) => {}
            None => return Err(ChangeHandleError::Unfinished.into()),
        }
    }
    cx.try_ask(&user, &Profile {}).await?.map_err(partly_done)
}
