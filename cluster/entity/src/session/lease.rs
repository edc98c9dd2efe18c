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

tables! {
    /// The sessions of the node, with their actors.
    1: pub Leased "sessions": Id => EntityAddress;
    /// The sessions that have ended before their actors have reported them. Ids sort by age.
    2: pub Unreported "unreported": Id => ();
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

#[actor("sessions.lease", key = Id, tables(Leased, Unreported))]
impl SessionLease {
    #[command(1, frees_space)]
    fn renew_sessions(&mut self, RenewSessions { ended }: RenewSessions, cx: &mut Context) {
        self.extend(cx);
        for (session, ()) in cx.scan_all::<Unreported>(ENDED_MAX) {
            if session.time() + OPENING_MAX < cx.now() {
                cx.remove::<Unreported>(&session);
            }
        }
        for session in ended {
            match cx.get::<Leased>(&session) {
                Some(actor) => close(session, actor, LeaveCause::Left, cx),
                None => cx.put::<Unreported>(&session, &()),
            }
        }
    }

    #[command(2, frees_space)]
    fn track_session(&mut self, TrackSession { session }: TrackSession, cx: &mut Context) {
        let Caller::Entity(actor) = cx.caller().clone() else { return };
        self.extend(cx);
        if cx.get::<Unreported>(&session).is_some() {
            close(session, actor, LeaveCause::Left, cx);
        } else {
            cx.put::<Leased>(&session, &actor);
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
        for (session, actor) in sessions {
            close(session, actor, LeaveCause::Lost, cx);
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
