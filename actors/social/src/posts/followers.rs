//! Author entity: its followers, page by page.

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::{Answer, Context, Never, data};

use crate::posts::author::{Author, Followers};

/// Asks who follows the author, in the order of their ids.
#[data]
pub struct FindFollowers {
    /// Begins behind this follower, with the first one when not given.
    pub after: Option<UserId>,
    /// Most followers wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of an author's followers.
#[data]
pub struct FollowerList {
    /// In the order of their ids, at most as many as wanted.
    pub followers: Vec<UserId>,
    /// Where to go on (`after`), when there are more.
    pub next: Option<UserId>,
}

impl Answer<FindFollowers> for Author {
    fn answer(&self, find: FindFollowers, view: &Context<'_, Self>) -> Result<FollowerList, Never> {
        let from = find.after.map_or(UserId::MIN, UserId::next);
        let items_max = find.limit.items();
        let (rows, next) = page(view.scan::<Followers>(&from, items_max + 1), items_max);
        Ok(FollowerList { followers: rows.into_iter().map(|(user, ())| user).collect(), next })
    }
}
