//! Shared types of blocks: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;

event! {
    UserBlocked "blocks.blocked"
    UserUnblocked "blocks.unblocked"
    UserHidden "blocks.hidden"
    UserShown "blocks.shown"
}

/// A user blocks another one: neither sees or reaches the other.
#[data(json)]
pub struct UserBlocked {
    /// Who blocks.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

impl UserBlocked {
    /// Each of the two users with the other one.
    pub fn sides(&self) -> [(UserId, UserId); 2] {
        [(self.actor, self.user), (self.user, self.actor)]
    }
}

/// A user blocks another one no more. The other one may still block them.
#[data(json)]
pub struct UserUnblocked {
    /// Who had blocked.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is not to see another one any more, because of a block by one of the two, or of a mute.
#[data(json)]
pub struct UserHidden {
    /// Who is not to see.
    pub reader: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is to see another one again: neither blocks the other, and there is no mute.
#[data(json)]
pub struct UserShown {
    /// Who sees again.
    pub reader: UserId,
    /// Whom.
    pub user: UserId,
}

/// Names a user as one who blocks and mutes others. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BlockerId(pub UserId);

entity::key! { BlockerId(UserId) }

/// Most users that one user blocks, and most that one mutes.
pub const BARRED_MAX: u32 = 10_000;

/// Most users in one [`FindHidden`].
pub const FOUND_MAX: usize = ASKED_MAX;

/// Takes back all blocks and mutes of the user and all blocks by others, page by page, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct UnblockAll {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks which of some users the user is not to see, and why.
#[data]
pub struct FindHidden {
    /// Whom, at most [`FOUND_MAX`].
    pub users: Vec<UserId>,
}

/// Users whom a user is not to see.
#[data]
pub struct HiddenUsers {
    /// In the order asked, at most [`FOUND_MAX`]. Those who are to be seen are not among them.
    pub users: Vec<HiddenUser>,
}

/// A user whom another one is not to see.
#[data]
#[derive(Copy)]
pub struct HiddenUser {
    pub user: UserId,
    /// Whether the reader blocks them.
    pub is_blocked: bool,
    /// Whether they block the reader.
    pub is_blocking: bool,
    /// Whether the reader mutes them.
    pub is_muted: bool,
}

/// Some of the users that a user blocks or mutes.
#[data]
pub struct BarredPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<BarredUser>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A user who is blocked or muted.
#[data(json)]
#[derive(Copy)]
pub struct BarredUser {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

refusals! {
    /// Why a user is not blocked or muted.
    pub BlockError {
        Oneself => 422 "block_self" "You cannot block or mute yourself; name another user.",
        Full => 409 "blocks_full" "You can block {BARRED_MAX} users and mute as many; take some back first.",
    }

    /// Why something cannot be done with what belongs to another user.
    pub BlockedError {
        Blocked => 403 "user_blocked" "One of you blocks the other: neither can react to, comment on, write to or follow the other.",
    }
}
