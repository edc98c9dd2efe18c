//! Feed of any users: posts that they have published themselves, whether the reader follows them or not.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Stop};

use crate::blocks::api::hidden;
use crate::feeds::api::{Cursor, HomePage};
use crate::feeds::hydrate::Hydrated;
use crate::feeds::merge::Merge;
use crate::feeds::sources::{ask, posts_of_each};

/// Most rounds of a page. Each replaces what turned out to be deleted, or a share, in the one before.
const ROUNDS_MAX: usize = 5;

/// Which part of a feed is wanted.
#[derive(Clone, Copy, Debug)]
pub struct FeedPageRequest<'a> {
    /// The `next` of the page before.
    pub cursor: Option<&'a str>,
    /// Most items.
    pub limit: PageLimit,
}

/// Reads posts of some users, at most [`SOURCES_MAX`](crate::feeds::api::SOURCES_MAX), newest first: without shares, and
/// without users whom the reader is not to see.
///
/// # Errors
///
/// [`Stop::Suspended`], then perhaps [`HomeFeedError`](crate::feeds::api::HomeFeedError).
pub fn members_feed(
    mut users: BTreeSet<UserId>,
    wanted: FeedPageRequest<'_>,
    cx: &mut Operating<'_>,
) -> Result<HomePage, Stop> {
    let mut cursor = Some(Cursor::read(wanted.cursor)?);
    let hidden = hidden(&users, cx)?;
    users.retain(|it| !hidden.contains(it));
    let mut hydrated = Hydrated::default();
    for _ in 0..ROUNDS_MAX {
        let Some(Cursor(before)) = cursor else { break };
        let Some(limit) = wanted.limit.left(hydrated.items.len()) else { break };
        let mut merge = Merge::empty(limit.items());
        let asked = users.iter().map(|it| (*it, before)).collect();
        ask(&mut merge, asked, posts_of_each(users.len(), limit), cx)?;
        let unfinished = merge.unfinished();
        ask(&mut merge, unfinished, limit, cx)?;
        let (candidates, next) = merge.page();
        hydrated.add_own(&candidates, cx)?;
        cursor = next.map(Cursor);
    }
    Ok(HomePage { items: hydrated.counted(cx)?, next: cursor })
}
