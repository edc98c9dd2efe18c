//! Account entity: the standing, which decides whether an account may be used.
//!
//! An account that is not [`Standing::Active`] has no sessions, starts none, and has no profile for others. The
//! gateway accepts access keys only of accounts with a profile.

use entity::{Answer, Context, Handle, Table, data};

use crate::accounts::Account;
use crate::accounts::api::{Open, OpenError, Opened, ProfileError, UserId, UserProfile};
use crate::accounts::credentials::end_sessions;

/// Whether an account may be used.
#[data]
#[derive(Copy)]
pub enum Standing {
    /// It may be used.
    Active,
    /// It waits for the approval of a moderator.
    Pending,
    /// A moderator has suspended it.
    Suspended,
}

/// Sets the standing. Any but `Active` ends all sessions. A repeat changes nothing.
///
/// It has no route: the operation that sends it checks that its caller is a moderator.
#[data]
pub struct SetStanding {
    /// The standing that the account is to have.
    pub standing: Standing,
}

/// As [`Open`], but a new account is [`Standing::Pending`]. An account that was opened before keeps its standing.
#[data]
pub struct OpenPending {
    /// Handle and password hash.
    pub open: Open,
}

/// Asks for the standing.
#[data]
pub struct ReadStanding {}

/// Asks for the profile whatever the standing is. For moderators.
#[data]
pub struct InspectAccount {}

/// An account as moderators see it.
#[data(version = 2)]
pub struct InspectedAccount {
    /// Its profile.
    pub profile: UserProfile,
    /// Its standing.
    pub standing: Standing,
}

/// An account has another standing. For an account that begins as `Pending`, this follows `accounts.opened`.
#[data]
pub struct StandingChanged {
    /// The account.
    pub user: UserId,
    /// Its standing from now on.
    pub standing: Standing,
}

/// The standing: one row at most, and none for [`Standing::Active`].
pub enum Standings {}

impl Table for Standings {
    const NAME: &'static str = "standings";
    const TAG: u8 = 6;
    type Key = ();
    type Row = Standing;
}

impl Handle<SetStanding> for Account {
    fn handle(&mut self, set: SetStanding, cx: &mut Context<'_, Self>) -> Result<(), ProfileError> {
        let SetStanding { standing } = set;
        if self.answer(ReadStanding {}, cx)? == standing {
            return Ok(());
        }

        match standing {
            Standing::Active => cx.remove::<Standings>(&()),
            Standing::Pending | Standing::Suspended => {
                cx.put::<Standings>(&(), &standing);
                end_sessions(cx);
            }
        }

        cx.publish(&StandingChanged { user: cx.key(), standing });
        Ok(())
    }
}

impl Handle<OpenPending> for Account {
    fn handle(
        &mut self,
        pending: OpenPending,
        cx: &mut Context<'_, Self>,
    ) -> Result<Opened, OpenError> {
        let opened = self.handle(pending.open, cx)?;
        if opened == Opened::Now {
            cx.put::<Standings>(&(), &Standing::Pending);
        }
        Ok(opened)
    }
}

impl Answer<ReadStanding> for Account {
    fn answer(&self, _: ReadStanding, view: &Context<'_, Self>) -> Result<Standing, ProfileError> {
        let Self::Active { .. } = self else { return Err(ProfileError::Unknown) };
        Ok(standing(view))
    }
}

impl Answer<InspectAccount> for Account {
    fn answer(
        &self,
        _: InspectAccount,
        view: &Context<'_, Self>,
    ) -> Result<InspectedAccount, ProfileError> {
        Ok(InspectedAccount { profile: self.whole_profile(view)?, standing: standing(view) })
    }
}

/// The standing of the account.
pub(super) fn standing(cx: &Context<'_, Account>) -> Standing {
    cx.get::<Standings>(&()).unwrap_or(Standing::Active)
}

/// Removes the standing, because the account is deleted or was refused.
pub(super) fn remove_standing(cx: &mut Context<'_, Account>) {
    if standing(cx) != Standing::Active {
        cx.remove::<Standings>(&());
    }
}
