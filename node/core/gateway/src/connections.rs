//! Client connections: their limit, HTTP/1.1 with its keep-alive timeouts, body wrappers, and draining at shutdown.

use std::convert::Infallible;
use std::future::poll_fn;
use std::mem::take;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant as StdInstant};

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::http::header::{CONNECTION, EXPECT};
use axum::http::{HeaderMap, HeaderValue, Request, Response, Version};
use bytes::Bytes;
use config::Config;
use futures::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::rt::{Sleep as HyperSleep, Timer};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, Sleep, sleep, timeout, timeout_at};
use tower_service::Service;

use crate::early_hints::HintQueue;
use crate::http2;
use crate::peer::Remote;
use crate::stream::{ClientStream, StreamState};

/// How long requests in flight may take to finish at shutdown.
pub const DRAIN_MAX: Duration = Duration::from_secs(5);

/// How long a client may take to read the rest of a last response.
pub(crate) const FINISH_MAX: Duration = Duration::from_secs(10);

/// Most bytes of the head of a request. Longer ones are answered 431 without being read.
pub(crate) const HEAD_BYTES_MAX: usize = 64 * 1024;

/// Tracks open connections, and limits their number. Clones share state.
#[derive(Clone)]
pub struct ConnectionTracker {
    keep_alive: KeepAlive,
    permits: Arc<Semaphore>,
    connections_max: usize,
    end: watch::Sender<bool>,
}

/// Handle that keeps a connection counted. After a WebSocket upgrade the session holds it.
#[derive(Debug)]
pub struct Connection {
    ended: watch::Receiver<bool>,
    finishing: Notify,
    pub(crate) hints: Shared<HintQueue>,
    permit: Arc<OwnedSemaphorePermit>,
}

impl Connection {
    /// Waits until the server stops.
    pub async fn ended(&self) {
        // A dropped sender also means shutdown.
        self.ended.clone().wait_for(|it| *it).await.map(drop).ok();
    }

    /// Signals that the last response has been written. The connection, or in HTTP/2 the stream, ends when it has been
    /// sent, or ten seconds later: its client may never read it.
    pub fn finish(&self) {
        self.finishing.notify_one();
    }

    /// The handle for one request of an HTTP/2 connection.
    pub(crate) fn for_stream(&self) -> Arc<Self> {
        let (ended, permit) = (self.ended.clone(), Arc::clone(&self.permit));
        Arc::new(Self { ended, finishing: Notify::new(), hints: Shared::default(), permit })
    }

    pub(crate) async fn finished(&self) {
        self.finishing.notified().await;
        sleep(FINISH_MAX).await;
    }
}

impl ConnectionTracker {
    pub fn new(config: &Config) -> Self {
        let keep_alive = KeepAlive::new(config);
        let connections_max = config.memory_shares().connections_max;
        let permits = Arc::new(Semaphore::new(connections_max));
        Self { keep_alive, permits, connections_max, end: watch::Sender::new(false) }
    }

    /// Waits until there is room for one more connection.
    pub async fn enter(&self) -> Arc<Connection> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("it is never closed");
        Arc::new(Connection {
            ended: self.end.subscribe(),
            finishing: Notify::new(),
            hints: Shared::default(),
            permit: Arc::new(permit),
        })
    }

    /// Serves HTTP/2, or HTTP/1.1 with upgrades, until either side closes or the server stops.
    pub async fn serve<S>(self, stream: S, remote: Remote, router: Router, held: Arc<Connection>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut stream = ClientStream::new(stream);
        let is_http2 = tokio::select! {
            biased;
            read = timeout(self.keep_alive.header_timeout, stream.begins_with(http2::PREFACE)) => read,
            () = held.ended() => return,
        };
        let Ok(Ok(is_http2)) = is_http2 else { return };
        if is_http2 {
            // Boxed to keep the future small for HTTP/1.1 connections.
            return Box::pin(http2::serve(stream, remote, router, held, self.keep_alive)).await;
        }
        serve(stream, remote, router, held, self.keep_alive).await;
    }

    /// Notifies all connections of the shutdown, and waits until they have closed, for at most [`DRAIN_MAX`].
    pub async fn close(&self) {
        self.end.send_replace(true);
        let all = u32::try_from(self.connections_max).expect("at most a million");
        // WebSockets outlive their HTTP connections, but still hold permits.
        if timeout(DRAIN_MAX, self.permits.acquire_many(all)).await.is_err() {
            let connections = self.connections_max - self.permits.available_permits();
            tracing::warn!(
                connections,
                "connections closed after a drain timeout of {DRAIN_MAX:?}"
            );
        }
    }
}

// HTTP/1.1 connections: one request after another, in the task of the connection.

/// Largest body of a refused request that is discarded to keep the connection.
const DISCARDED_BYTES_MAX: u64 = 1 << 20;

/// State shared by the requests of one connection.
struct Http1Connection {
    connection: Arc<Connection>,
    remote: Remote,
    router: Shared<Router>,
    state: Arc<Shared<StreamState>>,
    drains: UnboundedSender<BoxFuture<'static, ()>>,
}

/// Serves a connection until it is upgraded, one side ends it, or the server stops.
pub(crate) async fn serve<S>(
    stream: ClientStream<S>,
    remote: Remote,
    router: Router,
    connection: Arc<Connection>,
    keep_alive: KeepAlive,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (drains, mut draining) = mpsc::unbounded_channel();
    let (router, state) = (Shared::new(router), Arc::clone(&stream.state));
    let requests = Arc::new(Http1Connection { connection, remote, router, state, drains });
    let service = service_fn(|request| respond(Arc::clone(&requests), request));
    let mut builder = Builder::new();
    builder.max_header_size(HEAD_BYTES_MAX);
    keep_alive.guard(&mut builder, Arc::clone(&stream.state));
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service).with_upgrades());
    let discard = async {
        while let Some(drain) = draining.recv().await {
            drain.await;
        }
    };
    // Connection errors are the client's concern, and are ignored.
    tokio::select! {
        biased;
        broken = serving.as_mut() => broken.unwrap_or_default(),
        () = requests.connection.ended() => {
            drop(draining);
            serving.as_mut().graceful_shutdown();
            serving.await.ok();
        }
        () = requests.connection.finished() => {}
        () = discard => {}
    }
}

fn respond(
    requests: Arc<Http1Connection>,
    request: Request<Incoming>,
) -> impl Future<Output = Result<Response<Body>, Infallible>> + Send + use<> {
    let body_bytes = request.body().size_hint().exact();
    let may_upgrade = request.extensions().get::<OnUpgrade>().is_some();
    requests.state.with(|it| it.position.parsed(body_bytes.filter(|_| !may_upgrade)));

    let expects_continue = request.headers().contains_key(EXPECT);
    let takes_hints = request.version() == Version::HTTP_11;
    let mut request = request.map(|body| match body_bytes {
        Some(0) => Body::empty(),
        Some(1..=DISCARDED_BYTES_MAX) if !expects_continue => {
            Body::new(LingeringBody::new(Body::new(body), requests.drains.clone()).starting_now())
        }
        _ => Body::new(body),
    });
    request.extensions_mut().insert(Arc::clone(&requests.connection));
    request.extensions_mut().insert(requests.remote);
    async move {
        let Http1Connection { connection, router, state, .. } = &*requests;
        let hint = |headers: HeaderMap| {
            if takes_hints {
                state.with(|it| it.queue_hint(&headers));
            }
        };
        let mut handler = pin!(router.with(|it| it.call(request)));
        let mut response =
            poll_fn(|cx| connection.poll_handler(handler.as_mut(), cx, hint)).await?;
        poll_fn(|cx| state.with(|it| it.poll_hinted(cx))).await;
        // After a refusal such a client may send its body or its next request, and they cannot be told apart.
        if expects_continue && response.status().as_u16() >= 300 {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        Ok(response)
    }
}

// Keep-alive of HTTP connections: how long one may be idle between requests, and how long the headers of a
// request may take once its first byte has come.

/// The timeouts of a connection that waits for a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// From the first byte of a request to its last header.
    pub(crate) header_timeout: Duration,
    /// From a response to the first byte of the next request.
    pub(crate) idle_timeout: Duration,
}

impl KeepAlive {
    pub(crate) fn new(config: &Config) -> Self {
        Self { header_timeout: config.header_timeout, idle_timeout: config.idle_timeout }
    }

    /// Installs the timeouts on an HTTP/1.1 connection.
    ///
    /// hyper has one timeout for both waits, and asks its timer for a sleep before each request. So the timer has to
    /// know whether a request has begun, which it reads from the stream's state.
    fn guard(self, http: &mut Builder, state: Arc<Shared<StreamState>>) {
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
    /// Reused for all requests: postponing it takes no runtime lock, while creating and dropping one takes two.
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
        // A new connection should send a request at once, so the first one does not get the idle timeout.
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

/// Completes when the wait for a request times out.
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

// Bodies, wrapped so that a stream or a connection lasts as long as its client needs it.

/// Most bytes of one response that wait for a client that does not read.
pub(crate) const SEND_BYTES_MAX: usize = 64 * 1024;

/// How long the rest of a refused request is read and discarded.
const LINGER: Duration = Duration::from_secs(2);

/// Request body that is drained for [`LINGER`] when its handler drops it early. h2 would reset the stream at once,
/// and curl before 8 then reports a stream error instead of the refusal. In HTTP/1.1 hyper would close the connection
/// unannounced, and the client's next request would fail.
pub(crate) struct LingeringBody {
    body: Option<Body>,
    since: Option<Instant>,
    tasks: UnboundedSender<BoxFuture<'static, ()>>,
}

/// Response body in chunks of at most [`SEND_BYTES_MAX`]. h2 takes a chunk of any size at once; the request would
/// then count as answered, and its connection as idle, while a slow client is still reading.
pub(crate) struct ChunkedBody {
    body: Body,
    rest: Bytes,
}

impl LingeringBody {
    pub(crate) fn new(body: Body, tasks: UnboundedSender<BoxFuture<'static, ()>>) -> Self {
        Self { body: Some(body), since: None, tasks }
    }

    /// Counts [`LINGER`] from now, so that a body that has timed out holds its connection no longer.
    fn starting_now(mut self) -> Self {
        self.since = Some(Instant::now());
        self
    }
}

impl HttpBody for LingeringBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.body.as_mut().map_or(Poll::Ready(None), |it| Pin::new(it).poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_default(Body::size_hint)
    }
}

impl Drop for LingeringBody {
    fn drop(&mut self) {
        let Some(mut body) = self.body.take().filter(|it| !it.is_end_stream()) else { return };
        let drain = async move { while let Some(Ok(_)) = body.frame().await {} };
        let end = self.since.unwrap_or_else(Instant::now) + LINGER;
        // A client that sends for longer gets the reset. The receiver is dropped with the connection.
        self.tasks.send(Box::pin(async move { timeout_at(end, drain).await.unwrap_or(()) })).ok();
    }
}

impl ChunkedBody {
    pub(crate) fn new(body: Body) -> Self {
        Self { body, rest: Bytes::new() }
    }
}

impl HttpBody for ChunkedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)?).map(Frame::into_data) {
                Some(Ok(data)) => self.rest = data,
                Some(Err(trailers)) => return Poll::Ready(Some(Ok(trailers))),
                None => return Poll::Ready(None),
            }
        }
        let length = self.rest.len().min(SEND_BYTES_MAX);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        exact.map_or_default(|it| SizeHint::with_exact(it + self.rest.len() as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_long_response_comes_in_chunks_and_keeps_its_length() {
        let mut body = ChunkedBody::new(vec![0; 2 * SEND_BYTES_MAX + 1].into());
        for left in [2 * SEND_BYTES_MAX + 1, SEND_BYTES_MAX + 1, 1] {
            assert_eq!(
                (body.size_hint().exact(), body.is_end_stream()),
                (Some(left as u64), false)
            );
            let chunk = body.frame().await.unwrap().unwrap().into_data().unwrap();
            assert_eq!(chunk.len(), left.min(SEND_BYTES_MAX));
        }
        assert!(body.is_end_stream() && body.frame().await.is_none());
    }
}
