//! Account entity: the event of a lock, and the message to follows when an account is unlocked.
//!
//! Follows depend on accounts, so their contract cannot be imported here, and its one command that accounts send is
//! declared again. The event cannot stand in for it before release 5 is finalized. `golden/profile.txt` decodes the
//! message by the real contract, so the two cannot drift apart.

use entity::{Context, Handle, Never, contract, data};

use crate::accounts::api::UserId;
use crate::accounts::{Account, Names};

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
#[data]
pub struct LockChanged {
    /// The account.
    pub user: UserId,
    /// Whether it is private from now on.
    pub is_locked: bool,
}

/// Publishes [`LockChanged`] if the account is locked. The backfill sends it, since older locks had no event.
#[data]
pub struct AnnounceLock {}

impl Handle<AnnounceLock> for Account {
    fn handle(&mut self, _: AnnounceLock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if cx.get::<Names>(&()).is_some_and(|it| it.is_locked) {
            lock_changed(true, cx);
        }
        Ok(())
    }
}

/// Publishes a lock or its end, which also accepts the pending follow requests.
pub(super) fn lock_changed(is_locked: bool, cx: &mut Context<'_, Account>) {
    if !is_locked {
        cx.send(&cx.key(), &AcceptAll {});
    }
    if cx.release().is_finalized() {
        cx.publish(&LockChanged { user: cx.key(), is_locked });
    }
}
