//! Keep-alive of HTTP connections: how long one may be idle between requests, and how long the headers of a
//! request may take once its first byte has come.

use std::mem::take;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant as StdInstant};

use config::Config;
use hyper::rt::{Sleep as HyperSleep, Timer};
use hyper::server::conn::http1;
use tasks::Shared;
use tokio::time::{Instant, Sleep, sleep};

use crate::stream::StreamState;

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

    /// Has HTTP/1.1 watch the connection whose stream has this state.
    ///
    /// hyper has one timeout for both waits, and asks its timer for a sleep before each request. So the timer of
    /// each connection has to know whether a request has begun: the stream tells it.
    pub(crate) fn guard(self, http: &mut http1::Builder, state: Arc<Shared<StreamState>>) {
        let sleep = Shared::new(Box::pin(sleep(self.header_timeout)));
        http.timer(RequestTimer(Arc::new(TimerState { keep_alive: self, stream: state, sleep })));
        http.header_read_timeout(self.header_timeout);
    }
}

/// The timer of one connection. hyper uses it for nothing but the wait for a request.
struct RequestTimer(Arc<TimerState>);

struct TimerState {
    keep_alive: KeepAlive,
    stream: Arc<Shared<StreamState>>,
    /// One for all requests: postponing it takes no lock of the runtime, while making and dropping one takes two.
    sleep: Shared<Pin<Box<Sleep>>>,
}

impl TimerState {
    fn restart(&self, timeout: Duration) {
        self.sleep.with(|it| it.as_mut().reset(Instant::now() + timeout));
    }
}

impl Timer for RequestTimer {
    fn sleep(&self, _header_timeout: Duration) -> Pin<Box<dyn HyperSleep>> {
        let KeepAlive { header_timeout, idle_timeout } = self.0.keep_alive;
        // A client that connects has something to ask: the first request may not be waited for as the later ones.
        let is_first = !self.0.stream.with(|it| take(&mut it.has_read));
        self.0.restart(if is_first { header_timeout } else { idle_timeout });
        Box::pin(RequestSleep { timer: Arc::clone(&self.0), has_begun: is_first })
    }

    fn sleep_until(&self, _deadline: StdInstant) -> Pin<Box<dyn HyperSleep>> {
        self.sleep(self.0.keep_alive.header_timeout)
    }

    fn now(&self) -> StdInstant {
        Instant::now().into()
    }
}

/// Ends when a request has been waited for long enough.
struct RequestSleep {
    timer: Arc<TimerState>,
    has_begun: bool,
}

impl HyperSleep for RequestSleep {}

impl Future for RequestSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if !self.has_begun && self.timer.stream.with(|it| it.has_read) {
            self.has_begun = true;
            self.timer.restart(self.timer.keep_alive.header_timeout);
        }
        self.timer.sleep.with(|it| it.as_mut().poll(cx))
    }
}
