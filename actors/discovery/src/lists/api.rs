//! Contract of lists: commands, queries, and limits.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Id, Time, contract, data, refusals};

pub use crate::lists::owner::RemoveFromLists;

contract! {
    /// The family of users as those who keep lists, one per user.
    pub ListOwners(ListOwnerId) "lists.owner" {
        commands {
            1: CreateList -> CreatedList | SaveListError,
            2: RenameList -> () | SaveListError,
            #[frees_space]
            3: DeleteList -> (),
            4: AddMember -> () | AddMemberError,
            #[frees_space]
            5: RemoveMember -> (),
            #[frees_space]
            6: DeleteAllLists -> (),
            #[frees_space]
            7: RemoveFromLists -> (),
        }
        queries {
            1: MyLists -> ListOverview,
            2: PageMembers -> MemberIdsPage | UnknownListError,
            3: AllMembers -> MemberIds | UnknownListError,
        }
    }
}

/// Names a user as the owner of lists. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ListOwnerId(pub UserId);

/// Names a list. Later lists have larger ids.
#[data]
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

/// Creates a list without members.
#[data]
pub struct CreateList {
    /// What it is called, at most 100 characters. Two lists may have one name.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
}

/// A list that was created.
#[data]
pub struct CreatedList {
    /// Which one.
    pub list: ListId,
}

/// Gives a list another name. A repeat changes nothing.
#[data]
pub struct RenameList {
    /// Which list.
    pub list: ListId,
    /// What it is called from now on, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
}

/// Deletes a list. A repeat changes nothing.
#[data]
pub struct DeleteList {
    /// Which list.
    pub list: ListId,
}

/// Adds a user to a list. A repeat changes nothing. Whether there is such a user is not asked here.
#[data]
pub struct AddMember {
    /// Which list.
    pub list: ListId,
    /// Whom.
    pub user: UserId,
}

/// Removes a user from a list. A repeat changes nothing.
#[data]
pub struct RemoveMember {
    /// Which list.
    pub list: ListId,
    /// Whom.
    pub user: UserId,
}

/// Deletes all lists, one after the other, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct DeleteAllLists {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Asks for the user's lists, the oldest first.
#[data]
pub struct MyLists {}

/// A user's lists.
#[data]
pub struct ListOverview {
    /// The oldest first, at most [`LISTS_MAX`].
    pub items: Vec<ListView>,
}

/// A list.
#[data]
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

/// Asks who is on a list, in the order of their ids.
#[data]
pub struct PageMembers {
    /// Which list.
    pub list: ListId,
    /// Begins behind this user, with the first one when not given.
    pub after: Option<UserId>,
    /// Most users wanted.
    pub limit: PageLimit,
}

/// Some of the members of a list.
#[data]
pub struct MemberIdsPage {
    /// In the order of their ids, at most as many as wanted.
    pub members: Vec<Member>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

/// A member of a list.
#[data]
#[derive(Copy)]
pub struct Member {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

/// Asks who is on a list.
#[data]
pub struct AllMembers {
    /// Which list.
    pub list: ListId,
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
