//! The lease under which a node holds its sessions, so that actors learn of their end although the node has died.
//!
//! One command renews all sessions of a node, so an idle session costs its actor nothing. The end of each session
//! passes through the lease too. That orders it after the opening, whose outcome the node may not know.

use std::time::Duration;

use super::{LeaveCause, SessionCommand};
use crate::{Caller, Context, EntityAddress, Id, Time, actor, data, tables};

/// How long a lease lasts after its last command.
pub const LEASE_TTL: Duration = Duration::from_secs(15);

/// Most sessions that one command ends. Each takes a message.
pub const ENDED_MAX: usize = 500;

/// How long the end of a session waits for an opening that may still be under way.
const OPENING_MAX: Duration = Duration::from_hours(1);

/// The lease of a node.
#[data(release = 5)]
#[derive(Default)]
pub struct SessionLease {
    until: Option<Time>,
}

/// A session of the node.
#[data(release = 5)]
pub struct LeasedSession {
    /// None if the session has ended before its actor has reported it.
    actor: Option<EntityAddress>,
}

tables! {
    /// The sessions of the node.
    1: pub Leased "sessions": Id => LeasedSession;
}

/// Renews a lease.
#[data(release = 5)]
pub struct RenewSessions {
    /// The sessions that have ended, at most [`ENDED_MAX`].
    pub ended: Vec<Id>,
}

/// The sender has opened a session.
#[data(release = 5)]
pub struct TrackSession {
    pub(super) session: Id,
}

/// Timer: ends all sessions, unless the lease was renewed.
#[data(release = 5)]
pub struct ExpireSessions {}

/// Timer: forgets ended sessions that no actor has reported.
#[data(release = 5)]
pub struct ForgetSessions {
    sessions: Vec<Id>,
}

#[actor("sessions.lease", key = Id, tables(Leased))]
impl SessionLease {
    #[command(1, frees_space)]
    fn renew_sessions(&mut self, RenewSessions { ended }: RenewSessions, cx: &mut Context) {
        self.extend(cx);
        let mut sessions = Vec::new();
        for session in ended {
            if let Some(actor) = cx.get::<Leased>(&session).and_then(|it| it.actor) {
                close(session, actor, LeaveCause::Left, cx);
            } else {
                cx.put::<Leased>(&session, &LeasedSession { actor: None });
                sessions.push(session);
            }
        }
        if !sessions.is_empty() {
            cx.wake_at(cx.now() + OPENING_MAX, &ForgetSessions { sessions });
        }
    }

    #[command(2, frees_space)]
    fn track_session(&mut self, TrackSession { session }: TrackSession, cx: &mut Context) {
        let Caller::Entity(actor) = cx.caller().clone() else { return };
        self.extend(cx);
        if cx.get::<Leased>(&session).is_some() {
            close(session, actor, LeaveCause::Left, cx);
        } else {
            cx.put::<Leased>(&session, &LeasedSession { actor: Some(actor) });
        }
    }

    #[command(3, frees_space)]
    fn expire_sessions(&mut self, expire: ExpireSessions, cx: &mut Context) {
        if let Some(until) = self.until.filter(|it| cx.now() < *it) {
            return cx.wake_at(until, &expire);
        }
        let sessions = cx.scan_all::<Leased>(ENDED_MAX);
        if sessions.len() == ENDED_MAX {
            cx.wake_at(cx.now(), &expire);
        } else {
            cx.delete();
        }
        for (session, LeasedSession { actor }) in sessions {
            match actor {
                Some(actor) => close(session, actor, LeaveCause::Lost, cx),
                None => cx.remove::<Leased>(&session),
            }
        }
    }

    #[command(4, frees_space)]
    fn forget_sessions(&mut self, ForgetSessions { sessions }: ForgetSessions, cx: &mut Context) {
        for session in sessions {
            cx.remove::<Leased>(&session);
        }
    }

    fn extend(&mut self, cx: &mut Context) {
        let until = cx.now() + LEASE_TTL;
        if self.until.replace(until).is_none() {
            cx.wake_at(until, &ExpireSessions {});
        }
    }
}

fn close(session: Id, actor: EntityAddress, cause: LeaveCause, cx: &mut Context<'_, SessionLease>) {
    cx.remove::<Leased>(&session);
    cx.send_request(SessionCommand::Close { session, cause }.request(actor));
}
