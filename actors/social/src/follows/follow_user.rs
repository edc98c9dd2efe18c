//! Follow operation: follows a user, or asks one who decides who follows.

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::follows::api::{Follow, FollowError, FollowerId, RequestFollow};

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
