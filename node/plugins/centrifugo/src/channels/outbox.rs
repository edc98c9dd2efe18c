//! Bounded send queue of one client connection.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use tasks::Shared;

use super::publication::EncodedPush;
use super::sessions::SessionBoundary;

/// A push for a connection that follows a channel.
#[derive(Clone, Debug)]
pub(crate) enum ChannelPush {
    /// An item of a stream, which has a position.
    Item(Arc<EncodedPush>),
    /// The current state of a channel. It supersedes earlier states.
    State(Arc<EncodedPush>),
    /// A join or a leave.
    Presence(Arc<EncodedPush>),
    /// A session begins or ends.
    Boundary(Arc<SessionBoundary>),
    /// Items may have been missed: the client has to subscribe again, from where it was.
    Lost { channel: Arc<str> },
    /// The client may no longer follow the channel.
    Denied { channel: Arc<str> },
    /// The server API ends a subscription.
    Unsubscribed { channel: Arc<str> },
}

/// The reason for which a send queue was closed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum OutboxClosed {
    /// The connection's backlog has exceeded its limit.
    Slow,
    /// The connection's token is no longer valid.
    Revoked,
    /// The session of its token has lasted as long as it may.
    Expired,
    /// This node receives no updates for the client's channels; another node may.
    Silent,
    /// The server API has closed the connection.
    Ordered,
}

/// Queue of pushes, bounded in bytes. One task takes from it.
#[derive(Debug)]
pub(crate) struct SendQueue {
    bytes_max: usize,
    waiting: Shared<QueuedPushes>,
}

#[derive(Default)]
struct QueuedPushes {
    pushes: Vec<ChannelPush>,
    bytes: usize,
    end: Option<OutboxClosed>,
    /// The task that waits in [`SendQueue::take`].
    waker: Option<Waker>,
}

impl ChannelPush {
    pub(crate) fn channel(&self) -> &Arc<str> {
        match self {
            Self::Item(line) | Self::State(line) | Self::Presence(line) => &line.channel,
            Self::Boundary(boundary) => &boundary.channel,
            Self::Lost { channel } | Self::Denied { channel } | Self::Unsubscribed { channel } => {
                channel
            }
        }
    }

    /// Size of the push as JSON, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Item(line) | Self::State(line) | Self::Presence(line) => line.json().len(),
            Self::Boundary(boundary) => boundary.channel.len(),
            Self::Lost { channel } | Self::Denied { channel } | Self::Unsubscribed { channel } => {
                channel.len()
            }
        }
    }
}

impl QueuedPushes {
    fn push(&mut self, mut push: ChannelPush, bytes_max: usize) {
        if matches!(push, ChannelPush::Item(_)) && probe::buggify!(FollowedAgain) {
            push = ChannelPush::Lost { channel: Arc::clone(push.channel()) };
        }
        let is_cut = probe::buggify!(SocketCut);
        if self.end.is_some() {
            return;
        }
        self.make_way(&push);
        self.bytes += push.bytes();
        if self.bytes > bytes_max || is_cut {
            (self.pushes, self.bytes, self.end) = (Vec::new(), 0, Some(OutboxClosed::Slow));
        } else {
            self.pushes.push(push);
        }
        probe::bound!(
            "bytes that wait for a connection",
            self.pushes.iter().map(ChannelPush::bytes).sum::<usize>(),
            bytes_max
        );
    }

    /// Drops the queued pushes that this one supersedes.
    fn make_way(&mut self, push: &ChannelPush) {
        let ChannelPush::State(line) = push else { return };
        let is_old =
            |it: &ChannelPush| matches!(it, ChannelPush::State(old) if old.channel == line.channel);
        for old in self.pushes.extract_if(.., |it| is_old(it)) {
            self.bytes -= old.bytes();
        }
    }
}

impl SendQueue {
    /// An empty outbox. A connection whose backlog exceeds `bytes_max` gets no more pushes.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, waiting: Shared::default() }
    }

    /// Queues a push, unless the queue is closed.
    pub(crate) fn push(&self, push: ChannelPush) {
        self.change(|waiting| waiting.push(push, self.bytes_max));
    }

    /// Adds several pushes with one wake-up, so that they leave in one write.
    pub(super) fn push_all(&self, pushes: &[ChannelPush]) {
        self.change(|waiting| {
            for push in pushes {
                waiting.push(push.clone(), self.bytes_max);
            }
        });
    }

    /// Closes the queue.
    pub(crate) fn end(&self, end: OutboxClosed) {
        self.change(|waiting| waiting.end = waiting.end.or(Some(end)));
    }

    /// Waits for pushes, and takes all that are queued. Fails when the queue is closed. Cancel safe.
    pub(crate) fn take(&self) -> impl Future<Output = Result<Vec<ChannelPush>, OutboxClosed>> {
        poll_fn(move |context| {
            self.waiting.with(|waiting| {
                if let Some(end) = waiting.end {
                    return Poll::Ready(Err(end));
                }
                if waiting.pushes.is_empty() {
                    if !waiting.waker.as_ref().is_some_and(|it| it.will_wake(context.waker())) {
                        waiting.waker = Some(context.waker().clone());
                    }
                    return Poll::Pending;
                }
                waiting.bytes = 0;
                Poll::Ready(Ok(std::mem::take(&mut waiting.pushes)))
            })
        })
    }

    /// Changes the queue, and wakes its task outside the lock.
    fn change(&self, change: impl FnOnce(&mut QueuedPushes)) {
        let waker = self.waiting.with(|waiting| {
            change(waiting);
            waiting.waker.take()
        });
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::Offset;
    use serde_json::json;

    use super::*;
    use crate::channels::ClientPublication;

    const DATA_BYTES: usize = 100;

    /// An item with this many bytes of data.
    fn item(offset: u64) -> ChannelPush {
        let data = serde_json::value::to_raw_value(&"x".repeat(DATA_BYTES)).expect("it is JSON");
        ChannelPush::Item(ClientPublication::new(Offset(offset), data).line(&"c".into()).into())
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_newest_state() {
        let state = |channel: &str, what: &str| {
            let data = json!(format!("{what:5}"));
            ChannelPush::State(EncodedPush::state(&channel.into(), &data).into())
        };
        let outbox = SendQueue::new(2 * state("a", "one").bytes() + item(1).bytes());
        for what in ["one", "two", "three"] {
            outbox.push(state("a", what));
        }
        outbox.push(item(1));
        outbox.push(state("b", "one"));
        outbox.push(state("a", "four"));
        let taken = outbox.take().await.expect("it fits");
        let sent = taken.iter().filter_map(|it| match it {
            ChannelPush::State(line) => Some((&*line.channel, line.publication()?.data.text())),
            ChannelPush::Item(_) => Some(("item", "")),
            ChannelPush::Lost { .. }
            | ChannelPush::Denied { .. }
            | ChannelPush::Presence(_)
            | ChannelPush::Boundary(_)
            | ChannelPush::Unsubscribed { .. } => None,
        });
        let expected = [("item", ""), ("b", "\"one  \""), ("a", "\"four \"")];
        assert_eq!(sent.collect::<Vec<_>>(), expected);
    }

    #[tokio::test]
    async fn a_full_outbox_drops_its_connection() {
        let outbox = SendQueue::new(item(1).bytes());
        outbox.push(item(1));
        assert_eq!(outbox.take().await.expect("it fits").len(), 1);
        outbox.push(item(2));
        outbox.push(item(3));
        assert_eq!(outbox.take().await.expect_err("it does not"), OutboxClosed::Slow);
        outbox.push(item(4));
        outbox.end(OutboxClosed::Revoked);
        assert_eq!(outbox.take().await.expect_err("for good"), OutboxClosed::Slow);
    }
}
