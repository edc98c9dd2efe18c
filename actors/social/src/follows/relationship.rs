//! Relationship operation: the relations between the caller and another user.

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::relation;
use crate::follows::api::{FindRelation, FollowerId};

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
