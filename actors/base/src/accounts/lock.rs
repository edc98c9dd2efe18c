//! Account entity: the event of a lock, and the message to follows when an account is unlocked.
//!
//! Follows depend on accounts, so their contract cannot be imported here, and its one command that accounts send is
//! declared again. The event cannot stand in for it before release 5 is finalized. `golden/profile.txt` decodes the
//! message by the real contract, so the two cannot drift apart.

use entity::{Context, contract, data};

use crate::accounts::Account;
use crate::accounts::api::UserId;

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
