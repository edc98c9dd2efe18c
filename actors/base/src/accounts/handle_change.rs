//! Account entity: changes of its handle.

use entity::{Context, Handle, Never, Table, Time, data};

use crate::accounts::Account;
use crate::accounts::api::{
    ChangeHandle, ChangeHandleError, Confirm, HANDLE_CHANGES_MAX, HANDLE_KEPT, HandleChange,
    HandleChangeEnded, HandleChanged, HandleName, ReleaseHandle, SwitchHandle,
};
use crate::sagas::api::{Saga, SagaId};

/// The changes of the handle, by their sagas, as long as they count.
pub enum HandleChanges {}

impl Table for HandleChanges {
    const NAME: &'static str = "handle_changes";
    const TAG: u8 = 2;
    type Key = SagaId;
    type Row = HandleChangeRow;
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

impl Handle<ChangeHandle> for Account {
    fn handle(
        &mut self,
        change: ChangeHandle,
        cx: &mut Context<'_, Self>,
    ) -> Result<HandleChange, ChangeHandleError> {
        let Self::Active { handle: from, .. } = self else {
            return Err(ChangeHandleError::NotActive);
        };
        let (from, to) = (from.clone(), change.handle);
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
}

impl Handle<SwitchHandle> for Account {
    fn handle(
        &mut self,
        _: SwitchHandle,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), ChangeHandleError> {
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
}

impl Handle<HandleChangeEnded> for Account {
    fn handle(&mut self, _: HandleChangeEnded, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some((saga, change)) = running(cx) else { return Ok(()) };
        match change.stage {
            // What was refused does not count.
            Stage::Claiming => cx.remove::<HandleChanges>(&saga),
            Stage::Releasing | Stage::Over => {
                cx.put::<HandleChanges>(&saga, &HandleChangeRow { stage: Stage::Over, ..change });
            }
        }
        Ok(())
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
