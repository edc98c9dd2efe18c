//! Pollster entity: all polls of a user, page by page.

use base::page::{PageLimit, page};
use entity::{Answer, Context, Never, data};

use crate::polls::api::PollId;
use crate::polls::pollster::{Opened, Pollster};

/// Asks for the polls that the user has opened, the latest first.
#[data]
pub struct PagePolls {
    /// The `next` of the page before; begins with the latest when not given.
    pub before: Option<PollId>,
    /// Most polls wanted.
    pub limit: PageLimit,
}

/// Some of the polls that a user has opened.
#[data]
pub struct PollsPage {
    /// The latest first, at most as many as wanted.
    pub polls: Vec<PollId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PollId>,
}

impl Answer<PagePolls> for Pollster {
    fn answer(&self, asked: PagePolls, view: &Context<'_, Self>) -> Result<PollsPage, Never> {
        let (before, items_max) = (asked.before.unwrap_or(PollId::MAX), asked.limit.items());
        let (rows, next) = page(view.scan_back::<Opened>(&before, items_max + 1), items_max);
        Ok(PollsPage { polls: rows.into_iter().map(|(poll, ())| poll).collect(), next })
    }
}
