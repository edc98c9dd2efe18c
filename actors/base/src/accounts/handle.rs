//! Handle entity: reserves a name for one account.

use entity::{Answer, Context, Entity, Handle, Never, Time, data};

use crate::accounts::api::{
    FindOwnerError, HandleName, HandleOwned, HandleReserved, Handles, RESERVATION_TTL, TakenError,
    UserId,
};

/// Reserves the handle for [`RESERVATION_TTL`] and tells the account [`HandleReserved`]. A repeat
/// by the same account begins that time anew.
#[data]
pub struct Reserve {
    /// For whom.
    pub account: UserId,
}

/// Makes the handle the account's own and tells it [`HandleOwned`]. Succeeds after the reservation
/// has lapsed too, unless another account came meanwhile; a repeat changes nothing.
#[data]
pub struct Confirm {
    /// The account that reserved it.
    pub account: UserId,
}

/// Gives a handle up: it is kept for the account until a time, and free then. Changes nothing if the account does not
/// own it.
#[data]
pub struct ReleaseHandle {
    /// The account that owns it.
    pub account: UserId,
    /// Until when others cannot have it. A time that has passed frees it at once.
    pub until: Time,
}

/// Frees a handle whose reservation is over. The handle sends this to itself.
#[data]
pub struct Lapse {}

/// Asks whose the handle is.
#[data]
pub struct FindOwner {}

/// The owner of a handle.
#[data]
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
        /// Who.
        account: UserId,
        /// From then on it is free.
        until: Time,
    },
    /// An account owns it.
    Owned {
        /// Whose.
        account: UserId,
    },
}

impl Entity for Holder {
    type Kind = Handles;
    type Tables = ();
}

impl Handle<Reserve> for Holder {
    fn handle(&mut self, reserve: Reserve, cx: &mut Context<'_, Self>) -> Result<(), TakenError> {
        let Reserve { account } = reserve;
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
}

impl Handle<Confirm> for Holder {
    fn handle(&mut self, confirm: Confirm, cx: &mut Context<'_, Self>) -> Result<(), TakenError> {
        let Confirm { account } = confirm;
        self.check(account, cx.now())?;

        *self = Self::Owned { account };

        cx.send(&account, &HandleOwned {});
        Ok(())
    }
}

impl Handle<ReleaseHandle> for Holder {
    fn handle(&mut self, release: ReleaseHandle, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let ReleaseHandle { account, until } = release;
        if *self == (Self::Owned { account }) {
            // It needs no wake-up: the next account that wants it looks at the time.
            let is_kept = cx.now() < until;
            *self = if is_kept { Self::Reserved { account, until } } else { Self::Nobody };
        }
        Ok(())
    }
}

impl Handle<Lapse> for Holder {
    fn handle(&mut self, _: Lapse, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        // A later `Reserve` may have moved the end, a `Confirm` made it void.
        if let Self::Reserved { until, .. } = self
            && *until <= cx.now()
        {
            *self = Self::Nobody;
        }
        Ok(())
    }
}

impl Answer<FindOwner> for Holder {
    fn answer(
        &self,
        _: FindOwner,
        view: &Context<'_, Self>,
    ) -> Result<HandleOwner, FindOwnerError> {
        match self {
            Self::Owned { account } => Ok(HandleOwner { user: *account, handle: view.key() }),
            Self::Nobody | Self::Reserved { .. } => Err(FindOwnerError::Unknown),
        }
    }
}

/// Asks for the account that has the handle, or had it last. Links that were shared under a former handle need it.
#[data]
pub struct FindHolder {}

impl Answer<FindHolder> for Holder {
    fn answer(
        &self,
        _: FindHolder,
        view: &Context<'_, Self>,
    ) -> Result<HandleOwner, FindOwnerError> {
        let (Self::Owned { account } | Self::Reserved { account, .. }) = *self else {
            return Err(FindOwnerError::Unknown);
        };
        Ok(HandleOwner { user: account, handle: view.key() })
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
