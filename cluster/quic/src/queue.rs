//! Bounded send queue for one stream to a peer.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use tasks::Shared;
use tokio::sync::Notify;
use tokio::task::yield_now;

use crate::frames::put_length;
use crate::limits::{BATCH_BYTES, BATCH_MESSAGES_MAX, COPIED_BYTES_MAX, QUEUE_BYTES_MAX};

/// Messages in order, up to [`QUEUE_BYTES_MAX`].
#[derive(Default)]
pub(crate) struct StreamSendQueue {
    waiting: Shared<QueuedFrames>,
    news: Notify,
}

#[derive(Default)]
struct QueuedFrames {
    messages: VecDeque<Bytes>,
    bytes: usize,
    dropped: u64,
}

impl StreamSendQueue {
    /// Adds a message, or drops it when too much is waiting.
    pub(crate) fn push(&self, message: Bytes) {
        let is_taken = self.waiting.with(|waiting| {
            if waiting.bytes + message.len() > QUEUE_BYTES_MAX {
                waiting.dropped += 1;
                return false;
            }
            waiting.bytes += message.len();
            waiting.messages.push_back(message);
            true
        });
        if is_taken {
            self.news.notify_one();
        }
    }

    /// Waits until the queue has a message.
    pub(crate) async fn wait(&self) {
        while self.waiting.with(|it| it.messages.is_empty()) {
            self.news.notified().await;
        }
    }

    /// The next messages with their lengths before them, as many as are written at once. They come in few pieces:
    /// quinn looks through all that it keeps for each that it sends.
    pub(crate) async fn batch(&self) -> Vec<Bytes> {
        self.wait().await;
        // Other tasks add their messages of the same moment to this write: a datagram costs as much as many messages.
        yield_now().await;
        self.waiting.with(|waiting| {
            let (mut batch, mut piece) = (Vec::new(), BytesMut::new());
            let (mut bytes, mut messages) = (0, 0);
            while bytes < BATCH_BYTES && messages < BATCH_MESSAGES_MAX {
                let Some(message) = waiting.messages.pop_front() else { break };
                (bytes, messages) = (bytes + message.len(), messages + 1);
                put_length(&mut piece, &message);
                if message.len() <= COPIED_BYTES_MAX {
                    piece.extend_from_slice(&message);
                } else {
                    batch.extend([piece.split().freeze(), message]);
                }
            }
            waiting.bytes -= bytes;
            batch.extend((!piece.is_empty()).then(|| piece.freeze()));
            batch
        })
    }

    /// Bytes that wait.
    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.waiting.with(|waiting| waiting.bytes)
    }

    /// Drops all that waits, as the peer is not there to get it. Returns how many messages were dropped since
    /// the last time, those that found no room among them.
    pub(crate) fn clear(&self) -> u64 {
        self.waiting.with(|waiting| {
            let dropped = waiting.dropped + waiting.messages.len() as u64;
            *waiting = QueuedFrames::default();
            dropped
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn messages_leave_in_order_and_together() {
        let queue = StreamSendQueue::default();
        for n in 0..3_u8 {
            queue.push(vec![n; 30_000].into());
        }
        let batch = queue.batch().await;
        assert_eq!(
            batch.iter().map(Bytes::len).collect::<Vec<_>>(),
            [4, 30_000, 4, 30_000, 4, 30_000]
        );
        for message in ["short", "ones"] {
            queue.push(message.into());
        }
        assert_eq!(queue.batch().await, ["\x05\0\0\0short\x04\0\0\0ones"], "in one piece");
    }

    #[tokio::test]
    async fn messages_above_the_queue_limit_are_dropped() {
        let queue = StreamSendQueue::default();
        let large = Bytes::from(vec![0; QUEUE_BYTES_MAX / 2]);
        for _ in 0..3 {
            queue.push(large.clone());
        }
        assert_eq!(queue.batch().await.len(), 2);
        queue.push(large);
        assert_eq!(queue.clear(), 3, "one that found no room, two that waited");
        assert_eq!(queue.clear(), 0);
    }
}
