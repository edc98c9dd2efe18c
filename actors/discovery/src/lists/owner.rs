//! Owner entity: the lists of one user, with their members.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::PageLimit;
use base::text::is_blank;
use entity::builtin::prelude::*;
use social::blocks::api::{UserBlocked, undo_if_blocked};

use crate::lists::types::{
    AddMemberError, CreatedList, LISTS_MAX, ListId, ListOverview, ListOwnerId, ListView,
    MEMBERS_MAX, Member, MemberIds, NAME_CHARS_MAX, SaveListError, UnknownListError,
};

/// A user as the owner of lists. All of it is in tables.
#[data]
#[derive(Default)]
pub struct ListOwner {}

tables! {
    /// The lists.
    1: pub Lists "lists": ListId => UserList;
    /// The members of each list, with the time at which they were added.
    2: pub Members "members": (ListId, UserId) => Time;
}

/// A list without its members.
#[data(json)]
pub struct UserList {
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
        /// What it is called, at most 100 characters. Two lists may have one name.
        #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
        name: String,
    ) -> Result<CreatedList, SaveListError> {
        check_name(&name)?;
        if cx.scan_all::<Lists>(LISTS_MAX).len() == LISTS_MAX {
            return Err(SaveListError::Full);
        }

        let list = ListId(cx.id());
        cx.put::<Lists>(&list, &UserList { name, members: 0 });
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

        cx.put::<Lists>(&list, &UserList { name, ..found });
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

    /// Adds a user to a list. A repeat changes nothing. Whether there is such a user is not asked here.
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

    /// Asks for the user's lists, the oldest first.
    #[query(1)]
    fn my_lists(&self, cx: &Context) -> ListOverview {
        let shown = |(list, UserList { name, members }): (ListId, _)| {
            let created_at = list.0.time();
            ListView { list, name, members, created_at }
        };
        let lists = cx.scan_all::<Lists>(LISTS_MAX);
        ListOverview { items: lists.into_iter().map(shown).collect() }
    }

    /// Asks who is on a list, in the order of their ids.
    #[query(2)]
    fn page_members(
        &self,
        cx: &Context,
        list: ListId,
        /// Begins behind this user, with the first one when not given.
        after: Option<UserId>,
        limit: PageLimit,
    ) -> Result<Page<Member, UserId>, UnknownListError> {
        check_list(list, cx)?;
        let page = cx.page_under::<Members, _, _>(&list, after, limit.items());
        Ok(page.map(|(user, since)| Member { user, since }))
    }

    /// Asks who is on a list.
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
