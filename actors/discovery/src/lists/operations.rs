//! Operations on lists: creation, members, and the feed of a list.

use std::collections::BTreeSet;

use base::accounts::api::{AccountProfile, HandleName, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use entity::operation::ASKED_MAX;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};
use social::blocks::api::{BlockedError, unless_blocked};
use social::feeds::api::{FeedPageRequest, HomeFeedError, HomePage, members_feed};

use crate::lists::api::{
    AddMember, AddMemberError, AllMembers, CreateList, ListId, ListOverview, ListOwnerId, ListView,
    Member, MyLists, NAME_CHARS_MAX, PageMembers, RemoveMember, SaveListError, UnknownListError,
};

/// Most distinct members whose accounts one [`ShowLists`] checks: ten full lists. Further ones are counted as active.
const CHECKED_MAX: usize = 5 * ASKED_MAX;

/// Asks for the user's lists, the oldest first.
#[data]
pub struct ShowLists {}

/// Adds a user to a list. A repeat changes nothing. They need not be followed, and do not learn of it.
#[data]
pub struct AddToList {
    /// Which list.
    pub list: ListId,
    /// Whom.
    pub user: UserId,
}

/// Asks who is on a list, in the order of their ids.
#[data]
pub struct ListMembers {
    /// Which list.
    pub list: ListId,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the members of a list.
#[data]
pub struct ListMembersPage {
    /// In the order of their ids, at most as many as wanted. Suspended and deleted accounts are not among them.
    pub items: Vec<ListMember>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A member of a list with what is needed to show them.
#[data]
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

impl Operation for ShowLists {
    type Reply = ListOverview;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ListOverview, Stop> {
        let owner = ListOwnerId(UserId(cx.account()?));
        let mut lists = cx.ask(&owner, &MyLists {})??.items;
        let members = cx.ask_many(lists.iter().map(|it| (owner, AllMembers { list: it.list })))?;
        let users: BTreeSet<_> = members.iter().flatten().flat_map(|it| &it.users).collect();
        let users: Vec<UserId> = users.into_iter().take(CHECKED_MAX).copied().collect();
        let mut absent = BTreeSet::<UserId>::new();
        for batch in users.chunks(ASKED_MAX) {
            let profiles = cx.ask_many_recent(batch.iter().map(|it| (*it, Profile {})))?;
            absent.extend(batch.iter().zip(profiles).filter(|it| it.1.is_err()).map(|it| *it.0));
        }
        for (list, found) in lists.iter_mut().zip(members) {
            let listed = found.iter().flat_map(|it| &it.users);
            list.members = listed.map(|it| u32::from(!absent.contains(it))).sum();
        }
        Ok(ListOverview { items: lists })
    }
}

impl Operation for AddToList {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS, AddMemberError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let Self { list, user } = *self;
        let owner = ListOwnerId(UserId(cx.account()?));
        cx.ask(&user, &Profile {})??;
        unless_blocked(
            user,
            cx,
            |cx| Ok(cx.call(&owner, &AddMember { list, user })??),
            |cx| Ok(cx.call(&owner, &RemoveMember { list, user })??),
        )
    }
}

impl Operation for ListMembers {
    type Reply = ListMembersPage;

    fn problems() -> Vec<ProblemClass> {
        UnknownListError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ListMembersPage, Stop> {
        let Self { list, cursor: after, limit } = *self;
        let owner = ListOwnerId(UserId(cx.account()?));
        let page = cx.ask(&owner, &PageMembers { list, after, limit })??;
        let profiles = page.members.iter().map(|it| (it.user, Profile {}));
        let profiles = cx.ask_many_recent(profiles)?.into_iter();
        let users = page.members.iter().zip(profiles);
        let users = users.filter_map(|(member, it)| Some(ListMember::new(*member, it.ok()?)));
        Ok(ListMembersPage { items: users.collect(), next: page.next })
    }
}

impl ListMember {
    fn new(member: Member, profile: AccountProfile) -> Self {
        let AccountProfile { user, handle, display_name, avatar, is_locked, custom, created_at } =
            profile;
        let since = member.since;
        Self { user, handle, display_name, avatar, is_locked, custom, created_at, since }
    }
}

// Operation that creates a list and shows it.

/// Creates a list without members.
#[data]
pub struct NewList {
    /// What it is called, at most 100 characters. Two lists may have one name.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
}

impl Operation for NewList {
    type Reply = ListView;

    fn problems() -> Vec<ProblemClass> {
        SaveListError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ListView, Stop> {
        let owner = ListOwnerId(UserId(cx.account()?));
        let create = CreateList { name: self.name.clone() };
        let list = cx.call(&owner, &create)??.list;
        Ok(ListView { list, name: create.name, members: 0, created_at: list.0.time() })
    }
}

// List feed operation: a page of the posts of all members of a list.

/// Asks for the newest posts of all members of a list, newest first. What they share is not among them.
#[data]
pub struct ListFeed {
    /// Which list.
    pub list: ListId,
    /// The `next` of the page before, at most 47 bytes. Begins with the newest when not given.
    pub cursor: Option<String>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for ListFeed {
    type Reply = HomePage;

    fn problems() -> Vec<ProblemClass> {
        [HomeFeedError::PROBLEMS, UnknownListError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<HomePage, Stop> {
        let owner = ListOwnerId(UserId(cx.account()?));
        let members = cx.ask(&owner, &AllMembers { list: self.list })??;
        let wanted = FeedPageRequest { cursor: self.cursor.as_deref(), limit: self.limit };
        members_feed(members.users.into_iter().collect(), wanted, cx)
    }
}
