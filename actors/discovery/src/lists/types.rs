//! Shared types of lists: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

/// Names a user as the owner of lists. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ListOwnerId(pub UserId);

/// Names a list. Later lists have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct ListId(pub Id);

entity::key! { ListOwnerId(UserId) ListId(Id) }

/// Most lists of one user.
pub const LISTS_MAX: usize = 50;

/// Most members of one list. Each of them is asked for every page of its feed.
pub const MEMBERS_MAX: u32 = 500;

/// Longest name of a list, in characters.
pub const NAME_CHARS_MAX: usize = 100;

/// A list that was created.
#[data]
pub struct CreatedList {
    pub list: ListId,
}

/// A user's lists.
#[data(json)]
pub struct ListOverview {
    /// The oldest first, at most [`LISTS_MAX`].
    pub items: Vec<ListView>,
}

/// A list.
#[data(json)]
pub struct ListView {
    /// Which one.
    pub list: ListId,
    /// What it is called, at most 100 characters.
    pub name: String,
    /// How many members it has, without suspended and deleted accounts.
    pub members: u32,
    /// When it was created.
    pub created_at: Time,
}

/// A member of a list.
#[data(json)]
#[derive(Copy)]
pub struct Member {
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

/// The members of a list.
#[data]
pub struct MemberIds {
    /// In the order of their ids, at most [`MEMBERS_MAX`].
    pub users: Vec<UserId>,
}

refusals! {
    /// Why a list is not created, or not given another name.
    pub SaveListError {
        NameSize { chars: u64 } => 422 "list_name_size" "The name has {chars} characters; use 1 to {NAME_CHARS_MAX}.",
        NameBlank => 422 "list_name_blank" "The name has no visible character; write something.",
        Full => 409 "lists_full" "You have {LISTS_MAX} lists, which is the limit; delete one first.",
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
    }

    /// Why a user is not added to a list.
    pub AddMemberError {
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
        Full => 409 "list_full" "The list has {MEMBERS_MAX} members, which is the limit; remove one first.",
    }

    /// Why there is nothing to say of a list.
    pub UnknownListError {
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
    }
}
