//! Account entity: password, sessions, status and deletion.

use std::time::Duration;

use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Stop, Table, Time, contract, data,
};

use crate::accounts::api::{
    AccountClosed, AccountCustomChanged, AccountOpened, AccountStatus, Accounts, AdmissionError,
    ChangePassword, Close, CodeDigest, Confirm, Credentials, CredentialsError, Digest, EndSession,
    EndSessionError, FactorCodeError, HANDLE_KEPT, HandleName, HandleOwned, HandleReserved,
    HandleTaken, LABEL_CHARS_MAX, ListSessions, Open, OpenError, OpenReset, Opened,
    OwnSessionError, PASSWORD_HASH_BYTES_MAX, PasswordHash, ProfileError, RESET_ATTEMPTS_MAX,
    RESET_TTL, ReleaseHandle, ReplacePasswordHash, Reserve, Reset, ResetOutcome, SESSION_TTL,
    SESSIONS_MAX, Secret, SessionId, SessionList, SessionView, StartSession, StartSessionError,
    Status, Token, UserId, UserProfile, VerifySession, VerifySessionError,
};
use crate::accounts::external::{ExternalIdRows, release_external_id};
use crate::accounts::handle::{HandleChanges, changes};
use crate::accounts::profile::{Abouts, Names, remove_profile};
use crate::accounts::second_factor::{
    SecondFactors, cancel_set_up, has_second_factor, remove_second_factor, use_code,
};

/// An account, from its reservation to its deletion.
#[data]
#[derive(Default)]
pub enum Account {
    /// It was never opened, or it was deleted.
    #[default]
    Nobody,
    /// It is acquiring its handle: it waits for the answer to a [`Reserve`] or a [`Confirm`].
    Opening {
        /// The handle it is to have.
        handle: HandleName,
        /// What its password is checked against.
        password_hash: PasswordHash,
    },
    /// It has an owner.
    Active {
        /// Its handle.
        handle: HandleName,
        /// What its password is checked against.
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

impl Entity for Account {
    type Kind = Accounts;
    type Tables = (
        Rows<Sessions>,
        Rows<HandleChanges>,
        Rows<ResetCodes>,
        Rows<Names>,
        Rows<Abouts>,
        Rows<Standings>,
        Rows<SecondFactors>,
        Rows<ExternalIdRows>,
    );
}

/// The account's sessions, oldest first. Expired ones stay until the next one starts.
pub enum Sessions {}

impl Table for Sessions {
    const NAME: &'static str = "sessions";
    const TAG: u8 = 1;
    type Key = SessionId;
    type Row = Session;
}

/// One session.
#[data]
pub struct Session {
    /// The digest of its token's secret.
    pub digest: Digest,
    /// The name that its owner sees.
    pub label: String,
    /// When it started.
    pub created_at: Time,
    /// When it ends by itself.
    pub expires_at: Time,
}

impl Handle<Open> for Account {
    fn handle(&mut self, open: Open, cx: &mut Context<'_, Self>) -> Result<Opened, OpenError> {
        match self.handle_name() {
            Some(handle) if *handle == open.handle => return Ok(Opened::Before),
            Some(_) => return Err(OpenError::OtherHandle),
            None => open.check()?,
        }

        let Open { handle, password_hash } = open;
        *self = Self::Opening { handle: handle.clone(), password_hash };

        cx.send_or(&handle, &Reserve { account: cx.key() }, &HandleTaken {});
        Ok(Opened::Now)
    }
}

impl Handle<HandleReserved> for Account {
    fn handle(&mut self, _: HandleReserved, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Self::Opening { handle, .. } = self {
            cx.send_or(handle, &Confirm { account: cx.key() }, &HandleTaken {});
        }
        Ok(())
    }
}

impl Handle<HandleOwned> for Account {
    fn handle(&mut self, _: HandleOwned, cx: &mut Context<'_, Self>) -> Result<(), Never> {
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
        Ok(())
    }
}

impl Handle<HandleTaken> for Account {
    fn handle(&mut self, _: HandleTaken, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Self::Opening { handle, .. } = self.clone() {
            *self = Self::Refused { handle };
            if cx.get::<Names>(&()).is_some() {
                cx.remove::<Names>(&());
            }
            remove_standing(cx);
            release_external_id(cx);
        }
        Ok(())
    }
}

impl Handle<StartSession> for Account {
    fn handle(
        &mut self,
        start: StartSession,
        cx: &mut Context<'_, Self>,
    ) -> Result<SessionId, StartSessionError> {
        self.check(&start)?;
        if !is_password_enough(cx) {
            return Err(StartSessionError::NotActive);
        }
        Ok(add_session(start, cx))
    }
}

impl Handle<EndSession> for Account {
    fn handle(
        &mut self,
        end: EndSession,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), EndSessionError> {
        let row = cx.get::<Sessions>(&end.session).ok_or(EndSessionError::Unknown)?;
        remove_session(end.session, &row, cx);
        publish_end(Some(&row), cx);
        Ok(())
    }
}

impl Answer<Status> for Account {
    fn answer(&self, _: Status, _: &Context<'_, Self>) -> Result<AccountStatus, Never> {
        Ok(match self {
            Self::Nobody => AccountStatus::Nobody,
            Self::Opening { .. } => AccountStatus::Opening,
            Self::Active { .. } => AccountStatus::Active,
            Self::Refused { .. } => AccountStatus::Refused,
        })
    }
}

impl Answer<Credentials> for Account {
    fn answer(&self, _: Credentials, _: &Context<'_, Self>) -> Result<PasswordHash, ProfileError> {
        match self {
            Self::Active { password_hash, .. } => Ok(password_hash.clone()),
            Self::Nobody | Self::Opening { .. } | Self::Refused { .. } => {
                Err(ProfileError::Unknown)
            }
        }
    }
}

impl Answer<VerifySession> for Account {
    fn answer(
        &self,
        verify: VerifySession,
        view: &Context<'_, Self>,
    ) -> Result<(), VerifySessionError> {
        let session = view.get::<Sessions>(&verify.session);
        let proved = session
            .filter(|it| it.is_in_force(view.now()))
            .is_some_and(|it| it.digest.is(&verify.digest));
        proved.then_some(()).ok_or(VerifySessionError::Invalid)
    }
}

impl Answer<ListSessions> for Account {
    fn answer(&self, _: ListSessions, view: &Context<'_, Self>) -> Result<SessionList, Never> {
        let sessions = view.scan_all::<Sessions>(SESSIONS_MAX).into_iter();
        let in_force = sessions.filter(|(_, it)| it.is_in_force(view.now()));
        Ok(SessionList { sessions: in_force.map(|(session, it)| it.view(session)).collect() })
    }
}

impl Account {
    /// The handle it has, is to have, or was to have.
    fn handle_name(&self) -> Option<&HandleName> {
        match self {
            Self::Nobody => None,
            Self::Opening { handle, .. }
            | Self::Active { handle, .. }
            | Self::Refused { handle } => Some(handle),
        }
    }

    pub(super) fn check(&self, start: &StartSession) -> Result<(), StartSessionError> {
        let Self::Active { .. } = self else { return Err(StartSessionError::NotActive) };
        check_label(&start.label)
    }
}

/// Stores a session that was checked.
fn add_session(start: StartSession, cx: &mut Context<'_, Account>) -> SessionId {
    let session = SessionId(cx.id());
    store_session(session, start, cx.now(), cx)
}

/// Stores a session under an id, and makes room for it.
fn store_session(
    session: SessionId,
    start: StartSession,
    created_at: Time,
    cx: &mut Context<'_, Account>,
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

// Account entity: sessions of accounts that a password alone does not open.
//
// `StartSession` refuses an account that is pending, suspended, or has a second factor. Operations then send
// `AdmitSession`, which takes a proof and names the reason.

/// Starts a session if the standing allows it and the proof satisfies the second factor.
#[data]
pub struct AdmitSession {
    /// The session.
    pub start: StartSession,
    /// The client's credentials besides the password.
    pub proof: Proof,
}

/// As [`AdmitSession`]. Changes and yields nothing if the account has another password hash by now.
#[data(release = 5)]
pub struct AdmitWithPassword {
    /// The session and its proof.
    pub admit: AdmitSession,
    /// The hash that the client's password was verified against.
    pub password_hash: PasswordHash,
}

/// A client's credentials besides the password.
#[data]
pub enum Proof {
    /// Nothing.
    None,
    /// A session of the account, which the new one replaces.
    Session,
    /// A code of the second factor.
    Code(CodeDigest),
}

/// The result of an [`AdmitSession`]. These are replies and no refusals, because a wrong code counts.
#[data]
pub enum Admission {
    /// The session has started.
    Started(SessionId),
    /// The account or the proof does not allow a session.
    Denied(AdmissionError),
    /// The code was not accepted.
    CodeRefused(FactorCodeError),
}

impl Handle<AdmitSession> for Account {
    fn handle(
        &mut self,
        admit: AdmitSession,
        cx: &mut Context<'_, Self>,
    ) -> Result<Admission, StartSessionError> {
        self.check(&admit.start)?;
        if let Err(denial) = check_standing(cx) {
            return Ok(Admission::Denied(denial));
        }

        if has_second_factor(cx) {
            match admit.proof {
                Proof::None => return Ok(Admission::Denied(AdmissionError::SecondFactorRequired)),
                Proof::Session => {}
                Proof::Code(code) => {
                    if let Err(refusal) = use_code(&code, cx) {
                        return Ok(Admission::CodeRefused(refusal));
                    }
                }
            }
        }
        Ok(Admission::Started(add_session(admit.start, cx)))
    }
}

impl Handle<AdmitWithPassword> for Account {
    fn handle(
        &mut self,
        AdmitWithPassword { admit, password_hash }: AdmitWithPassword,
        cx: &mut Context<'_, Self>,
    ) -> Result<Option<Admission>, StartSessionError> {
        if self.password_hash().is_some_and(|it| *it != password_hash) {
            return Ok(None);
        }
        self.handle(admit, cx).map(Some)
    }
}

impl Admission {
    /// The session that has started.
    pub fn session(self) -> Result<SessionId, Stop> {
        match self {
            Self::Started(session) => Ok(session),
            Self::Denied(refusal) => Err(refusal.into()),
            Self::CodeRefused(refusal) => Err(refusal.into()),
        }
    }
}

/// Refuses an account whose standing allows no session.
fn check_standing(cx: &Context<'_, Account>) -> Result<(), AdmissionError> {
    match standing(cx) {
        Standing::Active => Ok(()),
        Standing::Pending => Err(AdmissionError::Pending),
        Standing::Suspended => Err(AdmissionError::Suspended),
    }
}

/// Whether the password alone starts a session.
fn is_password_enough(cx: &Context<'_, Account>) -> bool {
    standing(cx) == Standing::Active && !has_second_factor(cx)
}

/// Starts a session for a client that has proved the password.
pub(super) fn admit(
    user: UserId,
    secret: Secret,
    label: String,
    proof: Proof,
    cx: &mut Operating<'_>,
) -> Result<Token, Stop> {
    let start = StartSession { digest: secret.digest(), label };
    let session = match cx.call(&user, &start)? {
        Err(StartSessionError::NotActive) => {
            cx.call(&user, &AdmitSession { start, proof })??.session()?
        }
        started => started?,
    };
    Ok(Token { user, session, secret })
}

// Account entity: change of the password, reset codes, and deletion.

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
fn end_sessions(cx: &mut Context<'_, Account>) {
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

// Account entity: short sessions, and the rotation of a session's token.
//
// A rotation stores a second row with the same `created_at`, and lets the first one expire early.

/// Longest life of a short session.
pub const SHORT_TTL_MAX: Duration = Duration::from_hours(24);

/// How long a replaced token still works: for requests under way, open sockets, and a repeat after a lost reply.
const ROTATION_GRACE: Duration = Duration::from_mins(1);

type Cx<'a> = Context<'a, Account>;

/// Starts a session for which an application vouches, so it needs no second factor. It cannot be rotated.
#[data]
pub struct StartShortSession {
    /// The session.
    pub start: StartSession,
    /// How long it lasts, up to [`SHORT_TTL_MAX`].
    pub ttl_seconds: u32,
}

/// Gives a session a new id, token and lifetime.
#[data]
pub struct RotateSession {
    /// Which session.
    pub session: SessionId,
    /// The digest of the new token's secret.
    pub digest: Digest,
}

/// Removes a replaced token, which the read cache would go on accepting. The account sends this to itself.
#[data]
pub struct ExpireSession(pub SessionId);

/// Ends all sessions.
#[data]
pub struct EndAllSessions {}

/// One session of an account was ended, or all were. A session that expires, or gives way to a new one, has no event.
#[data(release = 5)]
#[derive(Copy)]
pub struct SessionsEnded {
    /// The account.
    pub user: UserId,
    /// The `created_at` of the session, which a refresh does not change. None if all have ended.
    pub session_created_at: Option<Time>,
    /// When it happened.
    pub ended_at: Time,
}

impl Handle<StartShortSession> for Account {
    fn handle(
        &mut self,
        short: StartShortSession,
        cx: &mut Cx<'_>,
    ) -> Result<SessionId, StartSessionError> {
        self.check(&short.start)?;
        if standing(cx) != Standing::Active {
            return Err(StartSessionError::NotActive);
        }

        // Gateways read the expiry from the id, so the id is backdated.
        let ttl = Duration::from_secs(short.ttl_seconds.into()).min(SHORT_TTL_MAX);
        let session = SessionId(Id::random(cx.now() + ttl - SESSION_TTL, cx.entropy()));
        Ok(store_session(session, short.start, cx.now(), cx))
    }
}

impl Handle<RotateSession> for Account {
    fn handle(
        &mut self,
        rotate: RotateSession,
        cx: &mut Cx<'_>,
    ) -> Result<SessionId, OwnSessionError> {
        let RotateSession { session, digest } = rotate;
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
}

impl Handle<ExpireSession> for Account {
    fn handle(&mut self, expire: ExpireSession, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<Sessions>(&expire.0);
        Ok(())
    }
}

impl Handle<EndAllSessions> for Account {
    fn handle(&mut self, _: EndAllSessions, cx: &mut Cx<'_>) -> Result<(), Never> {
        end_sessions(cx);
        Ok(())
    }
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

// Account entity: the standing, which decides whether an account may be used.
//
// An account that is not `Standing::Active` has no sessions, starts none, and has no profile for others. The
// gateway accepts access keys only of accounts with a profile.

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
fn remove_standing(cx: &mut Context<'_, Account>) {
    if standing(cx) != Standing::Active {
        cx.remove::<Standings>(&());
    }
}

// Account entity: the rejection of a pending account.

/// Deletes a pending account, and frees its handle at once: it was never shown. Changes nothing for other accounts.
#[data]
pub struct RejectAccount {}

impl Handle<RejectAccount> for Account {
    fn handle(&mut self, _: RejectAccount, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if standing(cx) == Standing::Pending {
            self.close_and_free_handle(cx);
        }
        Ok(())
    }
}

impl Account {
    /// Deletes the account if it is active, without keeping its handle.
    pub(super) fn close_and_free_handle(&mut self, cx: &mut Context<'_, Self>) {
        if let Self::Active { handle, password_hash, .. } = self.clone() {
            // It comes before the message of `Close`, which would keep the handle for the account.
            cx.send(&handle, &ReleaseHandle { account: cx.key(), until: cx.now() });
            self.handle(Close { password_hash }, cx).expect("it is the account's own hash");
        }
    }
}

// Account entity: the event of a lock, and the message to follows when an account is unlocked.
//
// Follows depend on accounts, so their contract cannot be imported here, and its one command that accounts send is
// declared again. The event cannot stand in for it before release 5 is finalized. `golden/profile.txt` decodes the
// message by the real contract, so the two cannot drift apart.

contract! {
    /// The family of followers, as far as accounts use it.
    Followers(UserId) "follows.follower" = 10 {
        commands {
            10: AcceptAll -> (),
        }
    }
}

/// Accepts all pending follow requests.
#[data]
struct AcceptAll {}

/// An account was locked or unlocked.
#[data(release = 5)]
pub struct LockChanged {
    /// The account.
    pub user: UserId,
    /// Whether it is private from now on.
    pub is_locked: bool,
}

/// Publishes a lock or its end, which also accepts the pending follow requests.
pub(super) fn lock_changed(is_locked: bool, cx: &mut Context<'_, Account>) {
    if !is_locked {
        cx.send(&cx.key(), &AcceptAll {});
    }
    cx.publish(&LockChanged { user: cx.key(), is_locked });
}
