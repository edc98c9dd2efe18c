//! Authors' own lists as sources of a page: how many posts each author is asked for.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Id, Never, Operating, Stop};

use crate::feeds::api::NewestPosts;
use crate::feeds::merge::Merge;
use crate::posts::api::{AuthorId, PostId, PostIds};

/// Posts that the authors are asked for at once, all together: as many as fill pages, not memory.
const ASKED_POSTS: usize = 2_000;

/// Posts that each author is asked for at least. Who has more for the page is asked again.
const ASKED_POSTS_MIN: usize = 4;

/// How many posts each of some authors is asked for at first.
pub(crate) fn posts_of_each(authors: usize, limit: PageLimit) -> PageLimit {
    let posts = ASKED_POSTS / authors.max(1);
    let posts = posts.clamp(ASKED_POSTS_MIN, limit.items().max(ASKED_POSTS_MIN));
    u32::try_from(posts).ok().and_then(|it| PageLimit::try_from(it).ok()).unwrap_or(limit)
}

/// From which position on each of some sources of a page is asked.
pub(crate) fn positions(authors: &[UserId], newest: &NewestPosts) -> Vec<(UserId, PostId)> {
    let behind = |PostId(Id(end))| PostId(Id(end.saturating_add(1))).min(newest.before);
    let ends: BTreeMap<_, _> = newest.ends.iter().map(|it| (it.author, behind(it.post))).collect();
    authors.iter().map(|it| (*it, ends.get(it).copied().unwrap_or(newest.before))).collect()
}

/// Asks authors for posts, each from a position on. Tells how many steps that took.
pub(crate) fn ask(
    merge: &mut Merge,
    asked: Vec<(UserId, PostId)>,
    limit: PageLimit,
    cx: &mut Operating<'_>,
) -> Result<usize, Stop> {
    if asked.is_empty() {
        return Ok(0);
    }
    let questions = asked
        .iter()
        .map(|(author, before)| (AuthorId(*author), PostIds { before: *before, limit }));
    let pages: Result<Vec<_>, Never> = cx.ask_many(questions)?.into_iter().collect();
    for ((author, _), page) in asked.into_iter().zip(pages?) {
        merge.add(author, page);
    }
    Ok(1)
}
