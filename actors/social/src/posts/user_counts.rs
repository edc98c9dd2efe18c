//! Counts of a user: posts, followers, and followed users.

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::follows::api::{Counts as FollowerCounts, FollowerId};
use crate::posts::api::{AuthorCounts, AuthorId, Counts, Reader};

/// Asks how many followers and posts a user has, and how many users they follow. A follower counts once posts come to
/// them. Suspended accounts do not count.
#[data]
pub struct UserCounts {
    /// Whose.
    pub user: UserId,
}

/// The counts of a user.
#[data]
#[derive(Copy)]
pub struct CountsOfUser {
    /// Users who follow the user.
    pub followers: u32,
    /// Users whom the user follows.
    pub following: u32,
    /// Posts that are not deleted, without comments on posts of others.
    pub posts: u32,
}

impl Operation for UserCounts {
    type Reply = CountsOfUser;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CountsOfUser, Stop> {
        cx.ask(&self.user, &Profile {})??;
        Reader::of(cx).check_blocked(self.user, cx)?;
        let AuthorCounts { followers, posts } = cx.ask(&AuthorId(self.user), &Counts {})??;
        let following = cx.ask(&FollowerId(self.user), &FollowerCounts {})??.following;
        Ok(CountsOfUser { followers, following, posts })
    }
}
