//! Chart entity: the posts with the most recent views, or the newest posts.

use entity::registry::{Items, Rows};
use entity::{Answer, Context, Entity, Handle, Never, Offset, Stream, Table, data};
use social::posts::api::PostId;

use crate::recommendations::api::{
    CHART_AUTHOR_MAX, CHART_MAX, ChartId, Charts, CorrectHeat, EnterChart, Heat, HotPost, HotPosts,
    LeaveChart, ListChart,
};

/// A chart.
#[data]
#[derive(Default)]
pub(super) struct Chart {
    top: Top,
}

impl Entity for Chart {
    type Kind = Charts;
    type Tables = (Rows<Hottest>, Items<Latest>, Items<Removed>);
}

/// The posts of a chart of new posts. Deleted ones stay until they are pushed out, and requests skip them.
pub(super) enum Latest {}

impl Stream for Latest {
    const NAME: &'static str = "latest";
    const TAG: u8 = 2;
    const ITEMS_MAX: u64 = CHART_MAX as u64;
    type Item = HotPost;
}

/// The posts that have left lately because they were hidden, with their heat.
pub(super) enum Removed {}

impl Stream for Removed {
    const NAME: &'static str = "removed";
    const TAG: u8 = 3;
    const ITEMS_MAX: u64 = CHART_MAX as u64;
    type Item = HotPost;
}

/// Lets posts that are shown again compete with the heat that they had. Requests skip those that are still hidden.
#[data]
pub struct ReturnToChart {
    /// What is undone.
    pub undone: LeaveChart,
}

impl Handle<ReturnToChart> for Chart {
    fn handle(&mut self, back: ReturnToChart, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let LeaveChart { author, post: only } = back.undone;
        for (_, post) in cx.read_back::<Removed>(Offset(u64::MAX), CHART_MAX) {
            let is_meant = post.of.author == author && only.is_none_or(|it| it == post.of.post);
            if is_meant && cx.get::<Hottest>(&post.of.post).is_none() {
                self.handle(EnterChart { post }, cx)?;
            }
        }
        Ok(())
    }
}

impl Handle<EnterChart> for Chart {
    fn handle(&mut self, enter: EnterChart, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let EnterChart { post } = enter;
        if ChartId::NEWEST.contains(&cx.key()) {
            cx.append::<Latest>(&post);
            return Ok(());
        }
        if cx.get::<Hottest>(&post.of.post).is_none() && self.top.may_take(post.heat, CHART_MAX) {
            let mut own = list(cx).posts;
            own.retain(|it| it.of.author == post.of.author);
            match own.iter().min_by_key(|it| it.heat).filter(|_| own.len() >= CHART_AUTHOR_MAX) {
                Some(coldest) if coldest.heat >= post.heat => return Ok(()),
                Some(coldest) => self.top.remove(coldest.of.post, cx),
                None => {}
            }
        }
        self.top.put(post, CHART_MAX, cx);
        Ok(())
    }
}

impl Handle<CorrectHeat> for Chart {
    fn handle(&mut self, correct: CorrectHeat, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(post) = cx.get::<Hottest>(&correct.post) {
            // The removal has the table look for its coldest post again.
            self.top.remove(correct.post, cx);
            self.top.put(HotPost { heat: correct.heat, ..post }, CHART_MAX, cx);
        }
        Ok(())
    }
}

impl Handle<LeaveChart> for Chart {
    fn handle(&mut self, leave: LeaveChart, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let found = match leave.post {
            Some(post) => Vec::from_iter(cx.get::<Hottest>(&post)),
            None => list(cx).posts,
        };
        for it in found.into_iter().filter(|it| it.of.author == leave.author) {
            self.top.remove(it.of.post, cx);
            cx.append::<Removed>(&it);
        }
        Ok(())
    }
}

impl Answer<ListChart> for Chart {
    fn answer(&self, _: ListChart, view: &Context<'_, Self>) -> Result<HotPosts, Never> {
        if ChartId::NEWEST.contains(&view.key()) {
            let latest = view.read_back::<Latest>(Offset(u64::MAX), CHART_MAX);
            return Ok(HotPosts { posts: latest.into_iter().map(|it| it.1).collect() });
        }
        Ok(list(view))
    }
}

// Bounded table of the hottest posts, for charts and co-visits.

/// The posts that are kept.
pub(super) enum Hottest {}

impl Table for Hottest {
    const NAME: &'static str = "hottest";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = HotPost;
}

/// The part of a head that goes with [`Hottest`].
#[data]
#[derive(Default)]
pub(super) struct Top {
    count: u32,
    /// The lowest heat of the full table when it was scanned last. It spares most scans.
    floor: Heat,
}

impl Top {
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
    fn may_take(&self, heat: Heat, most: usize) -> bool {
        (self.count as usize) < most || heat > self.floor
    }

    /// Removes a post that it has.
    pub(super) fn remove<E: Entity>(&mut self, post: PostId, cx: &mut Context<'_, E>) {
        cx.remove::<Hottest>(&post);
        (self.count, self.floor) = (self.count - 1, Heat::default());
    }

    fn evict_below<E: Entity>(&mut self, heat: Heat, cx: &mut Context<'_, E>) -> bool {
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

/// All posts of the table.
pub(super) fn list<E: Entity>(view: &Context<'_, E>) -> HotPosts {
    HotPosts { posts: view.scan_all::<Hottest>(CHART_MAX).into_iter().map(|it| it.1).collect() }
}
