//! The message to follows when an account is unlocked.
//!
//! Follows depend on accounts, so their contract cannot be imported here, and its one command that accounts send is
//! declared again. An event would avoid that, but would add to the stored event log. `golden/profile.txt` decodes the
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

/// Has the account's pending follow requests accepted.
pub(super) fn accept_follow_requests(cx: &mut Context<'_, Account>) {
    cx.send(&cx.key(), &AcceptAll {});
}
