//! List operations: whom the user blocks, and whom the user mutes.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Operation, ProblemClass, Stop, data};

use crate::blocks::api::{BarredPage, BlockerId, ListBlocked, ListMuted};
use crate::follows::api::{ListedUser, PeoplePage, people};

/// Asks whom the user blocks, in the order of their ids.
#[data]
pub struct MyBlocks {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom the user mutes, in the order of their ids.
#[data]
pub struct MyMutes {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for MyBlocks {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let blocker = BlockerId(UserId(cx.account()?));
        people(self.cursor, self.limit, cx, |cursor, limit, cx| {
            Ok(listed(&cx.ask(&blocker, &ListBlocked { cursor, limit })??))
        })
    }
}

impl Operation for MyMutes {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let blocker = BlockerId(UserId(cx.account()?));
        people(self.cursor, self.limit, cx, |cursor, limit, cx| {
            Ok(listed(&cx.ask(&blocker, &ListMuted { cursor, limit })??))
        })
    }
}

fn listed(page: &BarredPage) -> (Vec<ListedUser>, Option<UserId>) {
    let users = page.users.iter().map(|it| ListedUser { user: it.user, since: Some(it.since) });
    (users.collect(), page.next)
}
