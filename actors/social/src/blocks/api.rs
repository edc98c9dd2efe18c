//! Contract of blocks: commands, queries, events, and limits.

use base::accounts::api::{AllUsers, UserId};
use base::page::PageLimit;
use entity::operation::ASKED_MAX;
use entity::{Time, contract, data, event, refusals};

pub use crate::blocks::hidden::{
    RequireUnblocked, check_blocked, hidden, relation, undo_if_blocked, unless_blocked,
};

contract! {
    /// The family of users as those who block and mute others, one per user.
    pub Blockers(BlockerId) "blocks.user" {
        commands {
            1: Block -> () | BlockError,
            #[frees_space]
            2: Unblock -> (),
            3: Mute -> () | BlockError,
            #[frees_space]
            4: Unmute -> (),
            5: NoteBlocked -> (),
            #[frees_space]
            6: NoteUnblocked -> (),
            #[frees_space]
            7: UnblockAll -> (),
            8: RequireUnblocked -> () | BlockedError,
        }
        queries {
            1: FindHidden -> HiddenUsers,
            2: ListBlocked -> BarredPage,
            3: ListMuted -> BarredPage,
            4: AllHidden -> AllUsers,
        }
    }
}

event! {
    UserBlocked "blocks.blocked"
    UserUnblocked "blocks.unblocked"
    UserHidden "blocks.hidden"
    UserShown "blocks.shown"
}

/// A user blocks another one: neither sees or reaches the other.
#[data]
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
#[data]
pub struct UserUnblocked {
    /// Who had blocked.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is not to see another one any more, because of a block by one of the two, or of a mute.
#[data]
pub struct UserHidden {
    /// Who is not to see.
    pub reader: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is to see another one again: neither blocks the other, and there is no mute.
#[data]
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

/// Blocks a user: neither sees or reaches the other, and neither follows the other any more. A repeat changes nothing.
#[data]
pub struct Block {
    /// Whom.
    pub user: UserId,
}

/// Takes a block back. Follows do not come back. A repeat changes nothing.
#[data]
pub struct Unblock {
    /// Whom.
    pub user: UserId,
}

/// Mutes a user: the one who mutes sees nothing more of them, and they do not learn of it. A repeat changes nothing.
#[data]
pub struct Mute {
    /// Whom.
    pub user: UserId,
}

/// Takes a mute back. A repeat changes nothing.
#[data]
pub struct Unmute {
    /// Whom.
    pub user: UserId,
}

/// Tells a user that another one blocks them. A repeat changes nothing.
#[data]
pub struct NoteBlocked {
    /// Who blocks.
    pub by: UserId,
}

/// Tells a user that another one blocks them no more. A repeat changes nothing.
#[data]
pub struct NoteUnblocked {
    /// Who had blocked.
    pub by: UserId,
}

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
    /// Who.
    pub user: UserId,
    /// Whether the reader blocks them.
    pub is_blocked: bool,
    /// Whether they block the reader.
    pub is_blocking: bool,
    /// Whether the reader mutes them.
    pub is_muted: bool,
}

/// Asks whom the user blocks, in the order of their ids.
#[data]
pub struct ListBlocked {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom the user mutes, in the order of their ids.
#[data]
pub struct ListMuted {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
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
#[data]
#[derive(Copy)]
pub struct BarredUser {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

/// Asks for the ids of all whom the user blocks or mutes, and of the first [`BARRED_MAX`] who block the user.
#[data]
pub struct AllHidden {}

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
