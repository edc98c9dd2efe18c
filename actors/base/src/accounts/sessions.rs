//! Account entity: short sessions, and the rotation of a session's token.
//!
//! A rotation stores a second row with the same `created_at`, and lets the first one expire early.

use std::time::Duration;

use entity::{Context, Handle, Id, Never, Time, data};

use crate::accounts::account::store_session;
use crate::accounts::api::{
    Digest, OwnSessionError, SESSION_TTL, SESSIONS_MAX, SessionId, Standing, StartSession,
    StartSessionError, UserId,
};
use crate::accounts::credentials::end_sessions;
use crate::accounts::standing::standing;
use crate::accounts::{Account, Session, Sessions};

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
pub(super) fn remove_session(session: SessionId, row: &Session, cx: &mut Cx<'_>) {
    for (id, other) in cx.scan_all::<Sessions>(SESSIONS_MAX) {
        let is_rotation = is_replaced(id, &other) != is_replaced(session, row);
        if is_rotation && other.created_at == row.created_at {
            cx.remove::<Sessions>(&id);
        }
    }
    cx.remove::<Sessions>(&session);
}

/// Publishes the end of a session, or of all. A deleted account has its own event.
pub(super) fn publish_end(session: Option<&Session>, cx: &mut Cx<'_>) {
    let session_created_at = session.map(|it| it.created_at);
    cx.publish(&SessionsEnded { user: cx.key(), session_created_at, ended_at: cx.now() });
}

fn is_replaced(session: SessionId, row: &Session) -> bool {
    row.expires_at < session.expires_at()
}
