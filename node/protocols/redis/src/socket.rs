//! Buffered input and output of a connection. It reads on while replies wait to be sent, because many clients send a whole
//! pipeline before they read.

use std::future::poll_fn;
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use gateway::own_port::Stream;
use resp::request::{CALL_BYTES_MAX, Parser, ProtocolError, Request};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::memory::Usage;

/// Bytes of one read, and of the buffers that an idle connection keeps.
const READ_BYTES: usize = 16 << 10;

/// Most bytes that a client may send behind a call that blocks.
const INPUT_BYTES_MAX: usize = 1 << 20;

/// Bytes of unsent replies above which no call is read.
pub(crate) const OUTPUT_BYTES_MAX: usize = 64 << 20;

pub(crate) struct Socket {
    stream: Box<dyn Stream>,
    pub(crate) parser: Parser,
    input: Vec<u8>,
    /// The part of the input that has come and is not parsed.
    unparsed: Range<usize>,
    pub(crate) output: Vec<u8>,
    sent_bytes: usize,
    /// Bytes that the parser has taken of an unfinished call.
    partial_bytes: usize,
    /// Bytes of the open transaction.
    pub(crate) queued_bytes: usize,
    usage: Option<Usage>,
}

impl Socket {
    pub(crate) fn new(stream: Box<dyn Stream>, usage: Option<Usage>) -> Self {
        let (parser, input, output) = Default::default();
        Self {
            stream,
            parser,
            input,
            unparsed: 0..0,
            output,
            sent_bytes: 0,
            partial_bytes: 0,
            queued_bytes: 0,
            usage,
        }
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.output.len() - self.sent_bytes
    }

    /// The next request among what has come.
    pub(crate) fn next(&mut self) -> Result<Option<Request>, ProtocolError> {
        let mut input = &self.input[self.unparsed.clone()];
        let request = self.parser.next(&mut input);
        let taken_bytes = self.partial_bytes + self.unparsed.len() - input.len();
        self.partial_bytes =
            if matches!(request, Ok(None)) { taken_bytes.min(CALL_BYTES_MAX) } else { 0 };
        self.unparsed.start = self.unparsed.end - input.len();
        if taken_bytes > READ_BYTES && self.partial_bytes == 0 {
            // A long call must not count as stalled while it runs. The next send reports an eviction, and sets the waker.
            drop(self.record(Waker::noop()));
        }
        request
    }

    /// Sends until more has come. Cancelling it loses nothing.
    ///
    /// # Errors
    ///
    /// The client has gone, or has closed its side.
    pub(crate) async fn receive(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            if let Poll::Ready(Err(error)) = self.poll_send(cx) {
                return Poll::Ready(Err(error));
            }
            if self.unparsed.is_empty() {
                self.unparsed = 0..0;
            }
            let end = self.unparsed.end;
            if self.unsent_bytes() > OUTPUT_BYTES_MAX {
                return Poll::Pending;
            }
            if end > INPUT_BYTES_MAX {
                return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
            }
            self.input.resize(end + READ_BYTES, 0);
            let mut buffer = ReadBuf::new(&mut self.input[end..]);
            ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer))?;
            self.unparsed.end += buffer.filled().len();
            Poll::Ready(if self.unparsed.end > end {
                Ok(())
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            })
        })
        .await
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

    fn record(&mut self, waker: &Waker) -> io::Result<()> {
        let bytes =
            self.input.capacity() + self.unsent_bytes() + self.partial_bytes + self.queued_bytes;
        self.usage.as_mut().map_or(Ok(()), |it| it.record(bytes, waker))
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
                bytes => self.sent_bytes += bytes,
            }
        }
        self.sent_bytes = 0;
        self.output.clear();
        self.output.shrink_to(READ_BYTES);
        Pin::new(&mut self.stream).poll_flush(cx)
    }
}
