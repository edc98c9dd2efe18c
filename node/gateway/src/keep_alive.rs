//! Keep-alive of HTTP connections: how long one may be idle between requests, and how long the headers of a
//! request may take once its first byte has come.

use std::io::{self, IoSlice};
use std::mem::take;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant as StdInstant};

use bytes::Bytes;
use config::Config;
use hyper::rt::{Sleep as HyperSleep, Timer};
use hyper::server::conn::http1;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// Bytes that are read first from a connection: the head of most requests.
const FIRST_BYTES: usize = 1024;

/// The timeouts of a connection that waits for a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// From the first byte of a request to its last header.
    pub(crate) header_timeout: Duration,
    /// From an answer to the first byte of the next request.
    pub(crate) idle_timeout: Duration,
}

impl KeepAlive {
    pub(crate) fn new(config: &Config) -> Self {
        Self { header_timeout: config.header_timeout, idle_timeout: config.idle_timeout }
    }

    /// Has HTTP/1.1 watch the connection of `stream`, which it has to be served with.
    ///
    /// hyper has one timeout for both waits, and asks its timer for a sleep before each request. So the timer of
    /// each connection has to know whether a request has begun: the stream tells it.
    pub(crate) fn guard<S>(self, http: &mut http1::Builder, stream: &Heard<S>) {
        http.timer(RequestTimer { keep_alive: self, has_read: Arc::clone(&stream.has_read) });
        http.header_read_timeout(self.header_timeout);
    }
}

/// A stream that notes when something has been read from it, and whose first bytes can be looked at.
#[derive(Debug)]
pub(crate) struct Heard<S> {
    stream: S,
    /// What has been looked at, and not read yet.
    ahead: Bytes,
    has_read: Arc<AtomicBool>,
}

impl<S: AsyncRead + Unpin> Heard<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, ahead: Bytes::new(), has_read: Arc::default() }
    }

    /// Reads until it is known whether the stream begins so. All of it is read again later.
    pub(crate) async fn begins_with(&mut self, prefix: &[u8]) -> io::Result<bool> {
        let mut first = Vec::with_capacity(FIRST_BYTES);
        while first.len() < prefix.len() && prefix.starts_with(&first) {
            if self.stream.read_buf(&mut first).await? == 0 {
                break;
            }
        }
        self.ahead = first.into();
        Ok(self.ahead.starts_with(prefix))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Heard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = if self.ahead.is_empty() {
            Pin::new(&mut self.stream).poll_read(cx, buffer)
        } else {
            let mut ahead = take(&mut self.ahead);
            buffer.put_slice(&ahead.split_to(ahead.len().min(buffer.remaining())));
            if !ahead.is_empty() {
                self.ahead = ahead;
            }
            Poll::Ready(Ok(()))
        };
        if buffer.filled().len() > before {
            self.has_read.store(true, Ordering::Relaxed);
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Heard<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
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
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

/// The timer of one connection. hyper uses it for nothing but the wait for a request.
struct RequestTimer {
    keep_alive: KeepAlive,
    has_read: Arc<AtomicBool>,
}

impl Timer for RequestTimer {
    fn sleep(&self, _header_timeout: Duration) -> Pin<Box<dyn HyperSleep>> {
        let KeepAlive { header_timeout, idle_timeout } = self.keep_alive;
        // A client that connects has something to ask: the first request may not be waited for as the later ones.
        let is_first = !self.has_read.swap(false, Ordering::Relaxed);
        let sleep = Box::pin(sleep(if is_first { header_timeout } else { idle_timeout }));
        let (has_read, has_begun) = (Arc::clone(&self.has_read), is_first);
        Box::pin(RequestSleep { sleep, header_timeout, has_read, has_begun })
    }

    fn sleep_until(&self, _deadline: StdInstant) -> Pin<Box<dyn HyperSleep>> {
        self.sleep(self.keep_alive.header_timeout)
    }

    fn now(&self) -> StdInstant {
        Instant::now().into()
    }
}

/// Ends when a request has been waited for long enough.
struct RequestSleep {
    sleep: Pin<Box<Sleep>>,
    header_timeout: Duration,
    has_read: Arc<AtomicBool>,
    has_begun: bool,
}

impl HyperSleep for RequestSleep {}

impl Future for RequestSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if !self.has_begun && self.has_read.load(Ordering::Relaxed) {
            self.has_begun = true;
            let deadline = Instant::now() + self.header_timeout;
            self.sleep.as_mut().reset(deadline);
        }
        self.sleep.as_mut().poll(cx)
    }
}
