//! Chart entity: the posts with the most recent views, or the newest posts.

use entity::builtin::prelude::*;
use social::posts::api::PostId;

use crate::recommendations::types::{
    CHART_AUTHOR_MAX, CHART_MAX, ChartId, DecayingViewScore, HotPost, HotPosts, LeaveChart,
};

#[data]
#[derive(Default)]
pub struct HotPostChart {
    top: HottestState,
}

streams! {
    /// The posts of a chart of new posts. Deleted ones stay until they are pushed out, and requests skip them.
    2: pub Latest "latest": [HotPost; CHART_MAX as u64];
    /// The posts that have left lately because they were hidden, with their heat.
    3: pub Removed "removed": [HotPost; CHART_MAX as u64];
}

#[actor("recommendations.chart", key = ChartId, tables(Hottest), streams(Latest, Removed))]
impl HotPostChart {
    /// Lets posts that are shown again compete with the heat that they had. Requests skip those that are still hidden.
    #[command(3)]
    fn return_to_chart(&mut self, cx: &mut Context, undone: LeaveChart) {
        let LeaveChart { author, post: only } = undone;
        for (_, post) in cx.read_back::<Removed>(Offset(u64::MAX), CHART_MAX) {
            let is_meant = post.of.author == author && only.is_none_or(|it| it == post.of.post);
            if is_meant && cx.get::<Hottest>(&post.of.post).is_none() {
                self.enter_chart(cx, post);
            }
        }
    }

    /// Updates the heat of a post. The chart keeps the hottest, overall and per author; a chart of new posts keeps the latest.
    #[command(1)]
    fn enter_chart(
        &mut self,
        cx: &mut Context,
        /// The post, with the heat of all its views.
        post: HotPost,
    ) {
        if ChartId::NEWEST.contains(&cx.key()) {
            cx.append::<Latest>(&post);
            return;
        }
        if cx.get::<Hottest>(&post.of.post).is_none() && self.top.may_take(post.heat, CHART_MAX) {
            let mut own = list(cx).posts;
            own.retain(|it| it.of.author == post.of.author);
            match own.iter().min_by_key(|it| it.heat).filter(|_| own.len() >= CHART_AUTHOR_MAX) {
                Some(coldest) if coldest.heat >= post.heat => return,
                Some(coldest) => self.top.remove(coldest.of.post, cx),
                None => {}
            }
        }
        self.top.put(post, CHART_MAX, cx);
    }

    /// Corrects the heat of a post, if the chart has it.
    #[command(4)]
    #[data(release = 5)]
    fn correct_heat(&mut self, cx: &mut Context, post: PostId, heat: DecayingViewScore) {
        if let Some(kept) = cx.get::<Hottest>(&post) {
            // The removal makes the table recompute its coldest post.
            self.top.remove(post, cx);
            self.top.put(HotPost { heat, ..kept }, CHART_MAX, cx);
        }
    }

    #[command(2, frees_space)]
    fn leave_chart(&mut self, leave: LeaveChart, cx: &mut Context) {
        let found = match leave.post {
            Some(post) => Vec::from_iter(cx.get::<Hottest>(&post)),
            None => list(cx).posts,
        };
        for it in found.into_iter().filter(|it| it.of.author == leave.author) {
            self.top.remove(it.of.post, cx);
            cx.append::<Removed>(&it);
        }
    }

    /// Reads the posts of a chart.
    #[query(1)]
    fn list_chart(&self, cx: &Context) -> HotPosts {
        if ChartId::NEWEST.contains(&cx.key()) {
            let latest = cx.read_back::<Latest>(Offset(u64::MAX), CHART_MAX);
            return HotPosts { posts: latest.into_iter().map(|it| it.1).collect() };
        }
        list(cx)
    }
}

tables! {
    /// The posts that are kept.
    1: pub Hottest "hottest": PostId => HotPost;
}

/// The part of a state that goes with [`Hottest`].
#[data]
#[derive(Default)]
pub(super) struct HottestState {
    count: u32,
    /// The lowest heat of the full table when it was scanned last. It spares most scans.
    floor: DecayingViewScore,
}

impl HottestState {
    /// Stores a post. In a full table it replaces the coldest one, or is dropped.
    pub(super) fn put<E: Entity>(&mut self, post: HotPost, most: usize, cx: &mut Context<'_, E>) {
        if cx.get::<Hottest>(&post.of.post).is_none() {
            if (self.count as usize) < most {
                self.count += 1;
            } else if !self.evict_below(post.heat, cx) {
                return;
            }
        }
        cx.put::<Hottest>(&post.of.post, &post);
    }

    /// False if a new post of this heat would surely be dropped.
    fn may_take(&self, heat: DecayingViewScore, most: usize) -> bool {
        (self.count as usize) < most || heat > self.floor
    }

    /// Removes a post that it has.
    pub(super) fn remove<E: Entity>(&mut self, post: PostId, cx: &mut Context<'_, E>) {
        cx.remove::<Hottest>(&post);
        (self.count, self.floor) = (self.count - 1, DecayingViewScore::default());
    }

    fn evict_below<E: Entity>(&mut self, heat: DecayingViewScore, cx: &mut Context<'_, E>) -> bool {
        if heat <= self.floor {
            return false;
        }
        let coldest = list(cx).posts.into_iter().min_by_key(|it| it.heat).expect("it is full");
        self.floor = coldest.heat;
        if coldest.heat < heat {
            cx.remove::<Hottest>(&coldest.of.post);
        }
        coldest.heat < heat
    }
}

pub(super) fn list<E: Entity>(cx: &Context<'_, E>) -> HotPosts {
    HotPosts { posts: cx.scan_all::<Hottest>(CHART_MAX).into_iter().map(|it| it.1).collect() }
}
