//! Channel log: the publications of one channel. The latest ones are its history.

use std::time::Duration;

use entity::registry::Items;
use entity::{Answer, Context, Entity, Handle, Never, Offset, Stream, Time, data};

use crate::realtime::api::{
    AppendPublication, ChannelLogs, ChannelPublication, FindHistory, HISTORY_ITEMS_MAX,
    HistoryRange, REDELIVERY, RemoveHistory, SweepLog,
};

/// Most publications that one command removes. It has to read them.
const SWEPT_MAX: usize = 100;

/// A channel with its publications.
#[data]
#[derive(Default)]
pub struct ChannelLog {
    /// So many of the latest publications are history.
    history_items: u32,
    history_until: Time,
    /// The last publication at the sweep before: the next one finds those up to here older than [`REDELIVERY`].
    delivered: Offset,
    sweep_at: Option<Time>,
}

impl Entity for ChannelLog {
    type Kind = ChannelLogs;
    type Tables = (Items<Publications>,);
}

/// The recent publications.
pub enum Publications {}

impl Stream for Publications {
    const NAME: &'static str = "publications";
    const TAG: u8 = 1;
    const ITEMS_MAX: u64 = HISTORY_ITEMS_MAX as u64;
    type Item = ChannelPublication;
}

impl Handle<AppendPublication> for ChannelLog {
    fn handle(
        &mut self,
        append: AppendPublication,
        cx: &mut Context<'_, Self>,
    ) -> Result<Offset, Never> {
        self.history_items = (self.items_at(cx.now()) + 1).min(append.history_size);
        self.history_until = cx.now() + Duration::from_secs(append.history_ttl_seconds.into());

        self.sweep_by(cx.now() + REDELIVERY, cx);
        Ok(cx.append::<Publications>(&append.publication))
    }
}

impl Handle<RemoveHistory> for ChannelLog {
    fn handle(&mut self, _: RemoveHistory, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.history_items > 0 {
            self.history_items = 0;
            self.sweep_by(cx.now() + REDELIVERY, cx);
        }
        Ok(())
    }
}

impl Handle<SweepLog> for ChannelLog {
    fn handle(&mut self, _: SweepLog, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if self.sweep_at.take_if(|at| *at <= cx.now()).is_none() {
            return Ok(());
        }

        let HistoryRange { first, last } = self.history(cx);
        let oldest = cx.read::<Publications>(Offset(0), SWEPT_MAX);
        let count = oldest.iter().filter(|(at, _)| *at < first && *at <= self.delivered).count();
        if count > 0 {
            cx.forget::<Publications>(count);
        }

        if count == SWEPT_MAX {
            self.sweep_by(cx.now(), cx);
        } else if self.delivered < last {
            self.delivered = last;
            self.sweep_by(cx.now() + REDELIVERY, cx);
        } else if first <= last {
            self.sweep_by(self.history_until, cx);
        } else {
            *self = Self::default();
        }
        Ok(())
    }
}

impl Answer<FindHistory> for ChannelLog {
    fn answer(&self, _: FindHistory, view: &Context<'_, Self>) -> Result<HistoryRange, Never> {
        Ok(self.history(view))
    }
}

impl ChannelLog {
    fn items_at(&self, now: Time) -> u32 {
        if now < self.history_until { self.history_items } else { 0 }
    }

    fn history(&self, view: &Context<'_, Self>) -> HistoryRange {
        let last = view.last::<Publications>();
        HistoryRange { first: Offset(last.0 + 1 - u64::from(self.items_at(view.now()))), last }
    }

    fn sweep_by(&mut self, at: Time, cx: &mut Context<'_, Self>) {
        if self.sweep_at.is_none_or(|planned| at < planned) {
            self.sweep_at = Some(at);
            cx.wake_at(at, &SweepLog {});
        }
    }
}
