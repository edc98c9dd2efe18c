//! Bounded table of the hottest posts, for charts and co-visits.

use entity::{Context, Entity, Table, data};
use social::posts::api::PostId;

use crate::recommendations::api::{CHART_MAX, Heat, HotPost, HotPosts};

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
    pub(super) fn may_take(&self, heat: Heat, most: usize) -> bool {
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
