//! Channel log: the publications of one channel. The latest ones are its history.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::realtime::types::{
    ChannelName, ChannelPublication, HISTORY_ITEMS_MAX, HistoryRange, REDELIVERY,
};

/// Most publications that one command removes. It has to read them.
const SWEPT_MAX: usize = 100;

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

streams! {
    /// The recent publications.
    1: pub Publications "publications": [ChannelPublication; HISTORY_ITEMS_MAX as u64];
}

#[actor("realtime.log", key = ChannelName, streams(Publications))]
impl ChannelLog {
    /// Appends a publication, and returns its offset.
    #[command(1)]
    fn append_publication(
        &mut self,
        cx: &mut Context,
        publication: ChannelPublication,
        /// How many publications are history from now on, at most [`HISTORY_ITEMS_MAX`].
        history_size: u32,
        /// How long the history lasts if nothing more is published.
        history_ttl_seconds: u32,
    ) -> Offset {
        self.history_items = (self.items_at(cx.now()) + 1).min(history_size);
        self.history_until = cx.now() + Duration::from_secs(history_ttl_seconds.into());

        self.sweep_by(cx.now() + REDELIVERY, cx);
        cx.append::<Publications>(&publication)
    }

    /// Empties the history without resetting the offsets.
    #[command(2, frees_space)]
    fn remove_history(&mut self, cx: &mut Context) {
        if self.history_items > 0 {
            self.history_items = 0;
            self.sweep_by(cx.now() + REDELIVERY, cx);
        }
    }

    /// Timer: removes publications that are neither history nor recent.
    #[command(3, frees_space)]
    fn sweep_log(&mut self, cx: &mut Context) {
        if self.sweep_at.take_if(|at| *at <= cx.now()).is_none() {
            return;
        }

        let HistoryRange { first, last } = self.find_history(cx);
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
    }

    /// Returns which publications are history.
    #[query(1)]
    fn find_history(&self, cx: &Context) -> HistoryRange {
        let last = cx.last::<Publications>();
        HistoryRange { first: Offset(last.0 + 1 - u64::from(self.items_at(cx.now()))), last }
    }
}

impl ChannelLog {
    fn items_at(&self, now: Time) -> u32 {
        if now < self.history_until { self.history_items } else { 0 }
    }

    fn sweep_by(&mut self, at: Time, cx: &mut Context<'_, Self>) {
        if self.sweep_at.is_none_or(|planned| at < planned) {
            self.sweep_at = Some(at);
            cx.wake_at(at, &SweepLog {});
        }
    }
}
