//! Posts and shares by their time, for feeds of followers: what there was before the author knew the follower is not
//! pushed.

use std::cmp::Reverse;

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::{Answer, Context, Handle, Never, Time, data};

use crate::feeds::api::{FeedId, GapMeasured};
use crate::posts::api::PostId;
use crate::posts::author::{Archive, Author, Followers};
use crate::posts::shares::Shares;

/// Asks which posts a follower's feed may lack. The feed gets a [`GapMeasured`]: all later posts are pushed.
#[data]
pub struct MeasureGap {
    /// Whose feed.
    pub follower: UserId,
    /// When it asks.
    pub asked: Time,
}

/// Asks for the author's posts and shares without their texts, newest first.
#[data]
pub struct PostIds {
    /// Begins with the first post older than this one.
    pub before: PostId,
    /// Most posts wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some of an author's posts and shares.
#[data]
pub struct PostIdsPage {
    /// Newest first, at most as many as wanted.
    pub posts: Vec<PostId>,
    /// Where to go on (`before`), when there are more.
    pub next: Option<PostId>,
}

impl Handle<MeasureGap> for Author {
    fn handle(&mut self, asked: MeasureGap, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let MeasureGap { follower, asked } = asked;
        let is_known = cx.get::<Followers>(&follower).is_some();
        let newest = is_known.then(|| newest_id(cx));
        cx.send(&FeedId(follower), &GapMeasured { author: cx.key().0, asked, newest });
        Ok(())
    }
}

impl Answer<PostIds> for Author {
    fn answer(&self, wanted: PostIds, view: &Context<'_, Self>) -> Result<PostIdsPage, Never> {
        let items_max = wanted.limit.items();
        let (rows, next) = page(before(&wanted.before, items_max + 1, view), items_max);
        Ok(PostIdsPage { posts: rows.into_iter().map(|(post, ())| post).collect(), next })
    }
}

/// The newest post or share, or [`PostId::MIN`].
fn newest_id(view: &Context<'_, Author>) -> PostId {
    before(&PostId::MAX, 1, view).first().map_or(PostId::MIN, |(post, ())| *post)
}

/// Posts and shares before a position, newest first.
fn before(position: &PostId, count: usize, view: &Context<'_, Author>) -> Vec<(PostId, ())> {
    let posts = view.scan_back::<Archive>(position, count).into_iter().map(|(post, _)| post);
    let shares = view.scan_back::<Shares>(position, count).into_iter().map(|(share, _)| share);
    let mut all: Vec<_> = posts.chain(shares).map(|it| (it, ())).collect();
    all.sort_unstable_by_key(|(it, ())| Reverse(*it));
    all.truncate(count);
    all
}
