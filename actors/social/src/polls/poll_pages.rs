//! Pollster entity: all polls of a user, page by page.

use base::page::{PageLimit, page};
use entity::{Answer, Context, Never, Table, data};

use crate::polls::api::PollId;
use crate::polls::pollster::{Opened, Pollster, VotedIn};

/// Asks for the polls that the user has opened, the latest first.
#[data]
pub struct PagePolls {
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<PollId>,
    /// Most polls wanted.
    pub limit: PageLimit,
}

/// Asks for the polls that the user has voted in, the latest first.
#[data]
pub struct PageVotedPolls {
    /// Which page.
    pub page: PagePolls,
}

/// Some of the polls that a user has opened or voted in.
#[data]
pub struct PollsPage {
    /// The latest first, at most as many as wanted.
    pub polls: Vec<PollId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PollId>,
}

impl Answer<PagePolls> for Pollster {
    fn answer(&self, asked: PagePolls, view: &Context<'_, Self>) -> Result<PollsPage, Never> {
        Ok(latest::<Opened>(&asked, view))
    }
}

impl Answer<PageVotedPolls> for Pollster {
    fn answer(&self, asked: PageVotedPolls, view: &Context<'_, Self>) -> Result<PollsPage, Never> {
        Ok(latest::<VotedIn>(&asked.page, view))
    }
}

fn latest<T: Table<Key = PollId>>(asked: &PagePolls, view: &Context<'_, Pollster>) -> PollsPage {
    let (before, items_max) = (asked.before.unwrap_or(PollId::MAX), asked.limit.items());
    let (rows, next) = page(view.scan_back::<T>(&before, items_max + 1), items_max);
    PollsPage { polls: rows.into_iter().map(|it| it.0).collect(), next }
}
