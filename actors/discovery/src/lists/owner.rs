//! Owner entity: the lists of one user, with their members.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::page;
use base::text::is_blank;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};
use social::blocks::api::{UserBlocked, undo_if_blocked};

use crate::lists::api::{
    AddMember, AddMemberError, AllMembers, CreateList, CreatedList, DeleteAllLists, DeleteList,
    LISTS_MAX, ListId, ListOverview, ListOwnerId, ListOwners, ListView, MEMBERS_MAX, Member,
    MemberIds, MemberIdsPage, MyLists, NAME_CHARS_MAX, PageMembers, RemoveMember, RenameList,
    SaveListError, UnknownListError,
};

/// A user as the owner of lists. All of it is in tables.
#[data]
#[derive(Default)]
pub struct ListOwner {}

impl Entity for ListOwner {
    type Kind = ListOwners;
    type Tables = (Rows<Lists>, Rows<Members>);
}

/// The lists.
pub enum Lists {}

impl Table for Lists {
    const NAME: &'static str = "lists";
    const TAG: u8 = 1;
    type Key = ListId;
    type Row = UserList;
}

/// A list without its members.
#[data]
pub struct UserList {
    /// What it is called, at most 100 characters.
    pub name: String,
    /// How many members it has.
    pub members: u32,
}

/// The members of each list, with the time at which they were added.
pub enum Members {}

impl Table for Members {
    const NAME: &'static str = "members";
    const TAG: u8 = 2;
    type Key = (ListId, UserId);
    type Row = Time;
}

impl Handle<CreateList> for ListOwner {
    fn handle(
        &mut self,
        create: CreateList,
        cx: &mut Context<'_, Self>,
    ) -> Result<CreatedList, SaveListError> {
        check_name(&create.name)?;
        if cx.scan_all::<Lists>(LISTS_MAX).len() == LISTS_MAX {
            return Err(SaveListError::Full);
        }

        let list = ListId(cx.id());
        cx.put::<Lists>(&list, &UserList { name: create.name, members: 0 });
        Ok(CreatedList { list })
    }
}

impl Handle<RenameList> for ListOwner {
    fn handle(
        &mut self,
        rename: RenameList,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), SaveListError> {
        check_name(&rename.name)?;
        let found = cx.get::<Lists>(&rename.list).ok_or(SaveListError::Unknown)?;

        cx.put::<Lists>(&rename.list, &UserList { name: rename.name, ..found });
        Ok(())
    }
}

impl Handle<DeleteList> for ListOwner {
    fn handle(&mut self, delete: DeleteList, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for member in members(delete.list, None, MEMBERS_MAX as usize, cx) {
            cx.remove::<Members>(&(delete.list, member.user));
        }
        cx.remove::<Lists>(&delete.list);
        Ok(())
    }
}

impl Handle<AddMember> for ListOwner {
    fn handle(&mut self, add: AddMember, cx: &mut Context<'_, Self>) -> Result<(), AddMemberError> {
        let AddMember { list, user } = add;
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
}

impl Handle<RemoveMember> for ListOwner {
    fn handle(&mut self, remove: RemoveMember, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let RemoveMember { list, user } = remove;
        if cx.get::<Members>(&(list, user)).is_none() {
            return Ok(());
        }

        let mut found = cx.get::<Lists>(&list).expect("its members go with a list");
        found.members -= 1;
        cx.put::<Lists>(&list, &found);
        cx.remove::<Members>(&(list, user));
        Ok(())
    }
}

impl Handle<DeleteAllLists> for ListOwner {
    fn handle(&mut self, all: DeleteAllLists, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let first = cx.scan_all::<Lists>(1).pop();
        if let Some((list, _)) = first {
            self.handle(DeleteList { list }, cx)?;
        }
        go_on(first.is_some(), all.is_last, |is_last| DeleteAllLists { is_last }, cx);
        Ok(())
    }
}

impl Answer<MyLists> for ListOwner {
    fn answer(&self, _: MyLists, view: &Context<'_, Self>) -> Result<ListOverview, Never> {
        let shown = |(list, UserList { name, members }): (ListId, _)| {
            let created_at = list.0.time();
            ListView { list, name, members, created_at }
        };
        let lists = view.scan_all::<Lists>(LISTS_MAX);
        Ok(ListOverview { items: lists.into_iter().map(shown).collect() })
    }
}

impl Answer<PageMembers> for ListOwner {
    fn answer(
        &self,
        wanted: PageMembers,
        view: &Context<'_, Self>,
    ) -> Result<MemberIdsPage, UnknownListError> {
        check_list(wanted.list, view)?;
        let items_max = wanted.limit.items();
        let found = members(wanted.list, wanted.after, items_max + 1, view);
        let (rows, next) = page(found.into_iter().map(|it| (it.user, it)).collect(), items_max);
        Ok(MemberIdsPage { members: rows.into_iter().map(|(_, it)| it).collect(), next })
    }
}

impl Answer<AllMembers> for ListOwner {
    fn answer(
        &self,
        wanted: AllMembers,
        view: &Context<'_, Self>,
    ) -> Result<MemberIds, UnknownListError> {
        check_list(wanted.list, view)?;
        let found = members(wanted.list, None, MEMBERS_MAX as usize, view);
        Ok(MemberIds { users: found.into_iter().map(|it| it.user).collect() })
    }
}

fn check_name(name: &str) -> Result<(), SaveListError> {
    match name.chars().count() {
        1..=NAME_CHARS_MAX if is_blank(name) => Err(SaveListError::NameBlank),
        1..=NAME_CHARS_MAX => Ok(()),
        chars => Err(SaveListError::NameSize { chars: chars as u64 }),
    }
}

fn check_list(list: ListId, view: &Context<'_, ListOwner>) -> Result<(), UnknownListError> {
    view.get::<Lists>(&list).map(|_| ()).ok_or(UnknownListError::Unknown)
}

/// Members of a list, in the order of their ids, from behind one of them.
fn members(
    list: ListId,
    after: Option<UserId>,
    limit: usize,
    view: &Context<'_, ListOwner>,
) -> Vec<Member> {
    let from = after.map_or(UserId::MIN, UserId::next);
    let rows = view.scan::<Members>(&(list, from), limit);
    let of_list = rows.into_iter().take_while(|((it, _), _)| *it == list);
    of_list.map(|((_, user), since)| Member { user, since }).collect()
}

// Owner entity: a block takes each of the two users off the lists of the other.

/// Takes a user off all lists. A repeat changes nothing.
#[data]
pub struct RemoveFromLists {
    /// Whom.
    pub user: UserId,
}

impl Handle<RemoveFromLists> for ListOwner {
    fn handle(&mut self, remove: RemoveFromLists, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for (list, _) in cx.scan_all::<Lists>(LISTS_MAX) {
            self.handle(RemoveMember { list, user: remove.user }, cx)?;
        }
        Ok(())
    }
}

pub(super) fn blocked(it: &UserBlocked) -> Vec<(ListOwnerId, RemoveFromLists)> {
    it.sides().map(|(owner, user)| (ListOwnerId(owner), RemoveFromLists { user })).into()
}
