//! Buffered input and output of a connection. It reads on while replies wait to be sent, because many clients send a whole
//! pipeline before they read.

use std::future::{pending, poll_fn};
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use gateway::own_port::Stream;
use resp::request::{CALL_BYTES_MAX, Parser, ProtocolError, Request};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::memory::{BufferSizes, ConnectionMemory};

/// Bytes of one read, and of the buffers that an idle connection keeps.
const READ_BYTES: usize = 16 << 10;

/// Most bytes that a client may send behind a call that blocks.
const INPUT_BYTES_MAX: usize = 1 << 20;

/// Bytes that are read ahead while a reply is held back. A client that sends more may not read until it has sent all.
const AHEAD_BYTES_MAX: usize = 128 << 10;

/// Bytes of unsent replies above which no call is read.
pub(crate) const OUTPUT_BYTES_MAX: usize = 64 << 20;

pub(crate) struct BufferedSocket {
    stream: Box<dyn Stream>,
    pub(crate) parser: Parser,
    input: Vec<u8>,
    /// The part of the input that has come and is not parsed.
    unparsed: Range<usize>,
    /// What has been read ahead, and follows the input.
    ahead: Vec<u8>,
    pub(crate) output: Vec<u8>,
    sent_bytes: usize,
    /// Unsent bytes for which room was reserved.
    reserved_bytes: usize,
    /// Bytes that the parser has taken of an unfinished call.
    partial_bytes: usize,
    /// Bytes of the open transaction.
    pub(crate) queued_bytes: usize,
    /// Bytes received and sent since they were last taken.
    pub(crate) traffic_bytes: [u64; 2],
    usage: Option<ConnectionMemory>,
}

impl BufferedSocket {
    pub(crate) fn new(stream: Box<dyn Stream>, usage: Option<ConnectionMemory>) -> Self {
        let (parser, input, output) = Default::default();
        Self {
            stream,
            parser,
            input,
            unparsed: 0..0,
            ahead: Vec::new(),
            output,
            sent_bytes: 0,
            reserved_bytes: 0,
            partial_bytes: 0,
            queued_bytes: 0,
            traffic_bytes: [0; 2],
            usage,
        }
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.output.len() - self.sent_bytes
    }

    /// Unparsed input, the rest of its buffer, the unfinished call, and unsent output.
    pub(crate) fn buffer_bytes(&self) -> [usize; 4] {
        let (input, all) = (self.unparsed.len(), self.input.capacity());
        [input + self.ahead.len(), all - input, self.partial_bytes, self.unsent_bytes()]
    }

    /// The next request among what has come.
    pub(crate) fn next(&mut self) -> Result<Option<Request>, ProtocolError> {
        let mut input = &self.input[self.unparsed.clone()];
        let request = self.parser.next(&mut input);
        let taken_bytes = self.partial_bytes + self.unparsed.len() - input.len();
        self.partial_bytes =
            if matches!(request, Ok(None)) { taken_bytes.min(CALL_BYTES_MAX) } else { 0 };
        self.unparsed.start = self.unparsed.end - input.len();
        request
    }

    /// Sends until more has come. Cancelling it loses nothing.
    ///
    /// # Errors
    ///
    /// The client has gone, or has closed its side.
    pub(crate) async fn receive(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            if self.unparsed.is_empty() {
                self.unparsed = 0..0;
                self.input.truncate(READ_BYTES);
                self.input.shrink_to(READ_BYTES);
            }
            ready!(self.poll_room(cx, 0))?;
            let end = self.unparsed.end;
            if end > INPUT_BYTES_MAX {
                return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
            }
            self.input.resize(end + READ_BYTES, 0);
            let mut buffer = ReadBuf::new(&mut self.input[end..]);
            if !self.ahead.is_empty() {
                let rest = self.ahead.split_off(self.ahead.len().min(READ_BYTES));
                buffer.put_slice(&std::mem::replace(&mut self.ahead, rest));
            } else if Pin::new(&mut self.stream).poll_read(cx, &mut buffer)?.is_pending() {
                self.record(cx.waker())?;
                return Poll::Pending;
            }
            self.traffic_bytes[0] += buffer.filled().len() as u64;
            self.unparsed.end += buffer.filled().len();
            Poll::Ready(if self.unparsed.end > end {
                Ok(())
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            })
        })
        .await
    }

    /// Waits until the client has taken its replies, or has sent so much that it may be waiting for the node.
    pub(crate) async fn await_reader(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            while self.poll_send(cx)?.is_pending() && self.ahead.len() < AHEAD_BYTES_MAX {
                // A client that has closed its side still gets its replies.
                if !ready!(self.poll_ahead(cx)) {
                    break;
                }
            }
            Poll::Ready(Ok(()))
        })
        .await
    }

    /// Waits until the client has closed its side, which is not noticed behind a long pipeline.
    pub(crate) async fn await_end(&mut self) {
        while self.ahead.len() < AHEAD_BYTES_MAX {
            if !poll_fn(|cx| self.poll_ahead(cx)).await {
                return;
            }
        }
        pending::<()>().await;
    }

    /// Reads ahead, and yields whether more may come.
    fn poll_ahead(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let mut bytes = vec![0; READ_BYTES];
        let mut buffer = ReadBuf::new(&mut bytes);
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer));
        self.ahead.extend_from_slice(buffer.filled());
        Poll::Ready(read.is_ok() && !buffer.filled().is_empty())
    }

    /// Sends until there is room for a reply of this length, and reserves it.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> io::Result<()> {
        poll_fn(|cx| self.poll_room(cx, bytes)).await?;
        self.reserved_bytes += bytes;
        Ok(())
    }

    /// Sends what the system takes now, and waits while more than `unsent_bytes_max` are left.
    pub(crate) async fn send(&mut self, unsent_bytes_max: usize) -> io::Result<()> {
        poll_fn(|cx| match self.poll_send(cx) {
            Poll::Pending if (1..=unsent_bytes_max).contains(&self.unsent_bytes()) => {
                Poll::Ready(Ok(()))
            }
            sent @ (Poll::Pending | Poll::Ready(_)) => sent,
        })
        .await
    }

    /// Sends all, and closes its side.
    pub(crate) async fn close(&mut self) -> io::Result<()> {
        self.send(0).await?;
        poll_fn(|cx| Pin::new(&mut self.stream).poll_shutdown(cx)).await
    }

    /// Sends, and counts what is left against the memory budget. Fails if the connection was evicted.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = self.poll_output(cx);
        self.record(cx.waker())?;
        sent
    }

    /// Sends, and waits until the limit of the connection and the memory budget let the buffers grow.
    fn poll_room(&mut self, cx: &mut Context<'_>, more_bytes: usize) -> Poll<io::Result<()>> {
        if self.poll_output(cx)?.is_pending() && self.unsent_bytes() > OUTPUT_BYTES_MAX {
            self.record(cx.waker())?;
            return Poll::Pending;
        }
        let buffers = self.measure();
        self.usage.as_mut().map_or(Poll::Ready(Ok(())), |it| it.poll_room(cx, buffers, more_bytes))
    }

    fn record(&mut self, waker: &Waker) -> io::Result<()> {
        let buffers = self.measure();
        self.usage.as_mut().map_or(Ok(()), |it| it.record(buffers, waker))
    }

    fn measure(&mut self) -> BufferSizes {
        let unsent_bytes = self.unsent_bytes();
        self.reserved_bytes = self.reserved_bytes.min(unsent_bytes);
        let input_bytes = self.input.capacity() + self.ahead.len() + self.partial_bytes;
        BufferSizes {
            bytes: input_bytes + self.queued_bytes + unsent_bytes,
            unpaced_bytes: unsent_bytes - self.reserved_bytes,
        }
    }

    fn poll_output(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.sent_bytes > self.unsent_bytes() {
            self.output.drain(..std::mem::take(&mut self.sent_bytes));
            if self.usage.is_some() {
                // Only unsent bytes are counted.
                self.output.shrink_to(READ_BYTES);
            }
        }
        while self.unsent_bytes() > 0 {
            match ready!(
                Pin::new(&mut self.stream).poll_write(cx, &self.output[self.sent_bytes..])
            )? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => {
                    self.sent_bytes += bytes;
                    self.traffic_bytes[1] += bytes as u64;
                }
            }
        }
        self.sent_bytes = 0;
        self.output.clear();
        self.output.shrink_to(READ_BYTES);
        Pin::new(&mut self.stream).poll_flush(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn the_end_is_noticed_behind_calls_that_are_kept() {
        let (mut client, stream) = duplex(READ_BYTES);
        let mut socket = BufferedSocket::new(Box::new(stream), None);
        client.write_all(b"PING\r\n").await.unwrap();
        assert!(socket.await_end().now_or_never().is_none());
        drop(client);
        socket.await_end().await;
        socket.receive().await.unwrap();
        assert!(matches!(socket.next(), Ok(Some(_))));
    }

    #[tokio::test]
    async fn replies_are_held_back_unless_the_client_keeps_sending() {
        let (mut client, stream) = duplex(AHEAD_BYTES_MAX);
        let mut socket = BufferedSocket::new(Box::new(stream), None);
        socket.output = vec![0; 2 * AHEAD_BYTES_MAX];
        let calls = "GET ab\r\n".repeat(AHEAD_BYTES_MAX / 16);
        for is_held in [true, false] {
            client.write_all(calls.as_bytes()).await.unwrap();
            assert_eq!(socket.await_reader().now_or_never().is_none(), is_held);
        }
        let mut count = 0;
        while matches!(socket.receive().now_or_never(), Some(Ok(()))) {
            count += std::iter::from_fn(|| socket.next().unwrap()).count();
        }
        assert_eq!(count, AHEAD_BYTES_MAX / 8);
    }
}
