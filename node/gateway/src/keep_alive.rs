//! Keep-alive of HTTP connections: how long one may be idle between requests, and how long the headers of a
//! request may take once its first byte has come.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant as StdInstant};

use config::Config;
use hyper::rt::{Sleep as HyperSleep, Timer};
use hyper::server::conn::http1;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// The timeouts of a connection that waits for a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// From the first byte of a request to its last header.
    header_timeout: Duration,
    /// From an answer to the first byte of the next request.
    idle_timeout: Duration,
}

impl KeepAlive {
    pub(crate) fn new(config: &Config) -> Self {
        Self { header_timeout: config.header_timeout, idle_timeout: config.idle_timeout }
    }

    /// Has `http` watch the connection of `stream`, which it has to be served with.
    ///
    /// hyper has one timeout for both waits, and asks its timer for a sleep before each request. So the timer of
    /// each connection has to know whether a request has begun: the stream tells it.
    pub(crate) fn guard<S>(self, http: &mut http1::Builder, stream: S) -> Heard<S> {
        let is_heard = Arc::new(AtomicBool::new(false));
        http.timer(RequestTimer { keep_alive: self, is_heard: Arc::clone(&is_heard) });
        http.header_read_timeout(self.header_timeout);
        Heard { stream, is_heard }
    }
}

/// A stream that notes when something has been read from it.
#[derive(Debug)]
pub(crate) struct Heard<S> {
    stream: S,
    is_heard: Arc<AtomicBool>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Heard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if buffer.filled().len() > before {
            self.is_heard.store(true, Ordering::Relaxed);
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
    is_heard: Arc<AtomicBool>,
}

impl Timer for RequestTimer {
    fn sleep(&self, _header_timeout: Duration) -> Pin<Box<dyn HyperSleep>> {
        let KeepAlive { header_timeout, idle_timeout } = self.keep_alive;
        // A client that connects has something to ask: the first request may not be waited for as the later ones.
        let is_first = !self.is_heard.swap(false, Ordering::Relaxed);
        let sleep = Box::pin(sleep(if is_first { header_timeout } else { idle_timeout }));
        let (is_heard, has_begun) = (Arc::clone(&self.is_heard), is_first);
        Box::pin(RequestSleep { sleep, header_timeout, is_heard, has_begun })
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
    is_heard: Arc<AtomicBool>,
    has_begun: bool,
}

impl HyperSleep for RequestSleep {}

impl Future for RequestSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if !self.has_begun && self.is_heard.load(Ordering::Relaxed) {
            self.has_begun = true;
            let deadline = Instant::now() + self.header_timeout;
            self.sleep.as_mut().reset(deadline);
        }
        self.sleep.as_mut().poll(cx)
    }
}
