//! Operations on the caller's own session: refresh, log-out, and the list that marks it.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::accounts::api::{
    EndSession, ListSessions, LoggedIn, OwnSessionError, Profile, ProfileError, RotateSession,
    Secret, SessionId, SessionView, Token, UserId,
};

/// The paths of these operations, and of the one that registers a device.
///
/// The gateway fills in their field `session`, which no schema has, so clients cannot send it.
pub const SESSION_PATHS: [&str; 4] =
    ["/v2/me/session", "/v2/me/session/refresh", "/v2/me/sessions", "/v2/me/notifications/targets"];

/// Ends the session of the request.
#[data]
pub(super) struct LogOut {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// Replaces the token of the request by one that lasts 30 days. The old one works for another minute.
#[data]
pub(super) struct RefreshSession {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// Lists the caller's sessions.
#[data]
pub(super) struct ListOwnSessions {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// The sessions of an account.
#[data]
pub(super) struct OwnSessions {
    /// In the order in which they expire, at most 32.
    items: Vec<OwnSession>,
}

/// A session, as its owner sees it.
#[data]
#[schemars(rename = "SessionView")]
pub(super) struct OwnSession {
    /// The session. A refresh gives it another id.
    session: SessionId,
    /// The name that its owner sees, at most 100 characters.
    label: String,
    /// When it started.
    created_at: Time,
    /// When it ends by itself.
    expires_at: Time,
    /// Whether it is the session of this request.
    is_current: bool,
}

impl Operation for LogOut {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        vec![OwnSessionError::Missing.problem().class]
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (user, session) =
            (UserId(cx.account()?), self.session.ok_or(OwnSessionError::Missing)?);
        // A refusal says that it has ended meanwhile.
        cx.call(&user, &EndSession { session })?.ok();
        Ok(())
    }
}

impl Operation for RefreshSession {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        [OwnSessionError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        let (user, session) =
            (UserId(cx.account()?), self.session.ok_or(OwnSessionError::Missing)?);
        let secret = Secret(cx.secret()?);
        let handle = cx.ask(&user, &Profile {})??.handle;
        let session = cx.call(&user, &RotateSession { session, digest: secret.digest() })??;
        Ok(LoggedIn::new(handle, Token { user, session, secret }))
    }
}

impl Operation for ListOwnSessions {
    type Reply = OwnSessions;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<OwnSessions, Stop> {
        let user = UserId(cx.account()?);
        let mut all = cx.ask(&user, &ListSessions {})??.sessions;
        // A replaced token expires early, and its successor stands for it.
        let is_replaced = |it: &SessionView| it.expires_at < it.session.expires_at();
        let replaced = all.iter().find(|it| Some(it.session) == self.session && is_replaced(it));
        let began = replaced.map(|it| it.created_at);
        all.retain(|it| !is_replaced(it));
        let mark = |SessionView { session, label, created_at, expires_at }| {
            let is_current = Some(session) == self.session || Some(created_at) == began;
            OwnSession { session, label, created_at, expires_at, is_current }
        };
        Ok(OwnSessions { items: all.into_iter().map(mark).collect() })
    }
}
