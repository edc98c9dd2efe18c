//! Ranking of a page: which posts a reader probably cares for.
//!
//! A post ranks by its time, as if it had been published later than it was: by `REACTIONS_WORTH` for each doubling of
//! the reactions and comments that it has, and by `AFFINITY_WORTH` for each doubling of the reader's own reactions to
//! the author. So a post without reactions is where it is in the order of time, and no post stays on top for good.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::feeds::types::HomeItem;
use crate::reactions::api::{ListOwn, Reaction, ReactorId};

/// Ranking bonus for twice as many reactions and comments: people look at a feed a few times a day.
const REACTIONS_WORTH: Duration = Duration::from_hours(1);

/// Ranking bonus for twice as many of the reader's own reactions to the author.
const AFFINITY_WORTH: Duration = Duration::from_hours(2);

/// Puts the items of a page in the order of their ranks.
pub(crate) async fn rank(items: &mut [HomeItem], cx: &RequestContext) -> Result<(), Problem> {
    let affinity = affinity(cx).await?;
    items.sort_by_cached_key(|it| {
        let reactions = it.engagement.map_or(0, |it| it.likes + it.shares + it.comments);
        Reverse(rank_of(it.entry().0.time(), reactions, affinity.get(&it.author).copied()))
    });
    Ok(())
}

/// The time by which a post is sorted: that of its publication, later for reactions.
pub fn rank_of(published: Time, reactions: u32, own: Option<u32>) -> Time {
    published
        + REACTIONS_WORTH * doublings(reactions)
        + AFFINITY_WORTH * doublings(own.unwrap_or(0))
}

/// 0 for none, 1 for one, 2 for three, 3 for seven.
pub fn doublings(count: u32) -> u32 {
    count.saturating_add(1).ilog2()
}

/// How often the reader has liked or shared posts of each author lately: among the last 100 likes and as many shares.
async fn affinity(cx: &RequestContext) -> Result<BTreeMap<UserId, u32>, Problem> {
    let reader = ReactorId(UserId(cx.account()?));
    let list = |reaction| (reader, ListOwn { reaction, before: None, limit: PageLimit::MAX });
    let mut affinity = BTreeMap::new();
    for page in cx.ask_many([Reaction::Like, Reaction::Share].map(list)).await? {
        for post in page?.posts {
            *affinity.entry(post.author).or_default() += 1;
        }
    }
    Ok(affinity)
}
