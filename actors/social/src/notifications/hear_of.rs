//! Operation that lets a user hear of an author's posts at once.

use base::accounts::api::{Profile, ProfileError, UserId};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::{BlockedError, unless_blocked};
use crate::notifications::api::{AuthorError, HearAuthor, IgnoreAuthor, SubscriberId};

/// Notifies the user of each post of an author. It does not matter whether they follow the author. A repeat changes
/// nothing.
#[data]
pub struct HearOf {
    /// Which author.
    pub user: UserId,
}

impl Operation for HearOf {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS, AuthorError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let subscriber = SubscriberId(UserId(cx.account()?));
        let author = cx.ask(&self.user, &Profile {})??.user;
        let (hear, ignore) = (HearAuthor { user: author }, IgnoreAuthor { user: author });
        unless_blocked(
            author,
            cx,
            |cx| Ok(cx.call(&subscriber, &hear)??),
            |cx| Ok(cx.call(&subscriber, &ignore)??),
        )
    }
}
