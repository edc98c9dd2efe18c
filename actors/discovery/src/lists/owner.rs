//! Owner entity, which has the lists of one user with their members, and the operations on them.

use std::collections::BTreeSet;

use base::accounts::api::{AccountProfile, HandleName, Profile, ProfileError, UserId};
use base::closing::go_on;
use base::custom::Custom;
use base::page::PageLimit;
use base::text::is_blank;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;
use social::blocks::api::{BlockedError, UserBlocked, undo_if_blocked, unless_blocked};
use social::feeds::api::{FeedPageRequest, HomeFeedError, HomePage, members_feed};

/// Names a user as the owner of lists. Colocated with the user's account.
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

/// Most members of one list. Each of them is queried for every page of its feed.
pub const MEMBERS_MAX: u32 = 500;

/// Longest name of a list, in characters.
pub const NAME_CHARS_MAX: usize = 100;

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
pub struct ListMemberEntry {
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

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

/// A user as the owner of lists. All of it is in tables.
#[data]
#[derive(Default)]
pub struct ListOwner {}

tables! {
    1: pub Lists "lists": ListId => UserListRow;
    /// The members of each list, with the time at which they were added.
    2: pub Members "members": (ListId, UserId) => Time;
}

/// A list without its members.
#[data(json)]
pub struct UserListRow {
    /// What it is called, at most 100 characters.
    pub name: String,
    /// How many members it has.
    pub members: u32,
}

#[actor("lists.owner", key = ListOwnerId, tables(Lists, Members))]
impl ListOwner {
    /// Creates a list without members.
    #[command(1)]
    fn create_list(
        &mut self,
        cx: &mut Context,
        /// At most 100 characters. Names need not be unique.
        #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
        name: String,
    ) -> Result<CreatedList, SaveListError> {
        check_name(&name)?;
        if cx.scan_all::<Lists>(LISTS_MAX).len() == LISTS_MAX {
            return Err(SaveListError::Full);
        }

        let list = ListId(cx.id());
        cx.put::<Lists>(&list, &UserListRow { name, members: 0 });
        Ok(CreatedList { list })
    }

    /// Gives a list another name. A repeat changes nothing.
    #[command(2, json)]
    fn rename_list(
        &mut self,
        cx: &mut Context,
        /// Which list.
        list: ListId,
        /// What it is called from now on, at most 100 characters.
        #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
        name: String,
    ) -> Result<(), SaveListError> {
        check_name(&name)?;
        let found = cx.get::<Lists>(&list).ok_or(SaveListError::Unknown)?;

        cx.put::<Lists>(&list, &UserListRow { name, ..found });
        Ok(())
    }

    /// Deletes a list. A repeat changes nothing.
    #[command(3, frees_space, json)]
    fn delete_list(
        &mut self,
        cx: &mut Context,
        /// Which list.
        list: ListId,
    ) {
        for user in members(list, cx) {
            cx.remove::<Members>(&(list, user));
        }
        cx.remove::<Lists>(&list);
    }

    /// Adds a user to a list. A repeat changes nothing. It does not check that the user exists.
    #[command(4)]
    fn add_member(
        &mut self,
        cx: &mut Context,
        list: ListId,
        user: UserId,
    ) -> Result<(), AddMemberError> {
        let mut found = cx.get::<Lists>(&list).ok_or(AddMemberError::Unknown)?;
        if cx.get::<Members>(&(list, user)).is_some() {
            return Ok(());
        }
        if found.members == MEMBERS_MAX {
            return Err(AddMemberError::Full);
        }

        found.members += 1;
        cx.put::<Lists>(&list, &found);
        cx.put::<Members>(&(list, user), &cx.now());
        undo_if_blocked((cx.key().0, user), &RemoveMember { list, user }, cx);
        Ok(())
    }

    /// Removes a user from a list. A repeat changes nothing.
    #[command(5, frees_space, json)]
    fn remove_member(
        &mut self,
        cx: &mut Context,
        /// Which list.
        list: ListId,
        /// Whom.
        user: UserId,
    ) {
        if cx.get::<Members>(&(list, user)).is_none() {
            return;
        }

        let mut found = cx.get::<Lists>(&list).expect("its members go with a list");
        found.members -= 1;
        cx.put::<Lists>(&list, &found);
        cx.remove::<Members>(&(list, user));
    }

    /// Deletes all lists, one after the other, because the account was deleted.
    #[command(6, frees_space)]
    #[derive(Copy)]
    fn delete_all_lists(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let first = cx.scan_all::<Lists>(1).pop();
        if let Some((list, _)) = first {
            self.delete_list(cx, list);
        }
        go_on(first.is_some(), is_last, |is_last| DeleteAllLists { is_last }, cx);
    }

    /// Reads the user's lists, the oldest first.
    #[query(1)]
    fn my_lists(&self, cx: &Context) -> ListOverview {
        let shown = |(list, UserListRow { name, members }): (ListId, _)| {
            let created_at = list.0.time();
            ListView { list, name, members, created_at }
        };
        let lists = cx.scan_all::<Lists>(LISTS_MAX);
        ListOverview { items: lists.into_iter().map(shown).collect() }
    }

    /// Returns who is on a list, in the order of their ids.
    #[query(2)]
    fn page_members(
        &self,
        cx: &Context,
        list: ListId,
        /// Begins behind this user, with the first one when not given.
        after: Option<UserId>,
        limit: PageLimit,
    ) -> Result<Page<ListMemberEntry, UserId>, UnknownListError> {
        check_list(list, cx)?;
        let page = cx.page_under::<Members, _, _>(&list, after, limit.items());
        Ok(page.map(|(user, since)| ListMemberEntry { user, since }))
    }

    /// Returns who is on a list.
    #[query(3)]
    fn all_members(&self, cx: &Context, list: ListId) -> Result<MemberIds, UnknownListError> {
        check_list(list, cx)?;
        Ok(MemberIds { users: members(list, cx) })
    }

    /// Takes a user off all lists. A repeat changes nothing.
    #[command(7, frees_space)]
    fn remove_from_lists(&mut self, cx: &mut Context, user: UserId) {
        for (list, _) in cx.scan_all::<Lists>(LISTS_MAX) {
            self.remove_member(cx, list, user);
        }
    }
}

fn check_name(name: &str) -> Result<(), SaveListError> {
    match name.chars().count() {
        1..=NAME_CHARS_MAX if is_blank(name) => Err(SaveListError::NameBlank),
        1..=NAME_CHARS_MAX => Ok(()),
        chars => Err(SaveListError::NameSize { chars: chars as u64 }),
    }
}

fn check_list(list: ListId, cx: &Context<'_, ListOwner>) -> Result<(), UnknownListError> {
    cx.get::<Lists>(&list).map(|_| ()).ok_or(UnknownListError::Unknown)
}

fn members(list: ListId, cx: &Context<'_, ListOwner>) -> Vec<UserId> {
    cx.page_under::<Members, _, _>(&list, None, MEMBERS_MAX as usize).map(|it| it.0).items
}

/// A block takes each of the two users off the lists of the other.
pub(super) fn blocked(it: &UserBlocked) -> Vec<(ListOwnerId, RemoveFromLists)> {
    it.sides().map(|(owner, user)| (ListOwnerId(owner), RemoveFromLists { user })).into()
}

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
    fn new(member: ListMemberEntry, profile: AccountProfile) -> Self {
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
    let create = CreateList { name };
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
