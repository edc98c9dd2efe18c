//! Account entity: change of the password, reset codes, and deletion.

use entity::{Context, Handle, Never, Table, Time, data};

use crate::accounts::account::add_session;
use crate::accounts::admission::check_standing;
use crate::accounts::api::{
    AccountClosed, Admission, ChangePassword, Close, CredentialsError, Digest, HANDLE_KEPT,
    OpenReset, PASSWORD_HASH_BYTES_MAX, PasswordHash, ProfileError, RESET_ATTEMPTS_MAX, RESET_TTL,
    ReleaseHandle, ReplacePasswordHash, Reset, ResetOutcome, SESSIONS_MAX, StartSession, UserId,
};
use crate::accounts::external::release_external_id;
use crate::accounts::handle_change::{HandleChanges, changes};
use crate::accounts::profile::remove_profile;
use crate::accounts::second_factor::{cancel_set_up, remove_second_factor};
use crate::accounts::sessions::publish_end;
use crate::accounts::standing::remove_standing;
use crate::accounts::{Account, Sessions};

/// As [`ChangePassword`], but sessions or access keys may stay.
#[data]
pub struct ChangePasswordKeeping {
    /// The old and the new hash.
    pub change: ChangePassword,
    /// Whether the sessions stay.
    pub keep_sessions: bool,
    /// Whether the access keys stay.
    pub keep_access_keys: bool,
}

/// As [`ChangePasswordKeeping`], and starts a session in the same transaction. Changes nothing if the standing allows none.
#[data(release = 5)]
pub struct ChangePasswordAndLogIn {
    /// The change.
    pub keeping: ChangePasswordKeeping,
    /// The digest of the new token's secret.
    pub digest: Digest,
}

/// As [`Close`], whatever the password is. Changes nothing for an account that is not active.
#[data(release = 5)]
pub struct ForceClose {}

/// An account has another password, by a change or a reset.
#[data]
pub struct PasswordChanged {
    /// The account.
    pub user: UserId,
    /// Whether its access keys stay.
    pub keep_access_keys: bool,
}

/// The code that may set another password; one at most.
pub enum ResetCodes {}

impl Table for ResetCodes {
    const NAME: &'static str = "reset_codes";
    const TAG: u8 = 3;
    type Key = ();
    type Row = ResetCodeRow;
}

/// A reset code.
#[data]
pub struct ResetCodeRow {
    /// The digest of the code.
    pub digest: Digest,
    /// Until when it is valid.
    pub expires_at: Time,
    /// Wrong codes that were tried instead.
    pub failures: u32,
}

impl Handle<ReplacePasswordHash> for Account {
    fn handle(
        &mut self,
        replace: ReplacePasswordHash,
        _: &mut Context<'_, Self>,
    ) -> Result<(), Never> {
        let ReplacePasswordHash { from, to } = replace;
        if let Self::Active { password_hash, .. } = self
            && *password_hash == from
            && to.0.len() <= PASSWORD_HASH_BYTES_MAX
        {
            *password_hash = to;
        }
        Ok(())
    }
}

impl Handle<ChangePassword> for Account {
    fn handle(
        &mut self,
        change: ChangePassword,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), CredentialsError> {
        let keeping =
            ChangePasswordKeeping { change, keep_sessions: false, keep_access_keys: false };
        self.handle(keeping, cx)
    }
}

impl Handle<ChangePasswordKeeping> for Account {
    fn handle(
        &mut self,
        keeping: ChangePasswordKeeping,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), CredentialsError> {
        let ChangePasswordKeeping { change, keep_sessions, keep_access_keys } = keeping;
        let ChangePassword { from, to } = change;
        to.check()?;
        let password_hash = self.password_hash().filter(|it| **it == from);

        *password_hash.ok_or(CredentialsError::Changed)? = to;
        if keep_sessions {
            cancel_pending(cx);
        } else {
            end_sessions(cx);
        }

        cx.publish(&PasswordChanged { user: cx.key(), keep_access_keys });
        Ok(())
    }
}

impl Handle<ChangePasswordAndLogIn> for Account {
    fn handle(
        &mut self,
        change: ChangePasswordAndLogIn,
        cx: &mut Context<'_, Self>,
    ) -> Result<Admission, CredentialsError> {
        if let Err(denial) = check_standing(cx) {
            return Ok(Admission::Denied(denial));
        }
        self.handle(change.keeping, cx)?;
        let start = StartSession { digest: change.digest, label: String::new() };
        Ok(Admission::Started(add_session(start, cx)))
    }
}

impl Handle<OpenReset> for Account {
    fn handle(
        &mut self,
        open: OpenReset,
        cx: &mut Context<'_, Self>,
    ) -> Result<Time, ProfileError> {
        self.password_hash().ok_or(ProfileError::Unknown)?;

        let expires_at = cx.now() + RESET_TTL;
        let row = ResetCodeRow { digest: open.digest, expires_at, failures: 0 };
        cx.put::<ResetCodes>(&(), &row);
        Ok(expires_at)
    }
}

impl Handle<Reset> for Account {
    fn handle(
        &mut self,
        reset: Reset,
        cx: &mut Context<'_, Self>,
    ) -> Result<ResetOutcome, CredentialsError> {
        reset.to.check()?;
        let code = cx.get::<ResetCodes>(&()).filter(|it| cx.now() < it.expires_at);
        let (Some(code), Some(password_hash)) = (code, self.password_hash()) else {
            return Ok(ResetOutcome::Wrong);
        };

        if code.digest.is(&reset.digest) {
            *password_hash = reset.to;
            end_sessions(cx);
            cx.publish(&PasswordChanged { user: cx.key(), keep_access_keys: false });
            return Ok(ResetOutcome::Done);
        }
        match code.failures + 1 {
            RESET_ATTEMPTS_MAX.. => cx.remove::<ResetCodes>(&()),
            failures => cx.put::<ResetCodes>(&(), &ResetCodeRow { failures, ..code }),
        }
        Ok(ResetOutcome::Wrong)
    }
}

impl Handle<Close> for Account {
    fn handle(&mut self, close: Close, cx: &mut Context<'_, Self>) -> Result<(), CredentialsError> {
        let handle = match self {
            Self::Active { handle, password_hash, .. } if *password_hash == close.password_hash => {
                handle.clone()
            }
            Self::Active { .. } | Self::Nobody | Self::Opening { .. } | Self::Refused { .. } => {
                return Err(CredentialsError::Changed);
            }
        };

        *self = Self::Nobody;
        remove_sessions(cx);
        remove_profile(cx);
        remove_second_factor(cx);
        remove_standing(cx);
        release_external_id(cx);
        for (saga, _) in changes(cx) {
            cx.remove::<HandleChanges>(&saga);
        }

        let (user, until) = (cx.key(), cx.now() + HANDLE_KEPT);
        cx.send(&handle, &ReleaseHandle { account: user, until });
        cx.publish(&AccountClosed { user, handle });
        Ok(())
    }
}

impl Handle<ForceClose> for Account {
    fn handle(&mut self, _: ForceClose, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(password_hash) = self.password_hash().cloned() {
            self.handle(Close { password_hash }, cx).expect("it is the account's own hash");
        }
        Ok(())
    }
}

impl Account {
    /// The password hash of an active account.
    pub(super) fn password_hash(&mut self) -> Option<&mut PasswordHash> {
        match self {
            Self::Active { password_hash, .. } => Some(password_hash),
            Self::Nobody | Self::Opening { .. } | Self::Refused { .. } => None,
        }
    }
}

impl PasswordHash {
    fn check(&self) -> Result<(), CredentialsError> {
        match self.0.len() {
            0..=PASSWORD_HASH_BYTES_MAX => Ok(()),
            bytes => Err(CredentialsError::PasswordHashSize { bytes: bytes as u64 }),
        }
    }
}

/// Ends all that the old password has opened: sessions, and what is pending.
pub(super) fn end_sessions(cx: &mut Context<'_, Account>) {
    remove_sessions(cx);
    publish_end(None, cx);
}

fn remove_sessions(cx: &mut Context<'_, Account>) {
    for (session, _) in cx.scan_all::<Sessions>(SESSIONS_MAX) {
        cx.remove::<Sessions>(&session);
    }
    cancel_pending(cx);
}

/// Voids the reset code, and a second factor that is not confirmed.
fn cancel_pending(cx: &mut Context<'_, Account>) {
    cx.remove::<ResetCodes>(&());
    cancel_set_up(cx);
}
