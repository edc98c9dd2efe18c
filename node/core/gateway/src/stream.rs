//! The stream of a client below hyper. It does what hyper does not: it looks at the first bytes, tells the timer when a
//! request has begun, encodes raw queries, and writes early hints.

use std::io::{self, IoSlice};
use std::mem::take;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use axum::http::HeaderMap;
use bytes::{Buf, Bytes};
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

use crate::raw_query::RequestScanState;

/// Bytes that are read first from a connection: the head of most requests.
const FIRST_BYTES: usize = 1024;

/// The stream of a client.
pub(crate) struct ClientStream<S> {
    stream: S,
    /// What has been looked at, and not read yet.
    ahead: Bytes,
    /// The rest of the hints that are being written. Nothing may come between.
    hints: Bytes,
    pub(crate) state: Arc<Shared<StreamState>>,
}

/// What a stream shares with the service and the timer of HTTP/1.1.
#[derive(Default)]
pub(crate) struct StreamState {
    pub(crate) has_read: bool,
    /// In HTTP/2 it never leaves the preface, which has the form of a head.
    pub(crate) position: RequestScanState,
    /// They wait until hyper has written all of the previous response.
    hints: Vec<u8>,
    /// The response that waits for them.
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

    /// Reads until it is known whether the stream begins so. All of it is read again later.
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
