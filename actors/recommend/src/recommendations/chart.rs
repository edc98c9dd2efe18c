//! Chart entity: the posts with the most recent views.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, data};

use crate::recommendations::api::{CHART_MAX, Charts, EnterChart, HotPosts, ListChart};
use crate::recommendations::top::{Hottest, Top, list};

/// A chart.
#[data]
#[derive(Default)]
pub(super) struct Chart {
    top: Top,
}

impl Entity for Chart {
    type Kind = Charts;
    type Tables = (Rows<Hottest>,);
}

impl Handle<EnterChart> for Chart {
    fn handle(&mut self, enter: EnterChart, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.top.put(enter.post, CHART_MAX, cx);
        Ok(())
    }
}

impl Answer<ListChart> for Chart {
    fn answer(&self, _: ListChart, view: &Context<'_, Self>) -> Result<HotPosts, Never> {
        Ok(list(view))
    }
}
