//! Operations on follows: follow, remove a follower, lists, and the relationship with another user.

use std::collections::BTreeSet;

use base::accounts::api::{HandleName, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::blocks::api::{BlockedError, check_blocked, hidden, relation};
use crate::follows::api::{
    FindRelation, Follow, FollowError, Followed, FollowerId, Following, ListRequests, ListedUser,
    PeoplePage, Person, RequestFollow, Unfollow, people,
};
use crate::posts::api::{AuthorId, FindFollowers};

/// Asks whom the caller follows, in the order of their ids.
#[data]
pub struct MyFollowing {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of the users whom the caller follows.
#[data]
pub struct MyFollowingPage {
    /// In the order of their ids, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<FollowedPerson>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A user whom the caller follows.
#[data]
pub struct FollowedPerson {
    /// Who.
    pub user: UserId,
    /// The user's handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if the user has one.
    pub display_name: Option<String>,
    /// The file with the user's picture.
    pub avatar: Option<Id>,
    /// Whether the user decides who follows.
    pub is_locked: bool,
    /// The application's own fields of the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// When the account was opened.
    pub created_at: Time,
    /// Since when the caller follows.
    pub since: Time,
}

/// Asks who asks to follow the caller, in the order of their ids.
#[data]
pub struct FollowRequests {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom a user follows, in the order of their ids.
#[data]
pub struct UserFollowing {
    /// Which user.
    pub user: UserId,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks who follows a user, in the order of their ids.
#[data]
pub struct UserFollowers {
    /// Which user.
    pub user: UserId,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for MyFollowing {
    type Reply = MyFollowingPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<MyFollowingPage, Stop> {
        let caller = UserId(cx.account()?);
        let read = |after, limit, cx: &mut Operating<'_>| following(caller, after, limit, cx);
        let PeoplePage { items, next } = people(self.cursor, self.limit, cx, read)?;
        Ok(MyFollowingPage {
            items: items.into_iter().filter_map(FollowedPerson::of).collect(),
            next,
        })
    }
}

impl FollowedPerson {
    /// A follow always has a time; other lists of people may have none.
    fn of(person: Person) -> Option<Self> {
        let Person { user, handle, display_name, avatar, is_locked, custom, created_at, since } =
            person;
        let since = since?;
        Some(Self { user, handle, display_name, avatar, is_locked, custom, created_at, since })
    }
}

impl Operation for FollowRequests {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let caller = FollowerId(UserId(cx.account()?));
        people(self.cursor, self.limit, cx, |after, limit, cx| {
            let page = cx.ask(&caller, &ListRequests { after, limit })??;
            Ok((listed(page.users), page.next))
        })
    }
}

impl Operation for UserFollowing {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let user = self.user;
        check_reader(user, cx)?;
        people(self.cursor, self.limit, cx, |after, limit, cx| {
            let (users, next) = following(user, after, limit, cx)?;
            Ok((seen(user, users, cx)?, next))
        })
    }
}

impl Operation for UserFollowers {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let user = self.user;
        check_reader(user, cx)?;
        people(self.cursor, self.limit, cx, |after, limit, cx| {
            let page = cx.ask(&AuthorId(user), &FindFollowers { after, limit })??;
            let users = page.followers.into_iter().map(|user| ListedUser { user, since: None });
            Ok((seen(user, users.collect(), cx)?, page.next))
        })
    }
}

/// The rule for the lists of a user: every account reads them, except across a block.
fn check_reader(user: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    cx.ask(&user, &Profile {})??;
    check_blocked(user, cx)
}

type Listed = (Vec<ListedUser>, Option<UserId>);

fn following(
    user: UserId,
    after: Option<UserId>,
    limit: PageLimit,
    cx: &mut Operating<'_>,
) -> Result<Listed, Stop> {
    let page = cx.ask(&FollowerId(user), &Following { after, limit })??;
    Ok((listed(page.users), page.next))
}

fn listed(users: Vec<Followed>) -> Vec<ListedUser> {
    users.into_iter().map(|it| ListedUser { user: it.user, since: Some(it.since) }).collect()
}

/// Leaves out whom the caller is not to see, but for the caller's own lists: there users find whom they mute.
fn seen(
    of: UserId,
    mut users: Vec<ListedUser>,
    cx: &mut Operating<'_>,
) -> Result<Vec<ListedUser>, Stop> {
    if cx.account().is_ok_and(|it| UserId(it) == of) {
        return Ok(users);
    }
    let listed: BTreeSet<UserId> = users.iter().map(|it| it.user).collect();
    let hidden = hidden(&listed, cx)?;
    users.retain(|it| !hidden.contains(&it.user));
    Ok(users)
}

// Follow operation: follows a user, or asks one who decides who follows.

/// Begins to follow a user: their posts come into the feed. Users who decide who follows are asked: then the follow
/// begins when they accept. A repeat changes nothing.
#[data]
pub struct FollowUser {
    /// Whom.
    pub user: UserId,
}

impl Operation for FollowUser {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, FollowError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let follower = FollowerId(UserId(cx.account()?));
        let user = self.user;
        if cx.ask(&user, &Profile {})??.is_locked {
            cx.call(&follower, &RequestFollow { user })??;
        } else {
            cx.call(&follower, &Follow { user })??;
        }
        Ok(())
    }
}

// Relationship operation: the relations between the caller and another user.

/// Asks what there is between the caller and another user.
#[data]
pub struct Relationship {
    /// Which user.
    pub user: UserId,
}

/// What there is between two users, as one of them sees it.
#[data]
#[derive(Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct RelationshipView {
    /// Whether the caller follows the user.
    pub is_following: bool,
    /// Whether the caller has asked to follow the user.
    pub is_requested: bool,
    /// Whether the user follows the caller.
    pub is_follower: bool,
    /// Whether the user has asked to follow the caller.
    pub has_requested: bool,
    /// Whether the caller blocks the user.
    pub is_blocked: bool,
    /// Whether the user blocks the caller.
    pub is_blocking: bool,
    /// Whether the caller mutes the user.
    pub is_muted: bool,
}

impl Operation for Relationship {
    type Reply = RelationshipView;

    fn problems() -> Vec<ProblemClass> {
        ProfileError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<RelationshipView, Stop> {
        let (caller, user) = (UserId(cx.account()?), self.user);
        cx.ask(&user, &Profile {})??;
        let pairs = [(caller, user), (user, caller)];
        let relations =
            cx.ask_many(pairs.map(|(of, user)| (FollowerId(of), FindRelation { user })))?;
        let [to, from]: [_; 2] = relations.try_into().expect("one answer for each question");
        let (to, from, hidden) = (to?, from?, relation(user, cx)?);
        // A block counts at once, although the follows end a moment later.
        let is_open = !hidden.is_some_and(|it| it.is_blocked || it.is_blocking);
        Ok(RelationshipView {
            is_following: is_open && to.is_following,
            is_requested: is_open && to.is_requested,
            is_follower: is_open && from.is_following,
            has_requested: is_open && to.has_requested,
            is_blocked: hidden.is_some_and(|it| it.is_blocked),
            is_blocking: hidden.is_some_and(|it| it.is_blocking),
            is_muted: hidden.is_some_and(|it| it.is_muted),
        })
    }
}

// Operation that removes a follower.

/// Ends the follow of another user, who is not told and may follow again. A repeat changes nothing.
#[data]
pub struct RemoveOwnFollower {
    /// Whose follow.
    pub user: UserId,
}

impl Operation for RemoveOwnFollower {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        Ok(cx.call(&FollowerId(self.user), &Unfollow { user })??)
    }
}
