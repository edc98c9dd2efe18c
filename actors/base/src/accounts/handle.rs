//! Handle entity, which reserves a name for one account, and the change of an account's handle.

use entity::builtin::prelude::*;

use crate::accounts::account::{Account, HandleOwned};
use crate::accounts::handle_name::HandleName;
use crate::accounts::profile::Profile;
use crate::accounts::types::{
    AccountProfile, ChangeHandleError, FindOwnerError, HANDLE_CHANGES_MAX, HANDLE_KEPT,
    HandleChange, HandleChanged, HandleReserved, ProfileError, RESERVATION_TTL, TakenError, UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done};
use crate::sagas::api::{Saga, SagaId, SagaState, await_end};

/// The owner of a handle.
#[data(json)]
pub struct HandleOwner {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
}

/// The holder of a handle.
#[data]
#[derive(Copy, Default)]
pub enum Holder {
    /// It is free.
    #[default]
    Nobody,
    /// An account is about to own it, or has given it up and may take it back.
    Reserved {
        account: UserId,
        /// From then on it is free.
        until: Time,
    },
    /// An account owns it.
    Owned { account: UserId },
}

#[actor("accounts.handle", key = HandleName, id = 2)]
impl Holder {
    /// Reserves the handle for [`RESERVATION_TTL`] and tells the account [`HandleReserved`]. A repeat
    /// by the same account begins that time anew.
    #[command(1)]
    fn reserve(&mut self, cx: &mut Context, account: UserId) -> Result<(), TakenError> {
        self.check(account, cx.now())?;

        let until = cx.now() + RESERVATION_TTL;
        // An owner who asks again keeps what it owns.
        if !matches!(self, Self::Owned { .. }) {
            *self = Self::Reserved { account, until };
            cx.wake_at(until, &Lapse {});
        }

        cx.send(&account, &HandleReserved {});
        Ok(())
    }

    /// Makes the handle the account's own and tells it [`HandleOwned`]. Succeeds after the reservation
    /// has lapsed too, unless another account came meanwhile; a repeat changes nothing.
    #[command(2)]
    fn confirm(
        &mut self,
        cx: &mut Context,
        /// The account that reserved it.
        account: UserId,
    ) -> Result<(), TakenError> {
        self.check(account, cx.now())?;

        *self = Self::Owned { account };

        cx.send(&account, &HandleOwned {});
        Ok(())
    }

    /// Gives a handle up: it is kept for the account until a time, and free then. Changes nothing if the account does not
    /// own it.
    #[command(4, frees_space)]
    fn release_handle(
        &mut self,
        cx: &mut Context,
        /// The account that owns it.
        account: UserId,
        /// Until when others cannot have it. A time that has passed frees it at once.
        until: Time,
    ) {
        if *self == (Self::Owned { account }) {
            // It needs no wake-up: the next account that wants it looks at the time.
            let is_kept = cx.now() < until;
            *self = if is_kept { Self::Reserved { account, until } } else { Self::Nobody };
        }
    }

    /// Frees a handle whose reservation is over. The handle sends this to itself.
    #[command(3)]
    fn lapse(&mut self, cx: &mut Context) {
        // A later `Reserve` may have moved the end, a `Confirm` made it void.
        if let Self::Reserved { until, .. } = self
            && *until <= cx.now()
        {
            *self = Self::Nobody;
        }
    }

    /// Asks whose the handle is.
    #[query(1, json)]
    fn find_owner(&self, cx: &Context) -> Result<HandleOwner, FindOwnerError> {
        match self {
            Self::Owned { account } => Ok(HandleOwner { user: *account, handle: cx.key() }),
            Self::Nobody | Self::Reserved { .. } => Err(FindOwnerError::Unknown),
        }
    }

    /// Asks for the account that has the handle, or had it last. Links that were shared under a former handle need it.
    #[query(10)]
    fn find_holder(&self, cx: &Context) -> Result<HandleOwner, FindOwnerError> {
        let (Self::Owned { account } | Self::Reserved { account, .. }) = *self else {
            return Err(FindOwnerError::Unknown);
        };
        Ok(HandleOwner { user: account, handle: cx.key() })
    }
}

impl Holder {
    /// Refuses everybody but `account` while the handle is held.
    fn check(&self, account: UserId, now: Time) -> Result<(), TakenError> {
        let is_free = match self {
            Self::Nobody => true,
            Self::Reserved { account: holder, until } => *holder == account || *until <= now,
            Self::Owned { account: holder } => *holder == account,
        };
        is_free.then_some(()).ok_or(TakenError::Taken)
    }
}

// Account entity: changes of its handle.

tables! {
    /// The changes of the handle, by their sagas, as long as they count.
    2: pub HandleChanges "handle_changes": SagaId => HandleChangeRow;
}

/// One change of the handle.
#[data]
pub struct HandleChangeRow {
    /// The handle that the account gives up.
    pub from: HandleName,
    /// The handle that it is to have.
    pub to: HandleName,
    /// Until when `from` is kept for the account, and the change counts.
    pub kept_until: Time,
    /// How far it is.
    pub stage: Stage,
}

/// How far a change of the handle is.
#[data]
#[derive(Copy)]
pub enum Stage {
    /// The account has the old handle, and may own the new one as well.
    Claiming,
    /// The account has the new handle, and may own the old one as well.
    Releasing,
    /// It is over.
    Over,
}

#[handlers(handle)]
impl Account {
    /// Begins to change the handle of the account.
    #[command(8)]
    fn change_handle(
        &mut self,
        cx: &mut Context,
        /// The handle that it is to have.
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
        let row = HandleChangeRow { from, to, kept_until, stage: Stage::Claiming };
        cx.put::<HandleChanges>(&saga, &row);
        Ok(HandleChange::Begun(saga))
    }

    /// Tells an account that it owns the handle that it is to have: it takes it.
    #[command(9)]
    fn switch_handle(&mut self, cx: &mut Context) -> Result<(), ChangeHandleError> {
        let (Self::Active { handle, .. }, Some((saga, change))) = (self, running(cx)) else {
            return Err(ChangeHandleError::NotActive);
        };

        *handle = change.to.clone();
        let row = HandleChangeRow { stage: Stage::Releasing, ..change.clone() };
        cx.put::<HandleChanges>(&saga, &row);

        let HandleChangeRow { from, to, .. } = change;
        cx.publish(&HandleChanged { user: cx.key(), from, to });
        Ok(())
    }

    /// Tells an account that the change of its handle is over: done, if it has taken the new one, otherwise refused.
    #[command(10)]
    fn handle_change_ended(&mut self, cx: &mut Context) {
        let Some((saga, change)) = running(cx) else { return };
        match change.stage {
            // What was refused does not count.
            Stage::Claiming => cx.remove::<HandleChanges>(&saga),
            Stage::Releasing | Stage::Over => {
                cx.put::<HandleChanges>(&saga, &HandleChangeRow { stage: Stage::Over, ..change });
            }
        }
    }
}

/// All changes that are known, oldest first.
pub(super) fn changes(cx: &Context<'_, Account>) -> Vec<(SagaId, HandleChangeRow)> {
    cx.scan_all::<HandleChanges>(HANDLE_CHANGES_MAX + 1)
}

/// The change that is not over. There is one at most.
fn running(cx: &Context<'_, Account>) -> Option<(SagaId, HandleChangeRow)> {
    changes(cx).into_iter().find(|(_, it)| it.stage != Stage::Over)
}

fn check(changes: &[(SagaId, HandleChangeRow)]) -> Result<(), ChangeHandleError> {
    if changes.iter().any(|(_, it)| it.stage != Stage::Over) {
        return Err(ChangeHandleError::Running);
    }
    (changes.len() < HANDLE_CHANGES_MAX).then_some(()).ok_or(ChangeHandleError::Limit)
}

// Change of the caller's handle.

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
