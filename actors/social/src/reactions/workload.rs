//! Simulation workload: users who react to posts and take it back while posts are deleted. Both sides of each reaction
//! agree in the end, and counts equal what they count.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::posts::api::{AuthorId, Delete, PostId, PostRef, Publish, PublishedPost};
use crate::reactions::comment_workload::CommentsWorkload;
use crate::reactions::post::{CountReactions, ListReactors};
use crate::reactions::reactor::{FindOwn, ListOwn, React, Unreact};
use crate::reactions::types::{OwnReaction, Reaction, ReactorId};

/// The first user of this workload.
const USERS_FROM: u128 = 7_000_000;

/// The author of all posts.
const AUTHOR: UserId = UserId(Id(USERS_FROM));

/// The workload of reactions: either likes, shares and bookmarks, or comments.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    if chance.flips() {
        return Box::new(CommentsWorkload::new(chance));
    }
    Box::new(ReactionsWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=30),
        pending: PendingOperations::default(),
        posts: BTreeMap::new(),
        busy: BTreeSet::new(),
        last: BTreeMap::new(),
    })
}

/// A user, a post, and one kind of reaction.
type ReactionTriple = (UserId, PostId, Reaction);

#[derive(Clone, Copy, Debug)]
enum ReactionAction {
    Publish,
    Delete(PostId),
    Change(ReactionTriple, bool),
}

#[derive(Debug)]
struct ReactionsWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<ReactionAction>,
    /// Known posts, and what became of their deletion.
    posts: BTreeMap<PostId, Option<OperationFate>>,
    /// Reactions with a request in flight.
    busy: BTreeSet<ReactionTriple>,
    /// Whether the reaction exists; `None` when it is unknown.
    last: BTreeMap<ReactionTriple, Option<bool>>,
}

impl ReactionsWorkload {
    fn user(&self, number: u64) -> UserId {
        debug_assert!(number < self.users, "one of the users");
        UserId(Id(USERS_FROM + u128::from(number)))
    }

    fn change(&mut self, client: usize, post: PostId, chance: &mut Rng) -> Call {
        let user = self.user(chance.below(self.users));
        let (reaction, is_react) =
            (*chance.pick(&Reaction::ALL), chance.hits(Probability(650_000)));
        let triple = (user, post, reaction);
        if !self.busy.insert(triple) {
            // Another request is in flight: of two at once it is unknown which came last.
            self.last.insert(triple, None);
        }
        self.pending.begin(client, ReactionAction::Change(triple, is_react));
        if is_react {
            let of = PostRef { author: AUTHOR, post };
            Call::command(&ReactorId(user), &React { of, reaction })
        } else {
            Call::command(&ReactorId(user), &Unreact { user: AUTHOR, post, reaction })
        }
    }

    fn check_post(
        post: PostId,
        given: &BTreeSet<ReactionTriple>,
        view: &mut SettledWorld<'_>,
    ) -> Result<(), String> {
        let counts = view.ask(&post, &CountReactions {})?;
        for reaction in Reaction::ALL {
            let users = reactors(view, post, reaction)?;
            let of_post = given.iter().filter(|(_, it, kind)| (*it, *kind) == (post, reaction));
            let expected: BTreeSet<UserId> = of_post.map(|(user, _, _)| *user).collect();
            holds(users == expected, || {
                format!("{post} has {reaction:?} of {users:?}, and {expected:?} have it")
            })?;
            let counted = match reaction {
                Reaction::Like => counts.likes,
                Reaction::Share => counts.shares,
                Reaction::Bookmark => continue,
            };
            holds(counted as usize == users.len(), || {
                format!("{post} counts {counts:?}, and {reaction:?} has {users:?}")
            })?;
        }
        Ok(())
    }

    /// A user's reactions, according to both lists of the user.
    fn check_user(
        &self,
        user: UserId,
        view: &mut SettledWorld<'_>,
    ) -> Result<BTreeSet<ReactionTriple>, String> {
        let mut listed = BTreeSet::new();
        for reaction in Reaction::ALL {
            let found = own(view, user, reaction)?;
            listed.extend(found.into_iter().map(|post| (user, post, reaction)));
        }
        let posts: Vec<PostId> = self.posts.keys().copied().collect();
        let mut found = BTreeSet::new();
        for posts in posts.chunks(100) {
            let own = view.ask(&ReactorId(user), &FindOwn { posts: posts.to_vec() })?.reactions;
            found.extend(
                own.into_iter().map(|OwnReaction { post, reaction }| (user, post, reaction)),
            );
        }
        holds(found == listed, || format!("{user} has {found:?}, and lists {listed:?}"))?;
        for ((_, post, reaction), last) in self.last.iter().filter(|((it, _, _), _)| *it == user) {
            let is = found.contains(&(user, *post, *reaction));
            let expected = match self.posts[post] {
                Some(OperationFate::Done) => Some(false),
                Some(OperationFate::Unknown) => None,
                Some(OperationFate::Refused) | None => *last,
            };
            holds(expected.is_none_or(|it| it == is), || {
                format!("{reaction:?} of {user} to {post} should be {expected:?}, and is {is}")
            })?;
        }
        Ok(found)
    }
}

/// The users who have reacted to a post.
fn reactors(
    view: &mut SettledWorld<'_>,
    post: PostId,
    reaction: Reaction,
) -> Result<BTreeSet<UserId>, String> {
    let (mut found, mut before) = (BTreeSet::new(), None);
    loop {
        let list = ListReactors { reaction, before, limit: PageLimit::default() };
        let page = view.ask(&post, &list)?;
        for user in page.items {
            holds(found.insert(user), || format!("{user} is there twice"))?;
        }
        before = page.next;
        if before.is_none() {
            return Ok(found);
        }
    }
}

/// The posts to which a user has reacted.
fn own(
    view: &mut SettledWorld<'_>,
    user: UserId,
    reaction: Reaction,
) -> Result<BTreeSet<PostId>, String> {
    let (mut found, mut before) = (BTreeSet::new(), None);
    loop {
        let list = ListOwn { reaction, before, limit: PageLimit::default() };
        let page = view.ask(&ReactorId(user), &list)?;
        found.extend(page.posts.into_iter().map(|it| it.post));
        before = page.next;
        if before.is_none() {
            return Ok(found);
        }
    }
}

impl Workload for ReactionsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let kept = self.posts.iter().filter(|(_, deleted)| deleted.is_none());
        let kept: Vec<PostId> = kept.map(|(post, _)| *post).collect();
        if kept.is_empty() || chance.hits(Probability(50_000)) {
            self.pending.begin(client, ReactionAction::Publish);
            return Some(Call::command(&AuthorId(AUTHOR), &Publish { body: "Like me".to_owned() }));
        }
        let post = *chance.pick(&kept);
        if !chance.hits(Probability(30_000)) {
            return Some(self.change(client, post, chance));
        }
        self.posts.insert(post, Some(OperationFate::Unknown));
        self.pending.begin(client, ReactionAction::Delete(post));
        Some(Call::command(&AuthorId(AUTHOR), &Delete { post }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        let operation = self.pending.end(client);
        holds(fate != OperationFate::Refused, || format!("{operation:?} was refused"))?;
        match operation {
            ReactionAction::Publish => {
                self.posts.extend(done.reply().map(|PublishedPost { post }| (post, None)));
            }
            ReactionAction::Delete(post) => {
                self.posts.insert(post, Some(fate));
            }
            ReactionAction::Change(triple, is_react) => {
                self.busy.remove(&triple);
                let last = self.last.entry(triple).or_insert(Some(false));
                *last = last.and((fate == OperationFate::Done).then_some(is_react));
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut given = BTreeSet::new();
        for number in 0..self.users {
            let user = self.user(number);
            given.extend(self.check_user(user, view).under(&user)?);
        }
        for post in self.posts.keys() {
            Self::check_post(*post, &given, view).under(post)?;
        }
        Ok(())
    }
}
