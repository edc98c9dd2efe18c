//! Bounded send queue of one client connection.

use std::sync::Arc;

use tasks::Shared;
use tokio::sync::Notify;

use super::publication::Line;

/// A push for a connection that follows a channel.
#[derive(Clone, Debug)]
pub(crate) enum Push {
    /// An item.
    Item(Arc<Line>),
    /// How something is now: what was said of it before is of no use any more.
    State(Arc<Line>),
    /// A join or a leave.
    Presence(Arc<Line>),
    /// Items may have been missed: the client has to subscribe again, from where it was.
    Lost {
        /// Of which channel.
        channel: Arc<str>,
    },
    /// The client may no longer follow the channel.
    Denied {
        /// Which one.
        channel: Arc<str>,
    },
    /// The server API ends a subscription.
    Unsubscribed {
        /// To which channel.
        channel: Arc<str>,
    },
}

/// Why nothing more comes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum End {
    /// The connection has let too much gather.
    Slow,
    /// Its token is not valid any more.
    Revoked,
    /// The session of its token has lasted as long as it may.
    Expired,
    /// This node does not hear of what it follows: another one may.
    Silent,
    /// The server API has ended it.
    Ordered,
}

/// Queue of pushes, bounded in bytes.
#[derive(Debug)]
pub(crate) struct Outbox {
    bytes_max: usize,
    waiting: Shared<Waiting>,
    news: Notify,
}

#[derive(Default)]
struct Waiting {
    pushes: Vec<Push>,
    bytes: usize,
    end: Option<End>,
}

impl Push {
    /// Of which channel it is.
    pub(crate) fn channel(&self) -> &Arc<str> {
        match self {
            Self::Item(line) | Self::State(line) | Self::Presence(line) => &line.channel,
            Self::Lost { channel } | Self::Denied { channel } | Self::Unsubscribed { channel } => {
                channel
            }
        }
    }

    /// Bytes that it takes, as JSON.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Item(line) | Self::State(line) | Self::Presence(line) => line.json().len(),
            Self::Lost { channel } | Self::Denied { channel } | Self::Unsubscribed { channel } => {
                channel.len()
            }
        }
    }
}

impl Waiting {
    /// Drops what a push stands in for.
    fn make_way(&mut self, push: &Push) {
        let Push::State(line) = push else { return };
        let is_old = |it: &Push| matches!(it, Push::State(old) if old.channel == line.channel);
        for old in self.pushes.extract_if(.., |it| is_old(it)) {
            self.bytes -= old.bytes();
        }
    }
}

impl Outbox {
    /// An empty outbox. A connection whose backlog exceeds `bytes_max` gets no more pushes.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, waiting: Shared::default(), news: Notify::new() }
    }

    /// Adds something, unless the connection has had its end.
    pub(crate) fn push(&self, mut push: Push) {
        if matches!(push, Push::Item(_)) && probe::buggify!(FollowedAgain) {
            push = Push::Lost { channel: Arc::clone(push.channel()) };
        }
        let is_cut = probe::buggify!(SocketCut);
        self.waiting.with(|waiting| {
            if waiting.end.is_some() {
                return;
            }
            waiting.make_way(&push);
            waiting.bytes += push.bytes();
            if waiting.bytes > self.bytes_max || is_cut {
                *waiting = Waiting { end: Some(End::Slow), ..Waiting::default() };
            } else {
                waiting.pushes.push(push);
            }
            probe::bound!(
                "bytes that wait for a connection",
                waiting.pushes.iter().map(Push::bytes).sum::<usize>(),
                self.bytes_max
            );
        });
        self.news.notify_one();
    }

    /// Nothing more comes.
    pub(crate) fn end(&self, end: End) {
        self.waiting.with(|it| it.end = it.end.or(Some(end)));
        self.news.notify_one();
    }

    /// Waits for something, and takes all that there is.
    ///
    /// # Errors
    ///
    /// Why nothing more comes.
    pub(crate) async fn take(&self) -> Result<Vec<Push>, End> {
        loop {
            let taken = self.waiting.with(|waiting| {
                if let Some(end) = waiting.end {
                    return Err(end);
                }
                waiting.bytes = 0;
                Ok(std::mem::take(&mut waiting.pushes))
            })?;
            if !taken.is_empty() {
                return Ok(taken);
            }
            self.news.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::Offset;
    use serde_json::json;

    use super::*;
    use crate::channels::Publication;

    const DATA_BYTES: usize = 100;

    /// An item with so many bytes of data.
    fn item(offset: u64) -> Push {
        let data = serde_json::value::to_raw_value(&"x".repeat(DATA_BYTES)).expect("it is JSON");
        Push::Item(Publication::new(Offset(offset), data).line(&"c".into()).into())
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_newest_state() {
        let state = |channel: &str, what: &str| {
            let data = json!(format!("{what:5}"));
            Push::State(Line::state(&channel.into(), &data).into())
        };
        let outbox = Outbox::new(2 * state("a", "one").bytes() + item(1).bytes());
        for what in ["one", "two", "three"] {
            outbox.push(state("a", what));
        }
        outbox.push(item(1));
        outbox.push(state("b", "one"));
        outbox.push(state("a", "four"));
        let taken = outbox.take().await.expect("it fits");
        let sent = taken.iter().filter_map(|it| match it {
            Push::State(line) => Some((&*line.channel, line.publication()?.data.text())),
            Push::Item(_) => Some(("item", "")),
            Push::Lost { .. }
            | Push::Denied { .. }
            | Push::Presence(_)
            | Push::Unsubscribed { .. } => None,
        });
        let expected = [("item", ""), ("b", "\"one  \""), ("a", "\"four \"")];
        assert_eq!(sent.collect::<Vec<_>>(), expected);
    }

    #[tokio::test]
    async fn a_full_outbox_drops_its_connection() {
        let outbox = Outbox::new(item(1).bytes());
        outbox.push(item(1));
        assert_eq!(outbox.take().await.expect("it fits").len(), 1);
        outbox.push(item(2));
        outbox.push(item(3));
        assert_eq!(outbox.take().await.expect_err("it does not"), End::Slow);
        outbox.push(item(4));
        outbox.end(End::Revoked);
        assert_eq!(outbox.take().await.expect_err("for good"), End::Slow);
    }
}
