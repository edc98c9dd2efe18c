//! Bounded send queue for one stream to a peer, and the framing of its messages.

use std::collections::VecDeque;

use bytes::{Buf, Bytes, BytesMut};
use cluster::transport::MESSAGE_BYTES_MAX;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::task::yield_now;

use crate::limits::{BATCH_BYTES, BATCH_MESSAGES_MAX, COPIED_BYTES_MAX, QUEUE_BYTES_MAX};

/// Messages in order, up to [`QUEUE_BYTES_MAX`].
#[derive(Default)]
pub(crate) struct StreamSendQueue {
    waiting: Shared<QueuedFrames>,
    notifier: Notify,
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
        let is_first = self.waiting.with(|waiting| {
            if waiting.bytes + message.len() > QUEUE_BYTES_MAX {
                waiting.dropped += 1;
                return false;
            }
            waiting.bytes += message.len();
            waiting.messages.push_back(message);
            waiting.messages.len() == 1
        });
        // The writer waits only while the queue is empty.
        if is_first {
            self.notifier.notify_one();
        }
    }

    /// Waits until the queue has a message.
    pub(crate) async fn wait(&self) {
        while self.waiting.with(|it| it.messages.is_empty()) {
            self.notifier.notified().await;
        }
    }

    /// The next batch of length-prefixed messages. They come in few pieces: quinn searches all pieces that it keeps for
    /// each one that it sends.
    pub(crate) async fn batch(&self) -> Vec<Bytes> {
        self.wait().await;
        // Other tasks add their messages of the same moment to this write: a datagram costs as much as many messages.
        yield_now().await;
        self.waiting.with(|waiting| {
            let short = waiting.messages.iter().take(BATCH_MESSAGES_MAX).map(Bytes::len);
            let short = short.filter(|it| *it <= COPIED_BYTES_MAX);
            let capacity = short.map(|it| LENGTH_BYTES + it).sum::<usize>().min(BATCH_BYTES);
            let (mut batch, mut piece) = (Vec::new(), BytesMut::with_capacity(capacity));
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

    /// Drops all queued messages, because the peer is unreachable. Returns how many were dropped since the last call,
    /// including those that found the queue full.
    pub(crate) fn clear(&self) -> u64 {
        self.waiting.with(|waiting| {
            let dropped = waiting.dropped + waiting.messages.len() as u64;
            *waiting = QueuedFrames::default();
            dropped
        })
    }
}

// Framing of messages in a stream: length prefix, then the message.

/// Bytes of the length of a message, little-endian.
const LENGTH_BYTES: usize = 4;

/// A length prefix above the limit of a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct FrameTooLong {
    /// The length that the peer announced, in bytes.
    pub(crate) bytes: usize,
}

/// Decodes length-prefixed messages from a stream.
#[derive(Default)]
pub(crate) struct QuicFrameDecoder(BytesMut);

/// Appends the length prefix of a message.
fn put_length(to: &mut BytesMut, message: &Bytes) {
    let length = u32::try_from(message.len()).expect("checked when it was sent");
    to.extend_from_slice(&length.to_le_bytes());
}

impl QuicFrameDecoder {
    /// Buffers bytes from the stream.
    pub(crate) fn push(&mut self, chunk: &[u8]) {
        self.0.extend_from_slice(chunk);
    }

    /// The next message, if it is complete. A frame that is too long fails before its body is awaited.
    pub(crate) fn next(&mut self) -> Result<Option<Bytes>, FrameTooLong> {
        let Some(length) = self.0.first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let bytes = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        if bytes > MESSAGE_BYTES_MAX {
            return Err(FrameTooLong { bytes });
        }
        if self.0.len() < LENGTH_BYTES + bytes {
            return Ok(None);
        }
        self.0.advance(LENGTH_BYTES);
        Ok(Some(self.0.split_to(bytes).freeze()))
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

    /// Encodes messages as a stream.
    fn written(messages: &[Bytes]) -> Vec<u8> {
        let mut stream = BytesMut::new();
        for message in messages {
            put_length(&mut stream, message);
            stream.extend_from_slice(message);
        }
        stream.into()
    }

    #[test]
    fn messages_come_out_whole_however_they_came_in() {
        let messages = [&b""[..], b"a", b"longer than the others"].map(Bytes::from_static);
        let stream = written(&messages);
        for step in 1..=stream.len() {
            let (mut frames, mut out) = (QuicFrameDecoder::default(), Vec::new());
            for chunk in stream.chunks(step) {
                frames.push(chunk);
                while let Some(message) = frames.next().unwrap() {
                    out.push(message);
                }
            }
            assert_eq!(out, messages, "{step} bytes at a time");
        }
    }

    /// However it is cut into chunks: the same messages come out, and hold what was put in.
    #[test]
    fn arbitrary_input_is_messages_or_too_long() {
        let read = |stream: &[u8], step: usize| {
            let (mut frames, mut out) = (QuicFrameDecoder::default(), Vec::new());
            for chunk in stream.chunks(step) {
                frames.push(chunk);
                loop {
                    match frames.next() {
                        Ok(Some(message)) => out.push(message),
                        Ok(None) => break,
                        Err(too_long) => return (out, Some(too_long)),
                    }
                }
            }
            (out, None)
        };
        let seeds = [&b"\0\0\0\0\x01\0\0\0a"[..], b"\0\0\x80\0", b"\x01\0\x80\0"];
        fuzz::target("frames").seeds(seeds).run(|stream| {
            let (messages, too_long) = read(stream, stream.len().max(1));
            assert!(stream.starts_with(&written(&messages)));
            for step in [1, 3, 7] {
                assert_eq!(read(stream, step), (messages.clone(), too_long));
            }
        });
    }

    #[test]
    fn what_is_too_long_is_not_waited_for() {
        let mut frames = QuicFrameDecoder::default();
        frames.push(&u32::MAX.to_le_bytes());
        assert_eq!(frames.next(), Err(FrameTooLong { bytes: u32::MAX as usize }));
    }
}
