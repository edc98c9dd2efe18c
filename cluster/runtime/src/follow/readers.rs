//! Readers of one stream on a node: each gets every item once and in order.

use bytes::Bytes;
use cluster::stream::StreamPage;
use entity::Offset;
use tokio::sync::mpsc;

/// The input of the reader of a stream.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Event {
    /// The following items come after this offset.
    Begin(Offset),
    /// The next item.
    Item(Offset, Bytes),
    /// Earlier items are no longer stored; the stream resumes at this offset.
    Gap(Offset),
    /// The shard has been silent for seconds: items may be delayed. They arrive once it is heard again.
    Silence,
}

/// When a reader has to learn of a lost item within a second.
#[derive(Clone, Copy, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Urgency {
    #[default]
    Never,
    AfterFirstItem,
    Always,
}

/// A stream that is followed.
#[derive(Default)]
pub(crate) struct FollowedStream {
    pub(super) is_confirmed: bool,
    pub(super) urgency: Urgency,
    /// The last offset delivered to the readers.
    pub(super) position: Option<Offset>,
    /// The last offset known to exist.
    pub(super) last: Offset,
    pub(super) readers: Vec<mpsc::Sender<Event>>,
}

impl FollowedStream {
    pub(super) fn is_urgent(&self) -> bool {
        self.urgency == Urgency::Always
            || self.urgency == Urgency::AfterFirstItem && self.last.0 > 0
    }

    pub(super) fn confirm(&mut self, last: Offset) {
        self.is_confirmed = true;
        self.last = self.last.max(last);
        if probe::mutant!(ReaderSkips) && self.position.is_some_and(|it| it < last) {
            self.position = Some(last);
        }
        if self.position.is_none() {
            self.position = Some(last);
            self.broadcast(&Event::Begin(last));
        }
    }

    pub(super) fn push(&mut self, offset: Offset, item: Bytes) {
        self.last = self.last.max(offset);
        if self.position.is_some_and(|it| it.0 + 1 == offset.0) {
            self.position = Some(offset);
            self.broadcast(&Event::Item(offset, item));
        }
    }

    pub(super) fn page(&mut self, page: StreamPage) {
        let Some(mut position) = self.position else { return };
        for (offset, item) in page.items {
            if offset <= position {
                continue;
            }
            if offset.0 > position.0 + 1 {
                self.broadcast(&Event::Gap(offset));
            }
            position = offset;
            probe::sometimes!(ReaderResumed);
            self.broadcast(&Event::Item(offset, item.into()));
        }
        self.position = Some(position);
        // Something newer may have been pushed since the page was read.
        self.last = self.last.max(page.last);
    }

    /// Disconnects a reader that does not keep up: its channel closes, and it resumes from its own offset.
    fn broadcast(&mut self, event: &Event) {
        self.readers.retain(|it| {
            let is_sent = it.try_send(event.clone()).is_ok();
            probe::sometimes!(ReaderLeftBehind, !is_sent && !it.is_closed());
            is_sent
        });
    }
}
