//! Client connections: their limit, HTTP/1.1 with its keep-alive timeouts, body wrappers, and draining at shutdown.

use std::convert::Infallible;
use std::error::Error;
use std::future::poll_fn;
use std::iter::successors;
use std::mem::{replace, take};
use std::pin::{Pin, pin};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::{Duration, Instant as StdInstant, UNIX_EPOCH};

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::http::header::{
    CONNECTION, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, COOKIE, DATE, EXPECT, HOST, LINK,
    REFERRER_POLICY,
};
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, Version};
use boot::world;
use bytes::Bytes;
use config::Config;
use futures::FutureExt;
use futures::future::BoxFuture;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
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
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep, sleep, timeout, timeout_at};

use crate::peer::RemoteAddress;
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
    pub async fn serve<S>(
        self,
        stream: S,
        remote: RemoteAddress,
        router: Responder,
        held: Arc<Connection>,
    ) where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut stream = ClientStream::new(stream);
        let is_http2 = tokio::select! {
            biased;
            read = timeout(self.keep_alive.header_timeout, stream.begins_with(PREFACE)) => read,
            () = held.ended() => return,
        };
        let Ok(Ok(is_http2)) = is_http2 else { return };
        if is_http2 {
            // Boxed to keep the future small for HTTP/1.1 connections.
            return Box::pin(serve_http2(stream, remote, router, held, self.keep_alive)).await;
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

/// Largest body of a refused request that is discarded to keep the connection.
const DISCARDED_BYTES_MAX: u64 = 1 << 20;

/// State shared by the requests of one connection.
struct Http1Connection {
    connection: Arc<Connection>,
    remote: RemoteAddress,
    router: Responder,
    state: Arc<Shared<StreamState>>,
    drains: UnboundedSender<BoxFuture<'static, ()>>,
}

/// Serves a connection until it is upgraded, one side ends it, or the server stops.
pub(crate) async fn serve<S>(
    stream: ClientStream<S>,
    remote: RemoteAddress,
    router: Responder,
    connection: Arc<Connection>,
    keep_alive: KeepAlive,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (drains, mut draining) = mpsc::unbounded_channel();
    let state = Arc::clone(&stream.state);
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
    let request = request.map(|body| match body_bytes {
        Some(0) => Body::empty(),
        Some(1..=DISCARDED_BYTES_MAX) if !expects_continue => {
            Body::new(LingeringBody::new(Body::new(body), requests.drains.clone()).starting_now())
        }
        _ => Body::new(body),
    });
    async move {
        let Http1Connection { connection, remote, router, state, .. } = &*requests;
        let hint = |headers: HeaderMap| {
            if takes_hints {
                state.with(|it| it.queue_hint(&headers));
            }
        };
        let mut handler = router.respond(request, *remote, connection);
        let mut response =
            poll_fn(|cx| connection.poll_handler(Pin::new(&mut handler), cx, hint)).await;
        poll_fn(|cx| state.with(|it| it.poll_hinted(cx))).await;
        // After a refusal such a client may send its body or its next request, and they cannot be told apart.
        if expects_continue && response.status().as_u16() >= 300 {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        Ok(response)
    }
}

/// Keep-alive timeouts of an HTTP connection.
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

// HTTP/2 connections: concurrent requests, each in a task that ends with the connection.
//
// They use h2 directly, because the server of hyper cannot send early hints.

/// Client connection preface of HTTP/2, with or without TLS. Source: RFC 9113, 3.4.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Most requests of one connection at once: the fewest that RFC 9113 recommends. Clients queue further ones.
const STREAMS_MAX: u32 = 100;

/// Most unread bytes of one request body, which bounds an upload to this much per round trip.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;

/// Most unread bytes of all bodies of a connection: a body that is not read leaves room for others.
const CONNECTION_WINDOW_BYTES: u32 = 2 * STREAM_WINDOW_BYTES;

/// State shared by the streams of one connection.
struct Http2Connection {
    connection: Arc<Connection>,
    remote: RemoteAddress,
    router: Responder,
    /// Work that begins in the task of the connection. [`STREAMS_MAX`] bounds it.
    tasks: UnboundedSender<BoxFuture<'static, ()>>,
    /// Signals that a response has requested the end of the connection.
    closing: Notify,
}

/// Serves a connection until its client ends it, it has been idle for too long, or the server stops.
pub(crate) async fn serve_http2<S>(
    stream: S,
    remote: RemoteAddress,
    router: Responder,
    connection: Arc<Connection>,
    keep_alive: KeepAlive,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (tasks, mut arriving) = mpsc::unbounded_channel::<BoxFuture<'static, ()>>();
    let streams =
        Arc::new(Http2Connection { connection, remote, router, tasks, closing: Notify::new() });
    let handshake = h2::server::Builder::new()
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(HEAD_BYTES_MAX).expect("some kilobytes"))
        .max_send_buffer_size(SEND_BYTES_MAX)
        .initial_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .handshake::<S, Bytes>(stream);
    let Ok(Ok(mut serving)) = timeout(keep_alive.header_timeout, handshake).await else { return };

    // A new connection should send a request at once, so the first one does not get the idle timeout.
    let (mut running, mut idle_max, mut is_closing) =
        (JoinSet::new(), keep_alive.header_timeout, false);
    loop {
        tokio::select! {
            biased;
            Some(mut task) = arriving.recv() => {
                if task.as_mut().now_or_never().is_none() {
                    running.spawn(task);
                }
                continue;
            }
            Some(_) = running.join_next() => continue,
            accepted = serving.accept() => {
                // Connection errors are the client's concern, and are ignored.
                let Some(Ok((request, reply))) = accepted else { return };
                running.spawn(respond_http2(Arc::clone(&streams), request, reply));
                idle_max = keep_alive.idle_timeout;
                continue;
            }
            () = sleep(FINISH_MAX), if is_closing && running.is_empty() => return,
            () = sleep(idle_max), if !is_closing && running.is_empty() => {}
            () = streams.connection.ended(), if !is_closing => {}
            () = streams.closing.notified(), if !is_closing => {}
        }
        serving.graceful_shutdown();
        is_closing = true;
    }
}

/// Serves a request, with a handle of its own: [`Connection::finish`] ends this stream alone.
///
/// curl ends an upload as soon as it sees the head of a refusal. The body is then shorter than its `Content-Length`, so h2
/// resets the stream and drops what it has not sent. Such a refusal is therefore queued whole, by the task of the connection.
async fn respond_http2(
    streams: Arc<Http2Connection>,
    request: Request<RecvStream>,
    mut reply: SendResponse<Bytes>,
) {
    let handle = streams.connection.for_stream();
    let request = prepare(request, &streams);
    let has_length = request.body().size_hint().lower() > 0;
    let ends_upload = move |status: StatusCode| has_length && status.as_u16() >= 300;
    let is_head = request.method() == Method::HEAD;
    let responding = streams.router.respond(request, streams.remote, &handle);
    let mut handler = pin!(async move {
        let response = responding.await;
        if is_head {
            return Ok(without_body(response));
        }
        if ends_upload(response.status()) { buffered(response).await } else { Ok(response) }
    });
    let outcome = poll_fn(|cx| {
        let mut hints = Vec::new();
        let polled = handle.poll_handler(handler.as_mut(), cx, |it| hints.push(it));
        // h2 would send a hint even on a stream that has been reset.
        if (polled.is_pending() || !hints.is_empty()) && reply.poll_reset(cx).is_ready() {
            return Poll::Ready(Err(Reason::CANCEL));
        }
        for headers in hints {
            let mut hint = Response::new(());
            (*hint.status_mut(), *hint.headers_mut()) = (StatusCode::EARLY_HINTS, headers);
            reply.send_informational(hint).ok();
        }
        polled
    });
    let response = match outcome.await {
        Ok(response) => response,
        Err(reason) => return reply.send_reset(reason),
    };
    if response.headers().get(CONNECTION).is_some_and(|it| it == "close") {
        streams.closing.notify_one();
    }
    let status = response.status();
    let sending = async move {
        tokio::select! {
            biased;
            () = send(response, reply) => {}
            () = handle.finished() => {}
        }
    };
    if ends_upload(status) {
        // The receiver is dropped with the connection.
        streams.tasks.send(Box::pin(sending)).ok();
    } else {
        sending.await;
    }
}

/// Gives a request the headers and body that the router expects.
fn prepare(mut request: Request<RecvStream>, streams: &Http2Connection) -> Request<Body> {
    as_http1(&mut request);
    let length = request.headers().get(CONTENT_LENGTH);
    let left_bytes = length.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
    // What follows the head of a CONNECT is meant for a tunnel, and is not a body.
    let is_connect = request.method() == Method::CONNECT;
    request.map(|stream| {
        if is_connect || stream.is_end_stream() {
            return Body::empty();
        }
        Body::new(LingeringBody::new(
            Body::new(Http2RequestBody { stream, left_bytes }),
            streams.tasks.clone(),
        ))
    })
}

/// The response to `HEAD`, with the length of the body that `GET` would get. In HTTP/1.1 hyper does this.
fn without_body(mut response: Response<Body>) -> Response<Body> {
    if let Some(length @ 1..) = take(response.body_mut()).size_hint().exact() {
        response.headers_mut().entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    response
}

/// Waits for all of a body that is known to be short.
async fn buffered(response: Response<Body>) -> Result<Response<Body>, Reason> {
    let length = response.body().size_hint().exact();
    let Some(length) = length.filter(|it| (1..=SEND_BYTES_MAX as u64).contains(it)) else {
        return Ok(response);
    };
    let (mut head, body) = response.into_parts();
    // A collected body does not report its length.
    head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    let whole = body.collect().await.map_err(|it| reason(&it))?;
    Ok(Response::from_parts(head, Body::new(whole)))
}

/// Gives a request the form that it has in HTTP/1.1, which signatures, caches and upstreams expect: a `Host`, a path as
/// its URI, and one `Cookie`. Source: RFC 9113, 8.2.3 and 8.3.1.
fn as_http1<B>(request: &mut Request<B>) {
    let uri = request.uri().clone();
    if let Some(host) = uri.authority().and_then(|it| HeaderValue::from_str(it.as_str()).ok()) {
        request.headers_mut().insert(HOST, host);
    }
    if let Some(path) = uri.path_and_query() {
        *request.uri_mut() = Uri::from(path.clone());
    }
    let cookies: Vec<&[u8]> =
        request.headers().get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1 {
        let joined = HeaderValue::from_bytes(&cookies.join(&b"; "[..])).expect("each was a value");
        request.headers_mut().insert(COOKIE, joined);
    }
}

/// Headers that a response must not have. Source: RFC 9113, 8.2.2.
const OF_CONNECTION: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];

pub(crate) struct Http2RequestBody {
    pub(crate) stream: RecvStream,
    /// Remaining bytes of its `Content-Length`, which h2 enforces.
    pub(crate) left_bytes: Option<u64>,
}

/// Sends a response, as fast as its client reads.
pub(crate) async fn send(response: Response<Body>, mut reply: SendResponse<Bytes>) {
    let (mut head, body) = response.into_parts();
    for name in OF_CONNECTION {
        head.headers.remove(name);
    }
    head.headers.entry(DATE).or_insert_with(date);
    let is_empty = body.is_end_stream();
    if let Some(length) = body.size_hint().exact().filter(|_| !is_empty) {
        head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    let Ok(mut stream) = reply.send_response(Response::from_parts(head, ()), is_empty) else {
        return reply.send_reset(Reason::INTERNAL_ERROR);
    };
    if !is_empty && let Err(error) = send_body(ChunkedBody::new(body), &mut stream).await {
        stream.send_reset(error.reason().unwrap_or(Reason::INTERNAL_ERROR));
    }
}

async fn send_body(mut body: ChunkedBody, stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
    loop {
        let next = poll_fn(|cx| match stream.poll_reset(cx) {
            Poll::Ready(_) => Poll::Ready(Some(Err(Reason::CANCEL))),
            Poll::Pending => Pin::new(&mut body).poll_frame(cx).map_err(|it| reason(&it)),
        });
        let Some(frame) = next.await.transpose()? else {
            return stream.send_data(Bytes::new(), true);
        };
        let data = match frame.into_data() {
            Ok(data) => data,
            Err(frame) => return stream.send_trailers(frame.into_trailers().unwrap_or_default()),
        };
        if !data.is_empty() {
            // h2 buffers the rest of a chunk, and has capacity again when it has sent that.
            stream.reserve_capacity(1);
            while stream.capacity() == 0 {
                poll_fn(|cx| stream.poll_capacity(cx)).await.ok_or(Reason::CANCEL)??;
            }
        }
        if body.is_end_stream() {
            return stream.send_data(data, true);
        }
        stream.send_data(data, false)?;
    }
}

/// Why a stream is reset when its body has failed. The reason of an upstream is passed on.
pub(crate) fn reason(error: &(dyn Error + 'static)) -> Reason {
    successors(Some(error), |it| (*it).source())
        .find_map(|it| it.downcast_ref::<h2::Error>()?.reason())
        .unwrap_or(Reason::INTERNAL_ERROR)
}

fn date() -> HeaderValue {
    let now = UNIX_EPOCH + Duration::from_micros(world::now().0);
    HeaderValue::try_from(httpdate::fmt_http_date(now)).expect("a date is ASCII")
}

impl HttpBody for Http2RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(data) = ready!(self.stream.poll_data(cx)?) else {
            let trailers = ready!(self.stream.poll_trailers(cx))?;
            return Poll::Ready(trailers.map(|it| Ok(Frame::trailers(it))));
        };
        // A stream that has been reset has returned its capacity already.
        self.stream.flow_control().release_capacity(data.len()).ok();
        self.left_bytes = self.left_bytes.map(|it| it.saturating_sub(data.len() as u64));
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.stream.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.left_bytes.map_or_default(SizeHint::with_exact)
    }
}

// Early hints: responses with status 103 that a handler sends ahead of its response. Source: RFC 8297.

/// Most hints for one request. They are held in memory for a client that does not read.
const HINTS_MAX: usize = 8;

/// Sends hints to the client of one request. After the response it does nothing.
#[derive(Clone, Debug)]
pub struct EarlyHints {
    connection: Weak<Connection>,
    request: u64,
}

/// The hints for the current request of a connection or stream.
#[derive(Default)]
pub(crate) struct HintQueue {
    /// How many requests have been answered.
    request: u64,
    count: usize,
    queued: Vec<HeaderMap>,
    waker: Option<Waker>,
}

impl EarlyHints {
    /// Sends those of the headers that browsers honour in a hint.
    pub fn send(&self, headers: &HeaderMap) {
        let Some(connection) = self.connection.upgrade() else { return };
        let heeded = [CONTENT_SECURITY_POLICY, LINK, REFERRER_POLICY];
        let hint = headers.iter().filter(|it| heeded.contains(it.0));
        let hint: HeaderMap = hint.map(|(name, value)| (name.clone(), value.clone())).collect();
        connection.hints.with(|it| {
            if !hint.is_empty() && it.request == self.request && it.count < HINTS_MAX {
                it.count += 1;
                it.queued.push(hint);
                if let Some(waker) = it.waker.take() {
                    waker.wake();
                }
            }
        });
    }
}

impl Connection {
    /// The sender of hints for the request that is being served.
    pub fn early_hints(self: &Arc<Self>) -> EarlyHints {
        EarlyHints { connection: Arc::downgrade(self), request: self.hints.with(|it| it.request) }
    }

    /// Polls the handler of a request, and passes its hints to `send`.
    pub(crate) fn poll_handler<F: Future>(
        &self,
        handler: Pin<&mut F>,
        cx: &mut Context<'_>,
        send: impl FnMut(HeaderMap),
    ) -> Poll<F::Output> {
        let polled = handler.poll(cx);
        let hints = self.hints.with(|it| {
            if polled.is_ready() {
                let next = HintQueue { request: it.request + 1, ..HintQueue::default() };
                return replace(it, next).queued;
            }
            if !it.waker.as_ref().is_some_and(|it| it.will_wake(cx.waker())) {
                it.waker = Some(cx.waker().clone());
            }
            take(&mut it.queued)
        });
        hints.into_iter().for_each(send);
        polled
    }
}

/// Answers HTTP requests: the front of a gateway, or an axum router. Clones share state.
#[derive(Clone)]
pub struct Responder(Arc<RespondFn>);

type RespondFn =
    dyn Fn(Request<Body>, RemoteAddress, &Arc<Connection>) -> PendingResponse + Send + Sync;

/// Boxed, so that an idle connection holds no room for a request.
pub type PendingResponse = BoxFuture<'static, Response<Body>>;

impl Responder {
    pub fn new(
        respond: impl Fn(Request<Body>, RemoteAddress, &Arc<Connection>) -> PendingResponse
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self(Arc::new(respond))
    }

    pub fn respond(
        &self,
        request: Request<Body>,
        remote: RemoteAddress,
        connection: &Arc<Connection>,
    ) -> PendingResponse {
        (self.0)(request, remote, connection)
    }
}

impl From<Router> for Responder {
    fn from(router: Router) -> Self {
        Self::new(move |mut request, remote, connection| {
            attach_connection(&mut request, remote, connection);
            call_router(&router, request)
        })
    }
}

/// Puts the connection into the extensions of a request, where adapters and axum handlers find it.
pub(crate) fn attach_connection(
    request: &mut Request<Body>,
    remote: RemoteAddress,
    connection: &Arc<Connection>,
) {
    request.extensions_mut().insert(Arc::clone(connection));
    request.extensions_mut().insert(remote);
}

pub(crate) fn call_router(router: &Router, request: Request<Body>) -> PendingResponse {
    let responding = tower_service::Service::call(&mut router.clone(), request);
    Box::pin(async move {
        let Ok(response) = responding.await;
        response
    })
}

/// As `Box::pin`, for a large future. It allocates first, so that the compiler need not copy the future from the stack.
pub(crate) fn pin_in_place<F>(future: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), future()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The front sheds load before axum, which drops the bodies of its own responses to `HEAD`.
    #[tokio::test]
    async fn a_response_to_head_over_http2_has_a_length_and_no_body() {
        let shed =
            Responder::new(|_, _, _| Box::pin(async { Response::new(Body::from("overloaded")) }));
        let tracker = ConnectionTracker::new(&Config::default());
        let (held, (here, there)) = (tracker.enter().await, tokio::io::duplex(SEND_BYTES_MAX));
        let mut running = JoinSet::new();
        running.spawn(tracker.clone().serve(there, RemoteAddress::LOCAL, shed, held));
        let (client, connection) = h2::client::handshake(here).await.unwrap();
        running.spawn(connection.map(drop));
        for (method, expected) in [(Method::HEAD, ""), (Method::GET, "overloaded")] {
            let request = Request::builder().method(method).uri("http://a.test/").body(()).unwrap();
            let mut client = client.clone().ready().await.unwrap();
            let response = client.send_request(request, true).unwrap().0.await.unwrap();
            assert_eq!(response.headers()[CONTENT_LENGTH], "10");
            let data = response.into_body().data().await.transpose().unwrap();
            assert_eq!(data.unwrap_or_default(), expected);
        }
    }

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
