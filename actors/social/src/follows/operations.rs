//! Operations on follows: follow, remove a follower, lists, and the relationship with another user.

use std::collections::BTreeSet;

use base::accounts::api::{HandleName, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockedError, check_blocked, hidden, relation};
use crate::follows::follower::{
    FindRelation, Follow, Following, ListRequests, RequestFollow, Unfollow,
};
use crate::follows::people::{ListedUser, PeoplePage, Person, people};
use crate::follows::types::{FollowError, Followed, FollowerId};
use crate::posts::api::{AuthorId, FindFollowers};

/// Asks whom the caller follows, in the order of their ids.
#[json]
pub struct MyFollowing {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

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

/// Asks who asks to follow the caller, in the order of their ids.
#[json]
pub struct FollowRequests {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom a user follows, in the order of their ids.
#[json]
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
#[json]
pub struct UserFollowers {
    /// Which user.
    pub user: UserId,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

#[operation]
async fn my_following(
    request: &MyFollowing,
    cx: &RequestContext,
) -> Result<MyFollowingPage, Problem> {
    let caller = UserId(cx.account()?);
    let read = async |after, limit, cx: &RequestContext| following(caller, after, limit, cx).await;
    let PeoplePage { items, next } = people(request.cursor, request.limit, cx, read).await?;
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

#[operation]
async fn follow_requests(
    request: &FollowRequests,
    cx: &RequestContext,
) -> Result<PeoplePage, Problem> {
    let caller = FollowerId(UserId(cx.account()?));
    people(request.cursor, request.limit, cx, |after, limit, cx| {
        let page = cx.ask(&caller, &ListRequests { after, limit }).await?;
        Ok((listed(page.users), page.next))
    })
    .await
}

#[operation(errors(ProfileError, BlockedError))]
async fn user_following(
    request: &UserFollowing,
    cx: &RequestContext,
) -> Result<PeoplePage, Problem> {
    let user = request.user;
    check_reader(user, cx).await?;
    people(request.cursor, request.limit, cx, |after, limit, cx| {
        let (users, next) = following(user, after, limit, cx).await?;
        Ok((seen(user, users, cx).await?, next))
    })
    .await
}

#[operation(errors(ProfileError, BlockedError))]
async fn user_followers(
    request: &UserFollowers,
    cx: &RequestContext,
) -> Result<PeoplePage, Problem> {
    let user = request.user;
    check_reader(user, cx).await?;
    people(request.cursor, request.limit, cx, |after, limit, cx| {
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

type Listed = (Vec<ListedUser>, Option<UserId>);

async fn following(
    user: UserId,
    after: Option<UserId>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<Listed, Problem> {
    let page = cx.ask(&FollowerId(user), &Following { after, limit }).await?;
    Ok((listed(page.users), page.next))
}

fn listed(users: Vec<Followed>) -> Vec<ListedUser> {
    users.into_iter().map(|it| ListedUser { user: it.user, since: Some(it.since) }).collect()
}

/// Leaves out whom the caller is not to see, but for the caller's own lists: there users find whom they mute.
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

// Follow operation: follows a user, or asks one who decides who follows.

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

// Relationship operation: the relations between the caller and another user.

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

// Operation that removes a follower.

/// Ends the follow of another user, who is not told and may follow again. A repeat changes nothing.
#[json]
pub struct RemoveOwnFollower {
    /// Whose follow.
    pub user: UserId,
}

#[operation]
async fn remove_own_follower(
    request: &RemoveOwnFollower,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let user = UserId(cx.account()?);
    cx.call(&FollowerId(request.user), &Unfollow { user }).await
}
