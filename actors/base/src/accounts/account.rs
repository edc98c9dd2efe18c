//! Account entity: password, sessions, profile, second factor, standing and deletion. Handle entity: the owner of a
//! name.

use std::time::Duration;

use entity::builtin::prelude::*;
use entity::search::{Document, RelatedRows, Searchable};
use entity::{Command, Kind};

use crate::accounts::handle_name::HandleName;
use crate::accounts::profile::{
    AboutRow, Abouts, Names, PatchProfile, ProfileLink, ProfileRow, PutProfile, UserProfile,
    trimmed_text,
};
use crate::accounts::second_factor::{
    CodeDigest, FactorCodeOutcome, SecondFactor, SecondFactorView, SecondFactors, TotpKey,
};
use crate::accounts::token::{Token, TokenDigest, TokenSecret};
use crate::accounts::types::{
    AccountClosed, AccountCustomChanged, AccountNameChanged, AccountOpened, AccountProfile,
    AccountStatus, AdmissionError, ChangePassword, Close, CredentialsError, EndSessionError,
    FactorCodeError, FindOwnerError, HANDLE_CHANGES_MAX, HANDLE_KEPT, LABEL_CHARS_MAX, Open,
    OpenAccountOutcome, OpenError, OwnSessionError, PASSWORD_HASH_BYTES_MAX, PasswordHash,
    ProfileError, PutProfileError, RESERVATION_TTL, RESET_ATTEMPTS_MAX, RESET_TTL,
    ReleaseExternalId, ResetOutcome, SESSION_TTL, SESSIONS_MAX, SecondFactorError, SessionId,
    SessionList, SessionView, StartSessionError, TakenError, UserExternalId, UserId,
    VerifySessionError,
};
use crate::sagas::api::SagaId;
use crate::version::{field, is_outdated};

type Cx<'a> = Context<'a, Account>;

/// An account, from its reservation to its deletion.
#[data(json)]
#[derive(Default)]
pub enum Account {
    /// It was never opened, or it was deleted.
    #[default]
    Nobody,
    /// It is acquiring its handle: it waits for the answer to a [`Reserve`] or a [`Confirm`].
    Opening {
        /// The handle it is to have.
        handle: HandleName,
        /// The hash that a password is verified against.
        password_hash: PasswordHash,
    },
    /// It has an owner.
    Active {
        handle: HandleName,
        /// The hash that a password is verified against.
        password_hash: PasswordHash,
        /// When it became active.
        created_at: Time,
    },
    /// Its handle was taken.
    Refused {
        /// The handle it was to have.
        handle: HandleName,
    },
}

tables! {
    /// The account's sessions, oldest first. Expired ones stay until the next one starts.
    1: pub Sessions "sessions": SessionId => Session;
    /// The code that may set another password; one at most.
    3: pub ResetCodes "reset_codes": () => ResetCodeRow;
    /// The standing: one row at most, and none for [`Standing::Active`].
    6: pub Standings "standings": () => Standing;
}

event! {
    PasswordChanged "accounts.password_changed"
    SessionsEnded "accounts.sessions_ended"
    LockChanged "accounts.lock_changed"
    StandingChanged "accounts.standing_changed"
}

#[data]
pub struct Session {
    /// The digest of the token's secret.
    pub digest: TokenDigest,
    /// The name that its owner sees, at most [`LABEL_CHARS_MAX`] characters.
    pub label: String,
    pub created_at: Time,
    pub expires_at: Time,
}

/// Starts a session. Beyond [`SESSIONS_MAX`] of them the oldest ends. Refused if the password alone is not enough: see
/// [`AdmitSession`].
#[data]
pub struct StartSession {
    /// The digest of the token's secret.
    pub digest: TokenDigest,
    /// The name that its owner sees, at most [`LABEL_CHARS_MAX`] characters.
    pub label: String,
}

#[actor(
    "accounts.account", key = UserId, id = 1, tables(Sessions, HandleChanges, ResetCodes, Names,
    Abouts, Standings, SecondFactors, ExternalIdRows), handlers(external, handle)
)]
impl Account {
    #[command(1)]
    pub(super) fn open(
        &mut self,
        open: Open,
        cx: &mut Context,
    ) -> Result<OpenAccountOutcome, OpenError> {
        match self.handle_name() {
            Some(handle) if *handle == open.handle => return Ok(OpenAccountOutcome::Before),
            Some(_) => return Err(OpenError::OtherHandle),
            None => open.check()?,
        }

        let Open { handle, password_hash } = open;
        *self = Self::Opening { handle: handle.clone(), password_hash };

        cx.send_or(&handle, &Reserve { account: cx.key() }, &HandleTaken {});
        Ok(OpenAccountOutcome::Now)
    }

    /// Reply to [`Reserve`]: the account confirms the reservation. A repeat changes nothing.
    #[command(2)]
    fn handle_reserved(&mut self, cx: &mut Context) {
        if let Self::Opening { handle, .. } = self {
            cx.send_or(handle, &Confirm { account: cx.key() }, &HandleTaken {});
        }
    }

    /// Reply to [`Confirm`]: the account becomes active. A repeat changes nothing.
    #[command(3)]
    fn handle_owned(&mut self, cx: &mut Context) {
        if let Self::Opening { handle, password_hash } = self.clone() {
            *self = Self::Active { handle: handle.clone(), password_hash, created_at: cx.now() };
            cx.publish(&AccountOpened { user: cx.key(), handle });
            if let Some(custom) = cx.get::<Names>(&()).and_then(|it| it.custom) {
                cx.publish(&AccountCustomChanged { user: cx.key(), custom: Some(custom) });
            }
            if standing(cx) == Standing::Pending {
                cx.publish(&StandingChanged { user: cx.key(), standing: Standing::Pending });
            }
        }
    }

    /// The [`Reserve`] or [`Confirm`] was refused, so the account is refused permanently.
    #[command(4)]
    fn handle_taken(&mut self, cx: &mut Context) {
        if let Self::Opening { handle, .. } = self.clone() {
            *self = Self::Refused { handle };
            if cx.get::<Names>(&()).is_some() {
                cx.remove::<Names>(&());
            }
            remove_standing(cx);
            release_external_id(cx);
        }
    }

    #[command(5, frees_space)]
    fn start_session(
        &mut self,
        start: StartSession,
        cx: &mut Context,
    ) -> Result<SessionId, StartSessionError> {
        self.check(&start)?;
        if !is_password_enough(cx) {
            return Err(StartSessionError::NotActive);
        }
        Ok(add_session(start, cx))
    }

    /// Ends a session: its token proves nothing any more.
    #[command(6, frees_space, json)]
    fn end_session(
        &mut self,
        cx: &mut Context,
        /// Which session.
        session: SessionId,
    ) -> Result<(), EndSessionError> {
        let row = cx.get::<Sessions>(&session).ok_or(EndSessionError::Unknown)?;
        remove_session(session, &row, cx);
        publish_end(Some(&row), cx);
        Ok(())
    }

    #[query(1)]
    fn status(&self) -> AccountStatus {
        match self {
            Self::Nobody => AccountStatus::Nobody,
            Self::Opening { .. } => AccountStatus::Opening,
            Self::Active { .. } => AccountStatus::Active,
            Self::Refused { .. } => AccountStatus::Refused,
        }
    }

    /// Reads the password hash. Never leaves the cluster.
    #[query(2)]
    fn credentials(&self) -> Result<PasswordHash, ProfileError> {
        match self {
            Self::Active { password_hash, .. } => Ok(password_hash.clone()),
            Self::Nobody | Self::Opening { .. } | Self::Refused { .. } => {
                Err(ProfileError::Unknown)
            }
        }
    }

    /// Checks that a token belongs to a session that has not expired or ended.
    #[query(3)]
    fn verify_session(
        &self,
        cx: &Context,
        /// The session that the token names.
        session: SessionId,
        /// The digest of the token's secret.
        digest: TokenDigest,
    ) -> Result<(), VerifySessionError> {
        let session = cx.get::<Sessions>(&session);
        let proved =
            session.filter(|it| it.is_in_force(cx.now())).is_some_and(|it| it.digest.is(&digest));
        proved.then_some(()).ok_or(VerifySessionError::Invalid)
    }

    /// Lists the unexpired sessions, oldest first.
    #[query(5)]
    fn list_sessions(&self, cx: &Context) -> SessionList {
        let sessions = cx.scan_all::<Sessions>(SESSIONS_MAX).into_iter();
        let in_force = sessions.filter(|(_, it)| it.is_in_force(cx.now()));
        SessionList { sessions: in_force.map(|(session, it)| it.view(session)).collect() }
    }

    /// Starts a session if the standing allows it and the proof satisfies the second factor.
    #[command(18, frees_space)]
    fn admit_session(
        &mut self,
        cx: &mut Context,
        start: StartSession,
        /// The client's credentials besides the password.
        proof: SecondCredential,
    ) -> Result<SessionAdmission, StartSessionError> {
        self.check(&start)?;
        if let Err(denial) = check_standing(cx) {
            return Ok(SessionAdmission::Denied(denial));
        }

        if has_second_factor(cx) {
            match proof {
                SecondCredential::None => {
                    return Ok(SessionAdmission::Denied(AdmissionError::SecondFactorRequired));
                }
                SecondCredential::Session => {}
                SecondCredential::Code(code) => {
                    if let Err(refusal) = use_code(&code, cx) {
                        return Ok(SessionAdmission::CodeRefused(refusal));
                    }
                }
            }
        }
        Ok(SessionAdmission::Started(add_session(start, cx)))
    }

    /// As [`AdmitSession`]. Changes nothing and returns `None` if the password hash has changed meanwhile.
    #[command(41, frees_space)]
    #[data(release = 5)]
    fn admit_with_password(
        &mut self,
        cx: &mut Context,
        admit: AdmitSession,
        /// The hash that the client's password was verified against.
        password_hash: PasswordHash,
    ) -> Result<Option<SessionAdmission>, StartSessionError> {
        if self.password_hash().is_some_and(|it| *it != password_hash) {
            return Ok(None);
        }
        self.admit_session(cx, admit.start, admit.proof).map(Some)
    }

    /// Replaces the password hash by another one of the same password. Changes nothing if that is
    /// no longer `from`.
    #[command(7, frees_space)]
    fn replace_password_hash(&mut self, _: &mut Context, from: PasswordHash, to: PasswordHash) {
        if let Self::Active { password_hash, .. } = self
            && *password_hash == from
            && to.0.len() <= PASSWORD_HASH_BYTES_MAX
        {
            *password_hash = to;
        }
    }

    #[command(11, frees_space)]
    fn change_password(
        &mut self,
        change: ChangePassword,
        cx: &mut Context,
    ) -> Result<(), CredentialsError> {
        self.change_password_keeping(cx, change, false, false)
    }

    /// As [`ChangePassword`], but sessions or access keys may stay.
    #[command(19, frees_space)]
    fn change_password_keeping(
        &mut self,
        cx: &mut Context,
        change: ChangePassword,
        keep_sessions: bool,
        keep_access_keys: bool,
    ) -> Result<(), CredentialsError> {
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

    /// As [`ChangePasswordKeeping`], and starts a session in the same transaction. Changes nothing if the standing allows none.
    #[command(38, frees_space)]
    #[data(release = 5)]
    fn change_password_and_log_in(
        &mut self,
        cx: &mut Context,
        keeping: ChangePasswordKeeping,
        /// The digest of the new token's secret.
        digest: TokenDigest,
    ) -> Result<SessionAdmission, CredentialsError> {
        if let Err(denial) = check_standing(cx) {
            return Ok(SessionAdmission::Denied(denial));
        }
        let ChangePasswordKeeping { change, keep_sessions, keep_access_keys } = keeping;
        self.change_password_keeping(cx, change, keep_sessions, keep_access_keys)?;
        let start = StartSession { digest, label: String::new() };
        Ok(SessionAdmission::Started(add_session(start, cx)))
    }

    /// Makes a code valid for [`RESET_TTL`]; an earlier one is void. Returns when it expires.
    #[command(12, frees_space)]
    fn open_reset(
        &mut self,
        cx: &mut Context,
        /// The digest of the code.
        digest: TokenDigest,
    ) -> Result<Time, ProfileError> {
        self.password_hash().ok_or(ProfileError::Unknown)?;

        let expires_at = cx.now() + RESET_TTL;
        let row = ResetCodeRow { digest, expires_at, failures: 0 };
        cx.put::<ResetCodes>(&(), &row);
        Ok(expires_at)
    }

    /// Replaces the password and ends all sessions and access keys, if the code is right.
    #[command(13, frees_space)]
    fn reset(
        &mut self,
        cx: &mut Context,
        /// The digest of the code.
        digest: TokenDigest,
        /// The hash of the new password.
        to: PasswordHash,
    ) -> Result<ResetOutcome, CredentialsError> {
        to.check()?;
        let code = cx.get::<ResetCodes>(&()).filter(|it| cx.now() < it.expires_at);
        let (Some(code), Some(password_hash)) = (code, self.password_hash()) else {
            return Ok(ResetOutcome::Wrong);
        };

        if code.digest.is(&digest) {
            *password_hash = to;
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

    #[command(14, frees_space)]
    fn close(&mut self, close: Close, cx: &mut Context) -> Result<(), CredentialsError> {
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

    /// As [`Close`], whatever the password is. Changes nothing for an account that is not active.
    #[command(39, frees_space)]
    #[data(release = 5)]
    fn force_close(&mut self, cx: &mut Context) {
        if let Some(password_hash) = self.password_hash().cloned() {
            self.close(Close { password_hash }, cx).expect("it is the account's own hash");
        }
    }

    /// Starts a session for which an application vouches, so it needs no second factor. It cannot be rotated.
    #[command(34, frees_space)]
    fn start_short_session(
        &mut self,
        cx: &mut Context,
        start: StartSession,
        /// How long it lasts, up to [`SHORT_TTL_MAX`].
        ttl_seconds: u32,
    ) -> Result<SessionId, StartSessionError> {
        self.check(&start)?;
        if standing(cx) != Standing::Active {
            return Err(StartSessionError::NotActive);
        }

        // Gateways read the expiry from the id, so the id is backdated.
        let ttl = Duration::from_secs(ttl_seconds.into()).min(SHORT_TTL_MAX);
        let session = SessionId(Id::random(cx.now() + ttl - SESSION_TTL, cx.entropy()));
        Ok(store_session(session, start, cx.now(), cx))
    }

    /// Gives a session a new id, token and lifetime.
    #[command(35, frees_space)]
    fn rotate_session(
        &mut self,
        cx: &mut Context,
        session: SessionId,
        /// The digest of the new token's secret.
        digest: TokenDigest,
    ) -> Result<SessionId, OwnSessionError> {
        let old = cx.get::<Sessions>(&session).filter(|it| cx.now() < it.expires_at);
        let old = old.ok_or(OwnSessionError::Missing)?;
        if is_replaced(session, &old) || old.expires_at.since(old.created_at) <= SHORT_TTL_MAX {
            return Err(OwnSessionError::NotRefreshable);
        }

        remove_session(session, &old, cx);
        // An expiry before that of the id marks the row as replaced, also in its last minute.
        let expires_at = (cx.now() + ROTATION_GRACE).min(old.expires_at - Duration::from_micros(1));
        cx.put::<Sessions>(&session, &Session { expires_at, ..old.clone() });
        cx.wake_at(expires_at, &ExpireSession(session));
        let (next, start) = (SessionId(cx.id()), StartSession { digest, label: old.label });
        Ok(store_session(next, start, old.created_at, cx))
    }

    #[command(36, frees_space)]
    fn expire_session(&mut self, expire: ExpireSession, cx: &mut Context) {
        cx.remove::<Sessions>(&expire.0);
    }

    #[command(37, frees_space)]
    fn end_all_sessions(&mut self, cx: &mut Context) {
        end_sessions(cx);
    }

    /// Sets the standing. Any but `Active` ends all sessions. A repeat changes nothing.
    ///
    /// It has no route: the operation that sends it checks that its caller is a moderator.
    #[command(16)]
    fn set_standing(&mut self, cx: &mut Context, standing: Standing) -> Result<(), ProfileError> {
        if self.read_standing(cx)? == standing {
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

    /// As [`Open`], but a new account is [`Standing::Pending`]. An account that was opened before keeps its standing.
    #[command(17)]
    fn open_pending(
        &mut self,
        cx: &mut Context,
        open: Open,
    ) -> Result<OpenAccountOutcome, OpenError> {
        let opened = self.open(open, cx)?;
        if opened == OpenAccountOutcome::Now {
            cx.put::<Standings>(&(), &Standing::Pending);
        }
        Ok(opened)
    }

    #[query(7)]
    fn read_standing(&self, cx: &Context) -> Result<Standing, ProfileError> {
        let Self::Active { .. } = self else { return Err(ProfileError::Unknown) };
        Ok(standing(cx))
    }

    /// Reads the profile regardless of the account's status. For moderators.
    #[query(8)]
    fn inspect_account(&self, cx: &Context) -> Result<InspectedAccount, ProfileError> {
        Ok(InspectedAccount { profile: self.whole_profile(cx)?, standing: standing(cx) })
    }

    /// Deletes a pending account, and frees its handle at once: it was never shown. Changes nothing for other accounts.
    #[command(30, frees_space)]
    fn reject_account(&mut self, cx: &mut Context) {
        if standing(cx) == Standing::Pending {
            self.close_and_free_handle(cx);
        }
    }

    #[command(15)]
    fn put_profile(&mut self, put: PutProfile, cx: &mut Context) -> Result<(), PutProfileError> {
        let Self::Active { .. } = self else { return Err(PutProfileError::NotActive) };
        put.check()?;

        let PutProfile { display_name, about, avatar, links, is_locked } = put;
        let display_name = trimmed_text(display_name);
        announce_name(display_name.as_deref(), avatar, cx);
        let ProfileRow { is_locked: was_locked, banner, custom, .. } =
            cx.get::<Names>(&()).unwrap_or_default();
        if was_locked != is_locked {
            lock_changed(is_locked, cx);
        }
        cx.put::<Names>(&(), &ProfileRow { display_name, avatar, banner, is_locked, custom });
        let trim = |ProfileLink { label, url }| ProfileLink {
            label: label.trim().to_owned(),
            url: url.trim().to_owned(),
        };
        let links = links.into_iter().map(trim).collect();
        cx.put::<Abouts>(&(), &AboutRow { about: trimmed_text(about), links });
        Ok(())
    }

    #[command(31)]
    fn patch_profile(
        &mut self,
        patch: PatchProfile,
        cx: &mut Context,
    ) -> Result<UserProfile, PutProfileError> {
        let old = self.whole_profile(cx).or(Err(PutProfileError::NotActive))?;
        let current = || {
            vec![
                field("display_name", &old.display_name),
                field("about", &old.about),
                field("avatar", &old.avatar),
                field("banner", &old.banner),
                field("links", &old.links),
                field("is_locked", &old.is_locked),
                field("custom", &old.custom),
            ]
        };
        if is_outdated(patch.if_match.as_deref(), current) {
            return Err(PutProfileError::Outdated);
        }

        let put = PutProfile {
            display_name: patch.display_name.unwrap_or(old.display_name),
            about: patch.about.unwrap_or(old.about),
            avatar: patch.avatar.unwrap_or(old.avatar),
            links: patch.links.map_or(old.links, Option::unwrap_or_default),
            is_locked: patch.is_locked.map_or(old.is_locked, Option::unwrap_or_default),
        };
        self.put_profile(put, cx)?;
        if patch.banner.is_some() || patch.custom.is_some() {
            let banner = patch.banner.unwrap_or(old.banner);
            let custom = patch.custom.unwrap_or(old.custom);
            let names = cx.get::<Names>(&()).expect("it was just written");
            if custom != names.custom {
                cx.publish(&AccountCustomChanged { user: cx.key(), custom: custom.clone() });
            }
            cx.put::<Names>(&(), &ProfileRow { banner, custom, ..names });
        }
        Ok(self.whole_profile(cx).expect("the account is active"))
    }

    /// Returns the public profile. A pending or suspended account is unknown.
    #[query(4)]
    fn profile(&self, cx: &Context) -> Result<AccountProfile, ProfileError> {
        check_shown(cx)?;
        self.short_profile(cx)
    }

    /// Asks for the whole profile.
    #[query(6, json)]
    fn read_profile(&self, cx: &Context) -> Result<UserProfile, ProfileError> {
        check_shown(cx)?;
        self.whole_profile(cx)
    }

    /// Publishes the lock of the account, if it has one.
    #[command(50)]
    #[data(release = 5)]
    fn announce_lock(&mut self, cx: &mut Context) {
        if cx.get::<Names>(&()).is_some_and(|it| it.is_locked) {
            lock_changed(true, cx);
        }
    }

    /// Stores the key of a second factor, which is off until it is confirmed. Replaces a key that was never confirmed.
    #[command(20)]
    fn begin_second_factor(
        &mut self,
        cx: &mut Context,
        key: TotpKey,
    ) -> Result<(), SecondFactorError> {
        let Self::Active { .. } = self else { return Err(SecondFactorError::NotActive) };
        if has_second_factor(cx) {
            return Err(SecondFactorError::On);
        }

        cx.put::<SecondFactors>(&(), &SecondFactor::new(&key));
        Ok(())
    }

    /// Replaces the recovery codes and turns the second factor on, if the code is right.
    #[command(21)]
    fn issue_recovery_codes(
        &mut self,
        cx: &mut Context,
        /// A code of the second factor.
        code: CodeDigest,
        /// Digests of the new codes, at most `RECOVERY_CODES_MAX`.
        digests: Vec<TokenDigest>,
        /// Whether the second factor has to be on already; otherwise it has to be unconfirmed.
        is_renewal: bool,
    ) -> Result<FactorCodeOutcome, SecondFactorError> {
        let mut factor = cx.get::<SecondFactors>(&()).ok_or(SecondFactorError::Off)?;
        if factor.is_on != is_renewal {
            return Err(if factor.is_on { SecondFactorError::On } else { SecondFactorError::Off });
        }

        let used = factor.use_code(&code, cx.now());
        if used.is_ok() {
            (factor.is_on, factor.recovery_codes) = (true, digests);
        }
        cx.put::<SecondFactors>(&(), &factor);
        Ok(used.map_or_else(FactorCodeOutcome::Refused, |()| FactorCodeOutcome::Accepted))
    }

    /// Removes the second factor with its recovery codes. A repeat changes nothing.
    #[command(22, frees_space)]
    fn remove_second_factor(&mut self, cx: &mut Context) {
        remove_second_factor(cx);
    }

    /// Asks whether the account has a second factor.
    #[query(9, json)]
    fn read_second_factor(&self, cx: &Context) -> SecondFactorView {
        let factor = cx.get::<SecondFactors>(&());
        let (is_on, left) = factor.map_or((false, 0), |it| (it.is_on, it.recovery_codes.len()));
        SecondFactorView { is_on, recovery_codes_left: left as u64 }
    }
}

impl Account {
    /// The handle that the account owns or has requested.
    fn handle_name(&self) -> Option<&HandleName> {
        match self {
            Self::Nobody => None,
            Self::Opening { handle, .. }
            | Self::Active { handle, .. }
            | Self::Refused { handle } => Some(handle),
        }
    }

    fn check(&self, start: &StartSession) -> Result<(), StartSessionError> {
        let Self::Active { .. } = self else { return Err(StartSessionError::NotActive) };
        check_label(&start.label)
    }
}

/// Stores a session that was checked.
fn add_session(start: StartSession, cx: &mut Cx<'_>) -> SessionId {
    let session = SessionId(cx.id());
    store_session(session, start, cx.now(), cx)
}

/// Stores a session under an id, and evicts the [`surplus`] ones.
fn store_session(
    session: SessionId,
    start: StartSession,
    created_at: Time,
    cx: &mut Cx<'_>,
) -> SessionId {
    for session in surplus(cx.scan_all::<Sessions>(SESSIONS_MAX), cx.now()) {
        cx.remove::<Sessions>(&session);
    }
    let StartSession { digest, label } = start;
    let expires_at = session.expires_at();
    cx.put::<Sessions>(&session, &Session { digest, label, created_at, expires_at });
    session
}

/// Checks the label of a session before anything changes.
pub(super) fn check_label(label: &str) -> Result<(), StartSessionError> {
    match label.chars().count() {
        0..=LABEL_CHARS_MAX => Ok(()),
        chars => Err(StartSessionError::LabelSize { chars: chars as u64 }),
    }
}

impl Open {
    fn check(&self) -> Result<(), OpenError> {
        match self.password_hash.0.len() {
            0..=PASSWORD_HASH_BYTES_MAX => Ok(()),
            bytes => Err(OpenError::PasswordHashSize { bytes: bytes as u64 }),
        }
    }
}

impl Session {
    fn is_in_force(&self, now: Time) -> bool {
        now < self.expires_at
    }

    fn view(self, session: SessionId) -> SessionView {
        let Self { digest: _, label, created_at, expires_at } = self;
        SessionView { session, label, created_at, expires_at }
    }
}

/// The sessions to remove before another one starts: the expired ones, and when all others are still
/// [`SESSIONS_MAX`], the oldest.
fn surplus(sessions: Vec<(SessionId, Session)>, now: Time) -> Vec<SessionId> {
    let (kept, expired): (Vec<_>, Vec<_>) =
        sessions.into_iter().partition(|(_, it)| it.is_in_force(now));
    let oldest = kept.iter().take((kept.len() + 1).saturating_sub(SESSIONS_MAX));
    expired.iter().chain(oldest).map(|(session, _)| *session).collect()
}

// Sessions of accounts that a password alone does not open.
//
// `StartSession` refuses an account that is pending, suspended, or has a second factor. Operations then send
// `AdmitSession`, which takes a proof and names the reason.

/// A client's credentials besides the password.
#[data]
pub enum SecondCredential {
    None,
    /// A session of the account, which the new one replaces.
    Session,
    /// A code of the second factor.
    Code(CodeDigest),
}

/// The result of an [`AdmitSession`]. Failures are replies rather than refusals, so that the count of wrong codes is
/// committed.
#[data]
pub enum SessionAdmission {
    Started(SessionId),
    /// The account or the proof does not allow a session.
    Denied(AdmissionError),
    CodeRefused(FactorCodeError),
}

impl SessionAdmission {
    pub fn session(self) -> Result<SessionId, Problem> {
        match self {
            Self::Started(session) => Ok(session),
            Self::Denied(refusal) => Err(refusal.into()),
            Self::CodeRefused(refusal) => Err(refusal.into()),
        }
    }
}

/// Refuses an account whose standing allows no session.
fn check_standing(cx: &Cx<'_>) -> Result<(), AdmissionError> {
    match standing(cx) {
        Standing::Active => Ok(()),
        Standing::Pending => Err(AdmissionError::Pending),
        Standing::Suspended => Err(AdmissionError::Suspended),
    }
}

/// Whether the password alone starts a session.
fn is_password_enough(cx: &Cx<'_>) -> bool {
    standing(cx) == Standing::Active && !has_second_factor(cx)
}

/// Starts a session for a client that has proved the password.
pub(super) async fn admit(
    user: UserId,
    secret: TokenSecret,
    label: String,
    proof: SecondCredential,
    cx: &RequestContext,
) -> Result<Token, Problem> {
    let start = StartSession { digest: secret.digest(), label };
    let session = match cx.try_call(&user, &start).await? {
        Err(StartSessionError::NotActive) => {
            cx.call(&user, &AdmitSession { start, proof }).await?.session()?
        }
        started => started?,
    };
    Ok(Token { user, session, secret })
}

/// An account has another password, by a change or a reset.
#[data(json)]
pub struct PasswordChanged {
    /// The account.
    pub user: UserId,
    /// Whether its access keys stay.
    pub keep_access_keys: bool,
}

#[data]
pub struct ResetCodeRow {
    /// The digest of the code.
    pub digest: TokenDigest,
    pub expires_at: Time,
    /// Failed attempts so far.
    pub failures: u32,
}

impl Account {
    /// The password hash of an active account.
    fn password_hash(&mut self) -> Option<&mut PasswordHash> {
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

/// Ends all sessions, cancels the reset code and an unconfirmed second factor, and publishes [`SessionsEnded`].
fn end_sessions(cx: &mut Cx<'_>) {
    remove_sessions(cx);
    publish_end(None, cx);
}

fn remove_sessions(cx: &mut Cx<'_>) {
    for (session, _) in cx.scan_all::<Sessions>(SESSIONS_MAX) {
        cx.remove::<Sessions>(&session);
    }
    cancel_pending(cx);
}

/// Voids the reset code, and a second factor that is not confirmed.
fn cancel_pending(cx: &mut Cx<'_>) {
    cx.remove::<ResetCodes>(&());
    cancel_set_up(cx);
}

// Short sessions, and the rotation of a session's token.
//
// A rotation stores a second row with the same `created_at`, and lets the first one expire early.

/// Longest life of a short session.
pub const SHORT_TTL_MAX: Duration = Duration::from_hours(24);

/// How long a replaced token still works: for requests under way, open sockets, and a repeat after a lost reply.
const ROTATION_GRACE: Duration = Duration::from_mins(1);

/// Removes a replaced token, which the read cache would keep accepting. The account sends this to itself.
#[data]
pub struct ExpireSession(pub SessionId);

/// One session of an account was ended, or all were. A session that expires, or gives way to a new one, has no event.
#[data(json, release = 5)]
#[derive(Copy)]
pub struct SessionsEnded {
    /// The account.
    pub user: UserId,
    /// The `created_at` of the session, which a refresh does not change. None if all have ended.
    pub session_created_at: Option<Time>,
    /// When it happened.
    pub ended_at: Time,
}

/// Removes the row of a session, and the one that it has replaced or was replaced by.
fn remove_session(session: SessionId, row: &Session, cx: &mut Cx<'_>) {
    for (id, other) in cx.scan_all::<Sessions>(SESSIONS_MAX) {
        let is_rotation = is_replaced(id, &other) != is_replaced(session, row);
        if is_rotation && other.created_at == row.created_at {
            cx.remove::<Sessions>(&id);
        }
    }
    cx.remove::<Sessions>(&session);
}

/// Publishes the end of a session, or of all. A deleted account has its own event.
fn publish_end(session: Option<&Session>, cx: &mut Cx<'_>) {
    let session_created_at = session.map(|it| it.created_at);
    cx.publish(&SessionsEnded { user: cx.key(), session_created_at, ended_at: cx.now() });
}

fn is_replaced(session: SessionId, row: &Session) -> bool {
    row.expires_at < session.expires_at()
}

// The standing, which decides whether an account may be used.
//
// An account that is not `Standing::Active` has no sessions, starts none, and has no profile for others. The
// gateway accepts access keys only of accounts with a profile.

/// Whether an account may be used.
#[data(json)]
#[derive(Copy)]
pub enum Standing {
    /// It may be used.
    Active,
    /// It waits for the approval of a moderator.
    Pending,
    /// A moderator has suspended it.
    Suspended,
}

/// An account as moderators see it.
#[data(version = 2)]
pub struct InspectedAccount {
    pub profile: UserProfile,
    pub standing: Standing,
}

/// An account has another standing. For an account that begins as `Pending`, this follows `accounts.opened`.
#[data(json)]
pub struct StandingChanged {
    /// The account.
    pub user: UserId,
    /// Its standing from now on.
    pub standing: Standing,
}

fn standing(cx: &Cx<'_>) -> Standing {
    cx.get::<Standings>(&()).unwrap_or(Standing::Active)
}

fn remove_standing(cx: &mut Cx<'_>) {
    if standing(cx) != Standing::Active {
        cx.remove::<Standings>(&());
    }
}

impl Account {
    /// Deletes the account if it is active, without keeping its handle.
    pub(super) fn close_and_free_handle(&mut self, cx: &mut Context<'_, Self>) {
        if let Self::Active { handle, password_hash, .. } = self.clone() {
            // Sent before the message of `Close`, which would keep the handle reserved for the account.
            cx.send(&handle, &ReleaseHandle { account: cx.key(), until: cx.now() });
            self.close(Close { password_hash }, cx).expect("it is the account's own hash");
        }
    }
}

/// The kind `follows.follower`, as far as accounts use it.
///
/// Follows depend on accounts, so the one command that accounts send to it is declared again. [`LockChanged`] cannot stand
/// in for it before release 5 is finalized. `golden/profile.txt` decodes the message with the real kind, so the two cannot
/// drift apart.
enum Followers {}

impl Kind for Followers {
    const NAME: &'static str = "follows.follower";
    const TAG: u16 = 10;
    type Key = UserId;
}

/// Accepts all pending follow requests.
#[data]
struct AcceptAll {}

impl Command for AcceptAll {
    type Kind = Followers;
    const TAG: u16 = 10;
    type Reply = ();
    type Error = Never;
}

/// An account was locked or unlocked.
#[data(json, release = 5)]
pub struct LockChanged {
    /// The account.
    pub user: UserId,
    /// Whether it is private from now on.
    pub is_locked: bool,
}

/// Publishes a lock or its end, which also accepts the pending follow requests.
fn lock_changed(is_locked: bool, cx: &mut Cx<'_>) {
    if !is_locked {
        cx.send(&cx.key(), &AcceptAll {});
    }
    cx.publish(&LockChanged { user: cx.key(), is_locked });
}

impl Account {
    /// The whole profile, whatever the standing is.
    fn whole_profile(&self, cx: &Context<'_, Self>) -> Result<UserProfile, ProfileError> {
        let AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom } =
            self.short_profile(cx)?;
        let AboutRow { about, links } = cx.get::<Abouts>(&()).unwrap_or_default();
        Ok(UserProfile {
            user,
            handle,
            created_at,
            display_name,
            about,
            avatar,
            banner: cx.get::<Names>(&()).and_then(|it| it.banner),
            links,
            is_locked,
            custom,
        })
    }

    fn short_profile(&self, cx: &Context<'_, Self>) -> Result<AccountProfile, ProfileError> {
        let Self::Active { handle, created_at, .. } = self else {
            return Err(ProfileError::Unknown);
        };
        let ProfileRow { display_name, avatar, is_locked, custom, .. } =
            cx.get::<Names>(&()).unwrap_or_default();
        let (user, handle, created_at) = (cx.key(), handle.clone(), *created_at);
        Ok(AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom })
    }
}

/// Publishes a display name or picture that differs from the stored one.
fn announce_name(display_name: Option<&str>, avatar: Option<Id>, cx: &mut Cx<'_>) {
    let old = cx.get::<Names>(&()).unwrap_or_default();
    if (display_name, avatar) != (old.display_name.as_deref(), old.avatar) {
        cx.publish(&AccountNameChanged { user: cx.key() });
    }
}

/// Others see a pending or suspended account as they see a deleted one.
fn check_shown(cx: &Cx<'_>) -> Result<(), ProfileError> {
    (standing(cx) == Standing::Active).then_some(()).ok_or(ProfileError::Unknown)
}

fn remove_profile(cx: &mut Cx<'_>) {
    cx.remove::<Names>(&());
    cx.remove::<Abouts>(&());
}

/// Whether a log-in needs a code.
fn has_second_factor(cx: &Cx<'_>) -> bool {
    cx.get::<SecondFactors>(&()).is_some_and(|it| it.is_on)
}

/// Uses up a right code, or counts a wrong one.
fn use_code(code: &CodeDigest, cx: &mut Cx<'_>) -> Result<(), FactorCodeError> {
    let mut factor = cx.get::<SecondFactors>(&()).ok_or(FactorCodeError::Wrong)?;
    let used = factor.use_code(code, cx.now());
    cx.put::<SecondFactors>(&(), &factor);
    used
}

fn remove_second_factor(cx: &mut Cx<'_>) {
    if cx.get::<SecondFactors>(&()).is_some() {
        cx.remove::<SecondFactors>(&());
    }
}

/// Removes a key that was never confirmed.
fn cancel_set_up(cx: &mut Cx<'_>) {
    if !has_second_factor(cx) {
        remove_second_factor(cx);
    }
}

tables! {
    /// Handle changes by saga, while they count towards [`HANDLE_CHANGES_MAX`].
    2: pub HandleChanges "handle_changes": SagaId => HandleChangeRow;
}

#[data]
pub struct HandleChangeRow {
    pub from: HandleName,
    pub to: HandleName,
    /// Until when `from` is kept for the account, and the change counts.
    pub kept_until: Time,
    pub stage: HandleChangeStage,
}

#[data]
#[derive(Copy)]
pub enum HandleChangeStage {
    /// The account has the old handle, and may own the new one as well.
    Claiming,
    /// The account has the new handle, and may own the old one as well.
    Releasing,
    Over,
}

/// The stored handle changes, oldest first.
pub(super) fn changes(cx: &Cx<'_>) -> Vec<(SagaId, HandleChangeRow)> {
    cx.scan_all::<HandleChanges>(HANDLE_CHANGES_MAX + 1)
}

tables! {
    /// The external id of an account; one row at most.
    8: pub ExternalIdRows "external_ids": () => UserExternalId;
}

/// Frees the external id, because the account is deleted or was refused.
fn release_external_id(cx: &mut Cx<'_>) {
    if let Some(row) = cx.get::<ExternalIdRows>(&()) {
        cx.remove::<ExternalIdRows>(&());
        cx.send(&row.external_id, &ReleaseExternalId(cx.key()));
    }
}

/// The owner of a handle.
#[data(json)]
pub struct HandleOwner {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
}

/// The state of a handle.
#[data]
#[derive(Copy, Default)]
pub enum HandleHolder {
    #[default]
    Nobody,
    /// An account is about to own it, or has given it up and may take it back.
    Reserved {
        account: UserId,
        /// When the reservation expires.
        until: Time,
    },
    /// An account owns it.
    Owned { account: UserId },
}

#[actor("accounts.handle", key = HandleName, id = 2)]
impl HandleHolder {
    /// Reserves the handle for [`RESERVATION_TTL`] and replies with [`HandleReserved`]. A repeat by the same account
    /// restarts that time.
    #[command(1)]
    fn reserve(&mut self, cx: &mut Context, account: UserId) -> Result<(), TakenError> {
        self.check(account, cx.now())?;

        let until = cx.now() + RESERVATION_TTL;
        // A repeated claim by the owner keeps its ownership.
        if !matches!(self, Self::Owned { .. }) {
            *self = Self::Reserved { account, until };
            cx.wake_at(until, &Lapse {});
        }

        cx.send(&account, &HandleReserved {});
        Ok(())
    }

    /// Assigns the handle to the account and replies with [`HandleOwned`]. Also succeeds after the reservation has
    /// expired, unless another account holds the handle by then. A repeat changes nothing.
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

    /// Releases a handle, which stays reserved for the account until a time. Changes nothing if the account does not
    /// own it.
    #[command(4, frees_space)]
    fn release_handle(
        &mut self,
        cx: &mut Context,
        /// The account that owns it.
        account: UserId,
        /// Until when the handle is unavailable to other accounts. A past time frees it at once.
        until: Time,
    ) {
        if *self == (Self::Owned { account }) {
            // No timer is needed: the next claim checks the expiry.
            let is_kept = cx.now() < until;
            *self = if is_kept { Self::Reserved { account, until } } else { Self::Nobody };
        }
    }

    /// Timer: frees the handle if its reservation has expired.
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

    /// Reads the account that has the handle, or had it last. Links that were shared under a former handle need it.
    #[query(10)]
    fn find_holder(&self, cx: &Context) -> Result<HandleOwner, FindOwnerError> {
        let (Self::Owned { account } | Self::Reserved { account, .. }) = *self else {
            return Err(FindOwnerError::Unknown);
        };
        Ok(HandleOwner { user: account, handle: cx.key() })
    }
}

impl HandleHolder {
    /// Refuses other accounts while the handle is held.
    fn check(&self, account: UserId, now: Time) -> Result<(), TakenError> {
        let is_free = match self {
            Self::Nobody => true,
            Self::Reserved { account: holder, until } => *holder == account || *until <= now,
            Self::Owned { account: holder } => *holder == account,
        };
        is_free.then_some(()).ok_or(TakenError::Taken)
    }
}

/// The accounts that others see.
pub(super) fn people() -> Searchable {
    Searchable::entities(document).reads::<Names>().reads::<Abouts>().reads::<Standings>()
}

fn document(user: UserId, account: Account, related: &RelatedRows) -> Option<Document> {
    let Account::Active { handle, created_at, .. } = account else { return None };
    if related.last::<Standings>().is_some() {
        return None;
    }
    let name = related.last::<Names>().and_then(|it| it.1.display_name).unwrap_or_default();
    let about = related.last::<Abouts>().and_then(|it| it.1.about).unwrap_or_default();
    let handle = handle.to_string();
    // A Korean name is one word, whose first syllable is the family name.
    let given = name.strip_prefix(|it| ('가'..='힣').contains(&it));
    let parts = handle.split('_').chain(name.split([' ', '-', '_', '.', '('])).chain(given);
    Some(Document {
        kind: "person",
        at: created_at,
        author: Some(user.0),
        text: format!("{name}\n{handle}\n{about}"),
        names: [&*handle, &*name].into_iter().chain(parts).map(str::to_owned).collect(),
        ..Document::default()
    })
}
