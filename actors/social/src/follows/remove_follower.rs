//! Operation that removes a follower.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Stop, data};

use crate::follows::api::{FollowerId, Unfollow};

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
