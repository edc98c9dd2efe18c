//! Account entity: password, sessions, and status.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::accounts::admission::is_password_enough;
use crate::accounts::api::{
    AccountCustomChanged, AccountOpened, AccountStatus, Accounts, Confirm, Credentials, Digest,
    EndSession, EndSessionError, HandleName, HandleOwned, HandleReserved, HandleTaken,
    LABEL_CHARS_MAX, ListSessions, Open, OpenError, Opened, PASSWORD_HASH_BYTES_MAX, PasswordHash,
    ProfileError, Reserve, SESSIONS_MAX, SessionId, SessionList, SessionView, Standing,
    StandingChanged, StartSession, StartSessionError, Status, VerifySession, VerifySessionError,
};
use crate::accounts::credentials::ResetCodes;
use crate::accounts::external::{ExternalIdRows, release_external_id};
use crate::accounts::handle_change::HandleChanges;
use crate::accounts::profile::{Abouts, Names};
use crate::accounts::second_factor::SecondFactors;
use crate::accounts::sessions::{publish_end, remove_session};
use crate::accounts::standing::{Standings, remove_standing, standing};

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
pub(super) fn add_session(start: StartSession, cx: &mut Context<'_, Account>) -> SessionId {
    let session = SessionId(cx.id());
    store_session(session, start, cx.now(), cx)
}

/// Stores a session under an id, and makes room for it.
pub(super) fn store_session(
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
