//! Operations on lists: creation, members, and the feed of a list.

use std::collections::BTreeSet;

use base::accounts::api::{AccountProfile, HandleName, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;
use social::blocks::api::{BlockedError, unless_blocked};
use social::feeds::api::{FeedPageRequest, HomeFeedError, HomePage, members_feed};

use crate::lists::owner::{AddMember, AllMembers, CreateList, MyLists, PageMembers, RemoveMember};
use crate::lists::types::{
    AddMemberError, ListId, ListOverview, ListOwnerId, ListView, Member, NAME_CHARS_MAX,
    SaveListError, UnknownListError,
};

/// Most distinct members whose accounts one [`ShowLists`] checks: ten full lists. Further ones are counted as active.
const CHECKED_MAX: usize = 5 * ASKED_MAX;

/// Some of the members of a list.
#[json]
pub struct ListMembersPage {
    /// In the order of their ids, at most as many as wanted. Suspended and deleted accounts are not among them.
    pub items: Vec<ListMember>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A member of a list with what is needed to show them.
#[json]
pub struct ListMember {
    /// Who.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if they have one.
    pub display_name: Option<String>,
    /// The file with their picture.
    pub avatar: Option<Id>,
    /// Whether they decide who follows them.
    pub is_locked: bool,
    /// The application's own fields of the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// When their account became active.
    pub created_at: Time,
    /// Since when they are on the list.
    pub since: Time,
}

/// Asks for the user's lists, the oldest first.
#[operation]
async fn show_lists(cx: &RequestContext) -> Result<ListOverview, Problem> {
    let owner = ListOwnerId(UserId(cx.account()?));
    let mut lists = cx.ask(&owner, &MyLists {}).await?.items;
    let members = cx.ask_many(lists.iter().map(|it| (owner, AllMembers { list: it.list }))).await?;
    let users: BTreeSet<_> = members.iter().flatten().flat_map(|it| &it.users).collect();
    let users: Vec<UserId> = users.into_iter().take(CHECKED_MAX).copied().collect();
    let mut absent = BTreeSet::<UserId>::new();
    for batch in users.chunks(ASKED_MAX) {
        let profiles = cx.ask_many_recent(batch.iter().map(|it| (*it, Profile {}))).await?;
        absent.extend(batch.iter().zip(profiles).filter(|it| it.1.is_err()).map(|it| *it.0));
    }
    for (list, found) in lists.iter_mut().zip(members) {
        let listed = found.iter().flat_map(|it| &it.users);
        list.members = listed.map(|it| u32::from(!absent.contains(it))).sum();
    }
    Ok(ListOverview { items: lists })
}

/// Adds a user to a list. A repeat changes nothing. They need not be followed, and do not learn of it.
#[operation(errors(ProfileError, BlockedError, AddMemberError))]
async fn add_to_list(
    cx: &RequestContext,
    /// Which list.
    list: ListId,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    let owner = ListOwnerId(UserId(cx.account()?));
    cx.ask(&user, &Profile {}).await?;
    let add = cx.call(&owner, &AddMember { list, user });
    let remove = cx.call(&owner, &RemoveMember { list, user });
    unless_blocked(user, cx, add, remove).await
}

/// Asks who is on a list, in the order of their ids.
#[operation(errors(UnknownListError))]
async fn list_members(
    cx: &RequestContext,
    /// Which list.
    list: ListId,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ListMembersPage, Problem> {
    let owner = ListOwnerId(UserId(cx.account()?));
    let page = cx.ask(&owner, &PageMembers { list, after: cursor, limit }).await?;
    let profiles = page.items.iter().map(|it| (it.user, Profile {}));
    let profiles = cx.ask_many_recent(profiles).await?.into_iter();
    let users = page.items.iter().zip(profiles);
    let users = users.filter_map(|(member, it)| Some(ListMember::new(*member, it.ok()?)));
    Ok(ListMembersPage { items: users.collect(), next: page.next })
}

impl ListMember {
    fn new(member: Member, profile: AccountProfile) -> Self {
        let AccountProfile { user, handle, display_name, avatar, is_locked, custom, created_at } =
            profile;
        let since = member.since;
        Self { user, handle, display_name, avatar, is_locked, custom, created_at, since }
    }
}

/// Creates a list without members.
#[operation(errors(SaveListError))]
async fn new_list(
    cx: &RequestContext,
    /// What it is called, at most 100 characters. Two lists may have one name.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    name: String,
) -> Result<ListView, Problem> {
    let owner = ListOwnerId(UserId(cx.account()?));
    let create = CreateList { name: name.clone() };
    let list = cx.call(&owner, &create).await?.list;
    Ok(ListView { list, name: create.name, members: 0, created_at: list.0.time() })
}

/// Asks for the newest posts of all members of a list, newest first. What they share is not among them.
#[operation(errors(HomeFeedError, UnknownListError))]
async fn list_feed(
    cx: &RequestContext,
    /// Which list.
    list: ListId,
    /// The `next` of the page before, at most 47 bytes. Begins with the newest when not given.
    cursor: Option<String>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<HomePage, Problem> {
    let owner = ListOwnerId(UserId(cx.account()?));
    let members = cx.ask(&owner, &AllMembers { list }).await?;
    let wanted = FeedPageRequest { cursor: cursor.as_deref(), limit };
    members_feed(members.users.into_iter().collect(), wanted, cx).await
}
