//! Operations on follows: follow, remove a follower, lists, and the relationship with another user.

use std::collections::BTreeSet;

use base::accounts::api::{AccountProfile, HandleName, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::page::{PageLimit, fill};
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockedError, check_blocked, hidden, relation};
use crate::follows::follower::{
    FindRelation, Follow, FollowError, FollowedUser, FollowerId, Following, ListRequests,
    RequestFollow, Unfollow,
};
use crate::posts::api::{AuthorId, FindFollowers};

/// Some of the users whom the caller follows.
#[json]
pub struct MyFollowingPage {
    /// In the order of their ids, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<FollowedPerson>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A user whom the caller follows.
#[json]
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

/// Asks whom the caller follows, in the order of their ids.
#[operation]
async fn my_following(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<MyFollowingPage, Problem> {
    let caller = UserId(cx.account()?);
    let read = |after, limit| following(caller, after, limit, cx);
    let PeoplePage { items, next } = people(cursor, limit, cx, read).await?;
    Ok(MyFollowingPage { items: items.into_iter().filter_map(FollowedPerson::of).collect(), next })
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

/// Asks who asks to follow the caller, in the order of their ids.
#[operation]
async fn follow_requests(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PeoplePage, Problem> {
    let caller = FollowerId(UserId(cx.account()?));
    people(cursor, limit, cx, async |after, limit| {
        let page = cx.ask(&caller, &ListRequests { after, limit }).await?;
        Ok((listed(page.items), page.next))
    })
    .await
}

/// Asks whom a user follows, in the order of their ids.
#[operation(errors(ProfileError, BlockedError))]
async fn user_following(
    cx: &RequestContext,
    /// Which user.
    user: UserId,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PeoplePage, Problem> {
    check_reader(user, cx).await?;
    people(cursor, limit, cx, async |after, limit| {
        let (users, next) = following(user, after, limit, cx).await?;
        Ok((seen(user, users, cx).await?, next))
    })
    .await
}

/// Asks who follows a user, in the order of their ids.
#[operation(errors(ProfileError, BlockedError))]
async fn user_followers(
    cx: &RequestContext,
    /// Which user.
    user: UserId,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PeoplePage, Problem> {
    check_reader(user, cx).await?;
    people(cursor, limit, cx, async |after, limit| {
        let page = cx.ask(&AuthorId(user), &FindFollowers { after, limit }).await?;
        let users = page.followers.into_iter().map(|user| ListedUser { user, since: None });
        Ok((seen(user, users.collect(), cx).await?, page.next))
    })
    .await
}

/// The rule for the lists of a user: every account reads them, except across a block.
async fn check_reader(user: UserId, cx: &RequestContext) -> Result<(), Problem> {
    cx.ask(&user, &Profile {}).await?;
    check_blocked(user, cx).await
}

async fn following(
    user: UserId,
    after: Option<UserId>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<ListedUsers, Problem> {
    let page = cx.ask(&FollowerId(user), &Following { after, limit }).await?;
    Ok((listed(page.users), page.next))
}

fn listed(users: Vec<FollowedUser>) -> Vec<ListedUser> {
    users.into_iter().map(|it| ListedUser { user: it.user, since: Some(it.since) }).collect()
}

/// Filters out users that are hidden from the caller, except in the caller's own lists, where users find those that
/// they mute.
async fn seen(
    of: UserId,
    mut users: Vec<ListedUser>,
    cx: &RequestContext,
) -> Result<Vec<ListedUser>, Problem> {
    if cx.account().is_ok_and(|it| UserId(it) == of) {
        return Ok(users);
    }
    let listed: BTreeSet<UserId> = users.iter().map(|it| it.user).collect();
    let hidden = hidden(&listed, cx).await?;
    users.retain(|it| !hidden.contains(&it.user));
    Ok(users)
}

/// Begins to follow a user: their posts come into the feed. Users who decide who follows are asked: then the follow
/// begins when they accept. A repeat changes nothing.
#[operation(errors(ProfileError, FollowError))]
async fn follow_user(
    cx: &RequestContext,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    let follower = FollowerId(UserId(cx.account()?));
    if cx.ask(&user, &Profile {}).await?.is_locked {
        cx.call(&follower, &RequestFollow { user }).await?;
    } else {
        cx.call(&follower, &Follow { user }).await?;
    }
    Ok(())
}

/// What there is between two users, as one of them sees it.
#[json]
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

/// Asks what there is between the caller and another user.
#[operation(errors(ProfileError))]
async fn relationship(
    cx: &RequestContext,
    /// Which user.
    user: UserId,
) -> Result<RelationshipView, Problem> {
    let caller = UserId(cx.account()?);
    cx.ask(&user, &Profile {}).await?;
    let pairs = [(caller, user), (user, caller)];
    let relations =
        cx.ask_many(pairs.map(|(of, user)| (FollowerId(of), FindRelation { user }))).await?;
    let [to, from]: [_; 2] = relations.try_into().expect("one answer for each question");
    let (to, from, hidden) = (to?, from?, relation(user, cx).await?);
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

/// Ends the follow of another user, who is not told and may follow again. A repeat changes nothing.
#[operation]
async fn remove_own_follower(
    cx: &RequestContext,
    /// Whose follow.
    user: UserId,
) -> Result<(), Problem> {
    cx.call(&FollowerId(user), &Unfollow { user: UserId(cx.account()?) }).await
}

/// Some people of a list.
#[json]
pub struct PeoplePage {
    /// In the order of their ids, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<Person>,
    /// Where to go on, when there are more.
    pub next: Option<UserId>,
}

/// A user in a list.
#[data(json)]
pub struct Person {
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
    /// Since when the user is in the list, where that is known.
    pub since: Option<Time>,
}

/// A user of a list, of whom nothing else is known yet.
#[derive(Clone, Copy, Debug)]
pub struct ListedUser {
    pub user: UserId,
    /// Since when the user is in the list.
    pub since: Option<Time>,
}

/// A page of a list, and the cursor of the next one.
pub type ListedUsers = (Vec<ListedUser>, Option<UserId>);

/// Fills a page of people. `read` gets the cursor and the number of users that are still wanted, and is called again if
/// some have no account any more.
pub async fn people<F: Future<Output = Result<ListedUsers, Problem>>>(
    cursor: Option<UserId>,
    limit: PageLimit,
    cx: &RequestContext,
    read: impl Fn(Option<UserId>, PageLimit) -> F,
) -> Result<PeoplePage, Problem> {
    let (users, next) = fill(cursor, limit, async |cursor, limit| {
        let (listed, next) = read(cursor, limit).await?;
        Ok((with_profiles(&listed, cx).await?, next))
    })
    .await?;
    Ok(PeoplePage { items: users, next })
}

/// Adds their profiles to users of a list. Those who have no account any more are left out.
pub async fn with_profiles(
    listed: &[ListedUser],
    cx: &RequestContext,
) -> Result<Vec<Person>, Problem> {
    let profiles = cx.ask_many_recent(listed.iter().map(|it| (it.user, Profile {}))).await?;
    let people = listed.iter().zip(profiles).filter_map(|(it, profile)| {
        let AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom } =
            profile.ok()?;
        let since = it.since;
        Some(Person { user, handle, display_name, avatar, is_locked, custom, created_at, since })
    });
    Ok(people.collect())
}
