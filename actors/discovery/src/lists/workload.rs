//! Simulation workload: users who keep lists. The feed of a list has the posts of its members, and no others.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Open, PasswordHash, UserId};
use base::page::PageLimit;
use entity::setting::SettingValues;
use entity::{Caller, Id};
use social::posts::api::{AuthorId, PostId, Publish};
use social::posts::workload::archive;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::lists::owner::{
    AddMember, AllMembers, CreateList, CreatedList, DeleteList, ListFeed, ListId, ListOwnerId,
    MyLists, RemoveMember,
};

/// The first user of this workload. All of them are authors, the first ones keep lists.
const USERS_FROM: u128 = 11_000_000;

/// Most lists that clients try to create: fewer than one user may have.
const LISTS_ASKED: u32 = 40;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(ListsWorkload {
        clients: chance.within(1..=6).try_into().expect("a few"),
        owners: chance.within(1..=3),
        users: chance.within(3..=8),
        asked: 0,
        pending: PendingOperations::default(),
        lists: BTreeMap::new(),
        members: BTreeMap::new(),
    })
}

#[derive(Clone, Copy, Debug)]
enum ListAction {
    Create(ListOwnerId),
    Delete,
    /// Adds a member, or removes one.
    Change(ListId, UserId, bool),
    Publish,
}

#[derive(Debug)]
struct ListsWorkload {
    clients: usize,
    owners: u64,
    users: u64,
    asked: u32,
    pending: PendingOperations<ListAction>,
    /// Lists that were created, and that no client has tried to delete.
    lists: BTreeMap<ListId, ListOwnerId>,
    /// The expected state of each membership that a client has tried to change.
    members: BTreeMap<(ListId, UserId), ListMembershipModel>,
}

/// Expected state of a user's membership in a list.
#[derive(Clone, Copy, Debug, Default)]
struct ListMembershipModel {
    under_way: u32,
    /// Whether the user is on the list, if that is known.
    is_member: Option<bool>,
}

impl ListsWorkload {
    fn user(&self, number: u64) -> UserId {
        UserId(Id(USERS_FROM + u128::from(number % self.users)))
    }

    fn change(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let user = self.user(chance.below(self.users));
        let chosen = chance.index(self.lists.len().max(1));
        let (list, owner) = self.lists.iter().nth(chosen).map(|(list, owner)| (*list, *owner))?;
        if chance.hits(Probability(50_000)) {
            self.lists.remove(&list);
            self.pending.begin(client, ListAction::Delete);
            return Some(Call::command(&owner, &DeleteList { list }));
        }
        let is_addition = !chance.hits(Probability(300_000));
        let first = ListMembershipModel { under_way: 0, is_member: Some(false) };
        self.members.entry((list, user)).or_insert(first).under_way += 1;
        self.pending.begin(client, ListAction::Change(list, user, is_addition));
        Some(if is_addition {
            Call::command(&owner, &AddMember { list, user })
        } else {
            Call::command(&owner, &RemoveMember { list, user })
        })
    }

    fn check_list(
        &self,
        list: ListId,
        archives: &BTreeMap<UserId, Vec<PostId>>,
        view: &mut SettledWorld<'_>,
    ) -> Result<(), String> {
        let owner = self.lists[&list];
        let lists = view.ask(&owner, &MyLists {})?.items;
        let found = lists.into_iter().find(|it| it.list == list);
        let found = found.ok_or_else(|| format!("{list} is lost"))?;
        let members: BTreeSet<_> =
            view.ask(&owner, &AllMembers { list })?.users.into_iter().collect();
        holds(found.members as usize == members.len(), || {
            format!("{list} counts {}, and has {members:?}", found.members)
        })?;
        for ((_, user), known) in self.members.iter().filter(|((it, _), _)| *it == list) {
            let is_member = members.contains(user);
            holds(known.is_member.is_none_or(|it| it == is_member), || {
                format!("{user} should be {known:?} of {list}, and is {is_member}")
            })?;
        }
        let mut expected: Vec<_> = members.iter().flat_map(|it| &archives[it]).copied().collect();
        expected.sort_unstable_by(|one, other| other.cmp(one));
        let shown = feed(owner, list, view)?;
        holds(shown == expected, || format!("{list} shows {shown:?} of {expected:?}"))
    }
}

/// All pages of the feed of a list.
fn feed(
    owner: ListOwnerId,
    list: ListId,
    view: &mut SettledWorld<'_>,
) -> Result<Vec<PostId>, String> {
    let limit = PageLimit::try_from(7).expect("within its range");
    let mut asked = ListFeed { list, cursor: None, limit };
    let mut found = Vec::new();
    loop {
        let page = view.perform(&Caller::Account(owner.0.0), &asked)?;
        let is_first = asked.cursor.is_none();
        holds(is_first || !page.items.is_empty() || page.next.is_none(), || {
            format!("a page of {list} is empty, and others follow")
        })?;
        found.extend(page.items.into_iter().map(|it| it.post));
        let Some(next) = page.next else { return Ok(found) };
        asked.cursor = Some(next.to_string());
    }
}

impl Workload for ListsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let open = |number| {
            let handle = format!("lists_{number}").parse().expect("a handle");
            let open = Open { handle, password_hash: PasswordHash("hash".into()) };
            Call::command(&self.user(number), &open)
        };
        (0..self.users).map(open).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if self.asked < LISTS_ASKED && chance.hits(Probability(50_000)) || self.asked == 0 {
            self.asked += 1;
            let owner = ListOwnerId(self.user(chance.below(self.owners)));
            self.pending.begin(client, ListAction::Create(owner));
            return Some(Call::command(&owner, &CreateList { name: "Friends".to_owned() }));
        }
        if chance.flips()
            && let Some(call) = self.change(client, chance)
        {
            return Some(call);
        }
        let author = AuthorId(self.user(chance.below(self.users)));
        self.pending.begin(client, ListAction::Publish);
        Some(Call::command(&author, &Publish { body: "Look".to_owned() }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (action, fate) = (self.pending.end(client), OperationFate::of(done));
        let mut may_be_refused = false;
        match action {
            ListAction::Create(owner) => {
                if let Some(CreatedList { list }) = done.reply() {
                    self.lists.insert(list, owner);
                }
            }
            ListAction::Change(list, user, is_addition) => {
                may_be_refused = !self.lists.contains_key(&list);
                let known = self.members.get_mut(&(list, user)).expect("noted when it began");
                // Of two changes at once it is unknown which came last.
                let is_known = known.under_way == 1
                    && known.is_member.is_some()
                    && fate == OperationFate::Done;
                known.under_way -= 1;
                known.is_member = is_known.then_some(is_addition);
            }
            ListAction::Delete | ListAction::Publish => {}
        }
        holds(fate != OperationFate::Refused || may_be_refused, || format!("{action:?} is refused"))
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for action in self.pending.unfinished() {
            if let ListAction::Change(list, user, _) = *action {
                self.members.entry((list, user)).or_default().is_member = None;
            }
        }
        let mut archives = BTreeMap::new();
        for number in 0..self.users {
            let author = self.user(number);
            let posts = archive(view, AuthorId(author)).under(&author)?;
            archives.insert(author, posts.into_keys().collect());
        }
        for list in self.lists.keys() {
            self.check_list(*list, &archives, view).under(&self.lists[list])?;
        }
        Ok(())
    }
}
