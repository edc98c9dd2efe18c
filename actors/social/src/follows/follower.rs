//! Follower entity: the users that one user follows.

use base::accounts::api::{AllUsers, UserId};
use base::page::page;
use base::suspension::{Marked, MarkedCount, Suspension, marked_count, unmark};
use entity::registry::{Items, Rows};
use entity::{Answer, Caller, Context, Entity, Handle, Never, Stream, Table, Time, data};

use crate::follows::api::{
    AllFollowed, CHANGES_MAX, Counts, FOLLOWING_MAX, FindRelation, Follow, FollowError, Followed,
    FollowerCounts, Followers, Following, FollowingPage, REQUESTED_MAX, Relation, Unfollow,
    UserFollowed, UserUnfollowed,
};
use crate::follows::blocks::{FollowBlocks, is_blocked};
use crate::follows::channel::FollowsEvent;
use crate::follows::rejections::{Rejecters, note_rejection};
use crate::follows::requests::{Requested, Requests, take_back, waiting};

/// A user as a follower of others.
#[data]
#[derive(Default)]
pub struct Follower {
    following_count: u32,
}

impl Entity for Follower {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Followers;
    type Tables = (
        Rows<Follows>,
        Items<Changes>,
        Rows<Requested>,
        Rows<Requests>,
        Rows<FollowBlocks>,
        Rows<Rejecters>,
        Rows<Suspension>,
        Rows<Marked>,
        Rows<MarkedCount>,
    );
}

/// Users whom this user follows.
pub enum Follows {}

impl Table for Follows {
    const NAME: &'static str = "follows";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = Since;
}

/// Stream of recent changes.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 2;
    const ITEMS_MAX: u64 = CHANGES_MAX;
    type Item = FollowsEvent;
}

/// Since when a user is followed.
#[data]
pub struct Since {
    /// When it began.
    pub time: Time,
}

impl Handle<Follow> for Follower {
    fn handle(&mut self, follow: Follow, cx: &mut Context<'_, Self>) -> Result<(), FollowError> {
        let user = follow.user;
        if cx.get::<Follows>(&user).is_some() {
            return Ok(());
        }
        self.check(user, cx)?;

        take_back(user, cx);
        self.begin(user, cx);
        Ok(())
    }
}

impl Handle<Unfollow> for Follower {
    fn handle(&mut self, unfollow: Unfollow, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (follower, user) = (cx.key().0, unfollow.user);
        let is_removed = *cx.caller() == Caller::Account(user.0)
            && (cx.get::<Follows>(&user).is_some() || cx.get::<Requested>(&user).is_some());
        if is_removed {
            note_rejection(user, cx);
        }
        take_back(user, cx);
        if cx.get::<Follows>(&user).is_none() {
            return Ok(());
        }

        self.following_count -= 1;
        cx.remove::<Follows>(&user);
        unmark(user, cx);
        cx.append::<Changes>(&FollowsEvent::Unfollowed { user });

        cx.publish(&UserUnfollowed { follower, user });
        Ok(())
    }
}

impl Answer<Following> for Follower {
    fn answer(
        &self,
        following: Following,
        view: &Context<'_, Self>,
    ) -> Result<FollowingPage, Never> {
        let from = following.after.map_or(UserId::MIN, UserId::next);
        let items_max = following.limit.items();
        let (rows, next) = page(view.scan::<Follows>(&from, items_max + 1), items_max);
        let users =
            rows.into_iter().map(|(user, Since { time })| Followed { user, since: time }).collect();
        Ok(FollowingPage { users, next })
    }
}

impl Answer<AllFollowed> for Follower {
    fn answer(&self, _: AllFollowed, view: &Context<'_, Self>) -> Result<AllUsers, Never> {
        Ok(AllUsers::in_table::<Follows, _>(FOLLOWING_MAX, view))
    }
}

impl Answer<FindRelation> for Follower {
    fn answer(&self, find: FindRelation, view: &Context<'_, Self>) -> Result<Relation, Never> {
        Ok(Relation {
            is_following: view.get::<Follows>(&find.user).is_some(),
            is_requested: view.get::<Requested>(&find.user).is_some(),
            has_requested: view.get::<Requests>(&find.user).is_some(),
        })
    }
}

impl Answer<Counts> for Follower {
    fn answer(&self, _: Counts, view: &Context<'_, Self>) -> Result<FollowerCounts, Never> {
        Ok(FollowerCounts { following: self.following_count - marked_count(view) })
    }
}

impl Follower {
    /// Whether the user may follow another one, or ask to.
    pub(super) fn check(&self, user: UserId, cx: &Context<'_, Self>) -> Result<(), FollowError> {
        if cx.key().0 == user {
            return Err(FollowError::Oneself);
        }
        if is_blocked(user, cx) && !probe::mutant!(BlockForgotten) {
            return Err(FollowError::Blocked);
        }
        // Requests that wait have a place already: so there is always room for one that is accepted.
        let is_nearly_full = self.following_count + REQUESTED_MAX >= FOLLOWING_MAX;
        if is_nearly_full && self.following_count + waiting(cx) >= FOLLOWING_MAX {
            return Err(FollowError::Full);
        }
        Ok(())
    }

    /// Begins to follow a user who is not followed yet.
    pub(super) fn begin(&mut self, user: UserId, cx: &mut Context<'_, Self>) {
        self.following_count += 1;
        cx.put::<Follows>(&user, &Since { time: cx.now() });
        cx.append::<Changes>(&FollowsEvent::Followed { user });
        cx.publish(&UserFollowed { follower: cx.key().0, user });
    }
}
