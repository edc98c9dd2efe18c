//! List feed operation: a page of the posts of all members of a list.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use social::feeds::api::{FeedPageRequest, HomeFeedError, HomePage, members_feed};

use crate::lists::api::{AllMembers, ListId, ListOwnerId, UnknownListError};

/// Asks for the newest posts of all members of a list, newest first. What they share is not among them.
#[data]
pub struct ListFeed {
    /// Which list.
    pub list: ListId,
    /// The `next` of the page before, at most 47 bytes. Begins with the newest when not given.
    pub cursor: Option<String>,
    /// Most items wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for ListFeed {
    type Reply = HomePage;

    fn problems() -> Vec<ProblemClass> {
        [HomeFeedError::PROBLEMS, UnknownListError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<HomePage, Stop> {
        let owner = ListOwnerId(UserId(cx.account()?));
        let members = cx.ask(&owner, &AllMembers { list: self.list })??;
        let wanted = FeedPageRequest { cursor: self.cursor.as_deref(), limit: self.limit };
        members_feed(members.users.into_iter().collect(), wanted, cx)
    }
}
