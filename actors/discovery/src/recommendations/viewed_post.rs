//! Viewed post entity: the heat of one post, and the posts that its viewers have seen before and next.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::recommendations::api::{
    Audience, COUNTS_TTL, COVISIT_VIEWERS_MIN, COVISITS_MAX, ChartId, CorrectHeat, CountCovisit,
    CountTaste, CountViewer, EnterChart, ExpireViews, Heat, HotPost, HotPosts, ListCovisits,
    MarkViewer, ReadAudience, ViewedPosts,
};
use crate::recommendations::audience::AUDIENCE_VIEWERS_MAX;
use crate::recommendations::top::{Hottest, Top, list};

/// Growth of the heat at which the charts are told again: a million views are some two hundred messages.
const REPORTED_GROWTH: f64 = 1.0625;

/// The counts of a post. They name no viewer.
#[data]
#[derive(Default)]
pub(super) struct ViewedPost {
    viewers: u32,
    heat: Heat,
    /// The heat that the charts know.
    reported: Heat,
    covisits: Top,
    /// While there is one, a wake-up is under way.
    expires_at: Option<Time>,
}

impl Entity for ViewedPost {
    type Kind = ViewedPosts;
    type Tables = (Rows<Hottest>, Rows<Tastes>);
}

/// The audience, in one row of at most 4 KiB.
pub(super) enum Tastes {}

impl Table for Tastes {
    const NAME: &'static str = "tastes";
    const TAG: u8 = 2;
    type Key = ();
    type Row = Audience;
}

impl Handle<CountViewer> for ViewedPost {
    fn handle(&mut self, count: CountViewer, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.viewers = self.viewers.saturating_add(1);
        self.heat = self.heat.plus(count.view.heat);
        self.keep(cx);

        if self.heat.weight(self.reported.0) >= REPORTED_GROWTH {
            self.reported = self.heat;
            let charts = count.is_video.then_some(ChartId::VIDEOS).into_iter();
            let post = HotPost { heat: self.heat, ..count.view };
            cx.send_many(charts.chain([ChartId::POSTS]), &EnterChart { post });
        }
        Ok(())
    }
}

impl Handle<MarkViewer> for ViewedPost {
    fn handle(&mut self, mark: MarkViewer, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.expires_at.is_none() {
            return Ok(());
        }
        if mark.is_suspended {
            self.viewers = self.viewers.saturating_sub(1);
            // Rounding would leave some heat of the last viewer.
            self.heat =
                if self.viewers == 0 { Heat::default() } else { self.heat.minus(Heat(mark.at)) };
        } else {
            self.viewers = self.viewers.saturating_add(1);
            self.heat = self.heat.plus(Heat(mark.at));
        }

        let change = self.heat.weight(self.reported.0);
        if !(REPORTED_GROWTH.recip()..REPORTED_GROWTH).contains(&change) {
            self.reported = self.heat;
            let correct = CorrectHeat { post: cx.key().0, heat: self.heat };
            cx.send_many([ChartId::POSTS, ChartId::VIDEOS], &correct);
        }
        Ok(())
    }
}

impl Handle<CountCovisit> for ViewedPost {
    fn handle(&mut self, count: CountCovisit, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let HotPost { of, heat } = count.view;
        let heat = cx.get::<Hottest>(&of.post).map_or(heat, |it| it.heat.plus(heat));
        self.covisits.put(HotPost { of, heat }, COVISITS_MAX, cx);
        self.keep(cx);
        Ok(())
    }
}

impl Handle<CountTaste> for ViewedPost {
    fn handle(&mut self, count: CountTaste, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.viewers <= AUDIENCE_VIEWERS_MAX {
            let mut audience = cx.get::<Tastes>(&()).unwrap_or_default();
            audience.add(&count.taste);
            cx.put::<Tastes>(&(), &audience);
            self.keep(cx);
        }
        Ok(())
    }
}

impl Handle<ExpireViews> for ViewedPost {
    fn handle(&mut self, expire: ExpireViews, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if let Some(later) = self.expires_at.filter(|it| *it > cx.now()) {
            cx.wake_at(later, &expire);
            return Ok(());
        }
        for it in list(cx).posts {
            cx.remove::<Hottest>(&it.of.post);
        }
        cx.remove::<Tastes>(&());
        *self = Self::default();
        Ok(())
    }
}

impl Answer<ListCovisits> for ViewedPost {
    fn answer(&self, _: ListCovisits, view: &Context<'_, Self>) -> Result<HotPosts, Never> {
        Ok(if self.viewers < COVISIT_VIEWERS_MIN {
            HotPosts { posts: Vec::new() }
        } else {
            list(view)
        })
    }
}

impl Answer<ReadAudience> for ViewedPost {
    fn answer(&self, _: ReadAudience, view: &Context<'_, Self>) -> Result<Audience, Never> {
        let audience = view.get::<Tastes>(&()).filter(|_| self.viewers >= COVISIT_VIEWERS_MIN);
        Ok(audience.unwrap_or_default())
    }
}

impl ViewedPost {
    fn keep(&mut self, cx: &mut Context<'_, Self>) {
        let expires_at = cx.now() + COUNTS_TTL;
        if self.expires_at.replace(expires_at).is_none() {
            cx.wake_at(expires_at, &ExpireViews {});
        }
    }
}
