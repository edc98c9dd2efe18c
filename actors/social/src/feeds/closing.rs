//! Feed entity: removal of the feed of a deleted account.

use base::closing::go_on;
use entity::{Context, Handle, Never, data};

use crate::feeds::feed::{Feed, FollowedAuthors, PulledFrom, Pushed};
use crate::feeds::gaps::TakenIn;
use crate::feeds::hidden::{HiddenAuthors, remove};
use crate::feeds::window::Arrivals;

/// Most rows of each table removed by one command.
const PAGE: usize = 250;

/// Forgets all authors and posts, page by page, because the account was deleted.
#[data]
#[derive(Copy)]
pub struct ForgetAuthors {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

impl Handle<ForgetAuthors> for Feed {
    fn handle(&mut self, forget: ForgetAuthors, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let followed = cx.scan_all::<FollowedAuthors>(PAGE);
        let hidden = cx.scan_all::<HiddenAuthors>(PAGE);
        let pulled = cx.scan_all::<PulledFrom>(PAGE);
        let arrivals = cx.scan_all::<Arrivals>(PAGE);
        for (author, ()) in &followed {
            remove(*author, cx);
        }
        for (author, _) in &hidden {
            cx.remove::<HiddenAuthors>(author);
        }
        for (author, ()) in &pulled {
            cx.remove::<PulledFrom>(author);
        }
        for (offset, _) in &arrivals {
            cx.remove::<Arrivals>(offset);
        }

        let posts = cx.forget::<Pushed>(PAGE);

        let rows = followed.len() + hidden.len() + pulled.len() + arrivals.len() + posts;
        if rows == 0 {
            cx.remove::<TakenIn>(&());
            *self = Self::default();
        }
        go_on(rows > 0, forget.is_last, |is_last| ForgetAuthors { is_last }, cx);
        Ok(())
    }
}
