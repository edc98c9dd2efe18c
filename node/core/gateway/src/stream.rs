//! The client stream beneath hyper. It does what hyper does not: it peeks at the first bytes, tells the timer when a
//! request has begun, encodes raw query strings, and writes early hints.

use std::io::{self, IoSlice};
use std::mem::take;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use axum::http::HeaderMap;
use bytes::{Buf, Bytes};
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// Bytes that are read first from a connection: the head of most requests.
const FIRST_BYTES: usize = 1024;

pub(crate) struct ClientStream<S> {
    stream: S,
    /// Bytes that were peeked at, and not read yet.
    ahead: Bytes,
    /// The unwritten rest of the current hints. No other bytes may be interleaved.
    hints: Bytes,
    pub(crate) state: Arc<Shared<StreamState>>,
}

/// State that a stream shares with the service and the timer of HTTP/1.1.
#[derive(Default)]
pub(crate) struct StreamState {
    pub(crate) has_read: bool,
    /// In HTTP/2 it never leaves the preface, which has the form of a head.
    pub(crate) position: RequestScanState,
    /// Hints that wait until hyper has written the whole previous response.
    hints: Vec<u8>,
    /// Wakes the response that waits for the hints.
    waker: Option<Waker>,
}

impl StreamState {
    pub(crate) fn queue_hint(&mut self, headers: &HeaderMap) {
        self.hints.extend_from_slice(b"HTTP/1.1 103 Early Hints\r\n");
        for (name, value) in headers {
            let line: [&[u8]; 4] = [name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"];
            self.hints.extend(line.concat());
        }
        self.hints.extend_from_slice(b"\r\n");
    }

    /// Is ready when a response can no longer overtake its hints.
    pub(crate) fn poll_hinted(&mut self, cx: &Context<'_>) -> Poll<()> {
        if self.hints.is_empty() {
            return Poll::Ready(());
        }
        self.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl<S: AsyncRead + Unpin> ClientStream<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, ahead: Bytes::new(), hints: Bytes::new(), state: Arc::default() }
    }

    /// Peeks whether the stream starts with `prefix`. The bytes remain to be read.
    pub(crate) async fn begins_with(&mut self, prefix: &[u8]) -> io::Result<bool> {
        let mut first = Vec::with_capacity(FIRST_BYTES);
        while first.len() < prefix.len() && prefix.starts_with(&first) {
            if self.stream.read_buf(&mut first).await? == 0 {
                break;
            }
        }
        let encoded = self.state.with(|it| it.position.advance(&first));
        self.ahead = encoded.unwrap_or(first).into();
        Ok(self.ahead.starts_with(prefix))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ClientStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut ahead = take(&mut self.ahead);
        if ahead.is_empty() {
            let before = buffer.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
            let read = &buffer.filled()[before..];
            let encoded = self.state.with(|it| {
                it.has_read |= !read.is_empty();
                it.position.advance(read)
            });
            let Some(encoded) = encoded else { return Poll::Ready(Ok(())) };
            buffer.set_filled(before);
            ahead = encoded.into();
        }
        buffer.put_slice(&ahead.split_to(ahead.len().min(buffer.remaining())));
        if !ahead.is_empty() {
            self.ahead = ahead;
        }
        self.state.with(|it| it.has_read = true);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> ClientStream<S> {
    fn poll_write_hints(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.hints.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.hints))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.hints.advance(written),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ClientStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_write_hints(cx))?;
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    /// hyper flushes after each poll of a handler, and only once its own buffer is empty.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_hints(cx))?;
        let (hints, waker) = self.state.with(|it| (take(&mut it.hints), it.waker.take()));
        if let Some(waker) = waker {
            waker.wake();
        }
        if !hints.is_empty() {
            self.hints = hints.into();
            ready!(self.poll_write_hints(cx))?;
        }
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_write_hints(cx))?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

// Percent-encoding of `"`, `<` and `>` in the queries of HTTP/1.1. Some clients send them raw, and hyper refuses that.
//
// Only request lines may change, never a body. hyper alone decides how long a body is. Where the start of the next
// request is not certain (after a chunked body, an upgrade or a pipelined request), nothing is changed any more.

/// The position within the current request of a connection.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum RequestScanState {
    /// Before a request line, where empty lines are skipped.
    #[default]
    Start,
    Path,
    Query,
    /// At the start of a header, or of the empty line.
    LineStart,
    Header,
    /// This many bytes past a head that hyper has not parsed yet.
    BehindHead(u64),
    /// This many bytes before the end of a body.
    Body(u64),
    Unknown,
}

impl RequestScanState {
    /// Scans bytes that were read. Returns their replacement, if anything has to be encoded.
    pub(crate) fn advance(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let (mut encoded, mut copied) = (Vec::new(), 0);
        let mut unread = bytes.iter().enumerate();
        while let Some((at, byte)) = unread.next() {
            let rest = (bytes.len() - at) as u64;
            *self = match (*self, *byte) {
                (Self::Unknown, _) => break,
                (Self::BehindHead(read), _) => {
                    *self = Self::BehindHead(read + rest);
                    break;
                }
                (Self::Body(left), _) => {
                    *self = Self::before_end(left.checked_sub(rest));
                    break;
                }
                (Self::Start, b'\r' | b'\n') | (Self::LineStart, b'\r') => continue,
                (Self::Start, _) => Self::Path,
                (Self::LineStart, b'\n') => Self::BehindHead(0),
                (Self::Path | Self::Query | Self::Header, b'\n') => Self::LineStart,
                (Self::LineStart | Self::Header, _) => {
                    if unread.any(|it| *it.1 == b'\n') {
                        Self::LineStart
                    } else {
                        Self::Header
                    }
                }
                (Self::Path, b'?') => Self::Query,
                (Self::Query, b'"' | b'<' | b'>') => {
                    encoded.extend_from_slice(&bytes[copied..at]);
                    encoded.extend_from_slice(format!("%{byte:02X}").as_bytes());
                    copied = at + 1;
                    Self::Query
                }
                (same @ (Self::Path | Self::Query), _) => same,
            };
        }
        (copied > 0).then(|| [&encoded[..], &bytes[copied..]].concat())
    }

    /// Sets the body length of the request that hyper has parsed; `None` if no request is known to follow it.
    pub(crate) fn parsed(&mut self, body_bytes: Option<u64>) {
        *self = match (*self, body_bytes) {
            (Self::BehindHead(read), Some(length)) => Self::before_end(length.checked_sub(read)),
            _ => Self::Unknown,
        };
    }

    fn before_end(left: Option<u64>) -> Self {
        match left {
            Some(0) => Self::Start,
            Some(left) => Self::Body(left),
            None => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAW: &str = "\r\nPUT /\"?a=\"<b>\" HTTP/1.1\r\nA: ?\"\r\n\r\n";
    const ENCODED: &str = "\r\nPUT /\"?a=%22%3Cb%3E%22 HTTP/1.1\r\nA: ?\"\r\n\r\n";

    fn read(position: &mut RequestScanState, text: &str, step: usize) -> String {
        let pieces = text.as_bytes().chunks(step);
        let bytes = pieces.flat_map(|it| position.advance(it).unwrap_or_else(|| it.to_vec()));
        String::from_utf8(bytes.collect()).expect("it is ASCII")
    }

    #[test]
    fn queries_are_encoded_and_bodies_are_not() {
        let mut position = RequestScanState::default();
        for step in 1..=2 * RAW.len() {
            assert_eq!(read(&mut position, &RAW.repeat(2), step), [ENCODED, RAW].concat());
            position.parsed(Some(2 * RAW.len() as u64));
            assert_eq!(read(&mut position, RAW, step), RAW);
        }
    }

    #[test]
    fn nothing_is_encoded_after_a_chunked_or_pipelined_request() {
        for (behind, body_bytes) in [("", None), (RAW, Some(0))] {
            let mut position = RequestScanState::default();
            read(&mut position, &[RAW, behind].concat(), 1_000);
            position.parsed(body_bytes);
            assert_eq!(read(&mut position, RAW, 1_000), RAW);
            position.parsed(Some(RAW.len() as u64));
            assert_eq!(position, RequestScanState::Unknown);
        }
    }
}
