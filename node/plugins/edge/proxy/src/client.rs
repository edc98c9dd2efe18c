//! HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use axum::http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use axum::http::request::Parts;
use axum::http::uri::{InvalidUri, PathAndQuery};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, Uri, Version};
use edge::upstreams::api::UpstreamProtocol;
use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use gateway::connections::EarlyHints;
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Bytes, Frame, Incoming, SizeHint};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::rt::{Read, Write};
use outbound::{ConnectionPool, Connector, Egress, PoolOptions, SocketPool, UnixSocket};
use tasks::{NodeContext, Shared};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep};

use crate::backend::ProxyRequestBody;
use crate::http_cache::{Body, BodyError};

/// How long a server may take to accept a connection.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Interval of pings on a connection of HTTP/2 with requests. gRPC servers refuse more frequent ones.
const PING_PERIOD: Duration = Duration::from_mins(5);

/// The placeholder origin of requests to a Unix socket.
const SOCKET_ORIGIN: &str = "http://localhost";

/// Sends requests to servers.
pub(crate) enum UpstreamClient {
    Http1(Box<Http1Pool>),
    Http2(Box<Http2Pool>),
}

/// Connections of HTTP/2. Each is a task, because many requests share it.
pub(crate) struct Http2Pool {
    egress: Egress,
    hosts: ConnectionPool<ProxyRequestBody>,
    /// By URL.
    sockets: Shared<BTreeMap<String, SocketPool<ProxyRequestBody>>>,
}

/// Why a server has not responded.
#[derive(Debug)]
pub(crate) struct SendError {
    pub(crate) cause: BodyError,
    /// Whether the server may have received any of the request.
    pub(crate) is_sent: bool,
}

pub(crate) fn client(egress: &Egress, protocol: UpstreamProtocol) -> UpstreamClient {
    if protocol != UpstreamProtocol::Http2 {
        return UpstreamClient::Http1(Box::new(Http1Pool::new(egress, options(Version::HTTP_11))));
    }
    let (hosts, sockets) = (egress.pool(options(Version::HTTP_2)), Shared::default());
    UpstreamClient::Http2(Box::new(Http2Pool { egress: egress.clone(), hosts, sockets }))
}

impl UpstreamClient {
    /// Sends a request to the server with this URL, which may be `unix:/path`. Responses with status 103 go to the
    /// [`EarlyHints`] among the extensions of `head`.
    pub(crate) async fn request(
        &self,
        url: &str,
        head: &Parts,
        upload: &ProxyRequestBody,
    ) -> Result<Response<Body>, SendError> {
        let mut request = Request::new(upload.clone());
        *request.method_mut() = head.method.clone();
        *request.uri_mut() = head.uri.clone();
        request.headers_mut().clone_from(&head.headers);
        let pool = match self {
            Self::Http1(pool) => pool,
            Self::Http2(pool) => return Box::pin(pool.request(url, request)).await,
        };
        let length = upload.size_hint().exact();
        if length.is_none() {
            // Without it hyper would drop the body of a GET.
            request.headers_mut().insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        } else if length == Some(0)
            && matches!(head.method, Method::PATCH | Method::POST | Method::PUT)
        {
            // Some servers answer 411 without it. Source: RFC 9110, 8.6.
            request.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        if let Some(hints) = head.extensions.get::<EarlyHints>().cloned() {
            hyper::ext::on_informational(&mut request, move |response| {
                if response.status() == StatusCode::EARLY_HINTS {
                    hints.send(response.headers());
                }
            });
        }
        pool.request(url, request).await
    }
}

impl Http2Pool {
    async fn request(
        &self,
        url: &str,
        mut request: Request<ProxyRequestBody>,
    ) -> Result<Response<Body>, SendError> {
        let socket = UnixSocket::of(url);
        let base = if socket.is_some() { SOCKET_ORIGIN } else { url };
        *request.uri_mut() = rebase(base, request.uri()).map_err(SendError::unsent)?;
        // The authority is that of the server, and a `Host` must not contradict it.
        request.headers_mut().remove(HOST);
        let response = match socket {
            Some(socket) => self.sockets.with(|all| {
                let open = || self.egress.socket_pool(socket, &options(Version::HTTP_2));
                all.entry(url.to_owned()).or_insert_with(open).request(request)
            }),
            None => self.hosts.request(request),
        };
        match response.await {
            Ok(response) => Ok(response.map(|it| it.map_err(Into::into).boxed_unsync())),
            Err(error) => Err(SendError { is_sent: !error.is_connect(), cause: error.into() }),
        }
    }
}

impl SendError {
    fn unsent(cause: impl Into<BodyError>) -> Self {
        Self { cause: cause.into(), is_sent: false }
    }
}

/// Puts the path and query of `target` behind `base`.
fn rebase(base: &str, target: &Uri) -> Result<Uri, InvalidUri> {
    let root = PathAndQuery::from_static("/");
    Uri::try_from(format!("{base}{}", target.path_and_query().unwrap_or(&root)))
}

fn options(version: Version) -> PoolOptions {
    PoolOptions {
        version: Some(version),
        connect_max: Some(CONNECT_MAX),
        ping_period: Some(PING_PERIOD),
        ..PoolOptions::default()
    }
}

// Pool of HTTP/1.1 connections to servers. A request takes one, and the body of its response gives it back.

/// Interval at which idle connections are closed if they have expired, or if their server has closed them.
const SWEEP_PERIOD: Duration = Duration::from_secs(1);

/// The servers that have connections, by URL.
type Servers = Arc<Shared<BTreeMap<String, Arc<ServerConnections>>>>;

/// Sends requests in HTTP/1.1. It has no more connections to a server than it had requests at once.
pub(crate) struct Http1Pool {
    connector: Connector,
    context: NodeContext,
    idle_max: Duration,
    servers: Servers,
}

struct ServerConnections {
    uri: Uri,
    socket: Option<UnixSocket>,
    /// For requests without a `Host`.
    host: HeaderValue,
    context: NodeContext,
    idle_max: Duration,
    /// The one that was used last is taken first, so that surplus connections expire.
    idle: Shared<Vec<(PooledConnection, Instant)>>,
}

/// The body of a response, which drives its connection.
struct PooledResponseBody {
    /// It is dropped before the loan, so that hyper discards an unread rest or closes the connection.
    body: Incoming,
    loan: ConnectionLoan,
}

/// Returns a connection to the pool when it is dropped.
struct ConnectionLoan {
    pooled: Option<PooledConnection>,
    server: Arc<ServerConnections>,
}

impl Http1Pool {
    pub(crate) fn new(egress: &Egress, options: PoolOptions) -> Self {
        Self {
            idle_max: options.idle_max,
            connector: egress.connector(options),
            context: egress.context.clone(),
            servers: Arc::default(),
        }
    }

    /// Sends a request to a server. Of its URI only path and query count.
    pub(crate) async fn request(
        &self,
        url: &str,
        mut request: Request<ProxyRequestBody>,
    ) -> Result<Response<Body>, SendError> {
        let server = self.server(url).map_err(SendError::unsent)?;
        let prefix = server.uri.path().trim_end_matches('/');
        if !prefix.is_empty() || request.uri().authority().is_some() {
            *request.uri_mut() = rebase(prefix, request.uri()).map_err(SendError::unsent)?;
        }
        request.headers_mut().entry(HOST).or_insert_with(|| server.host.clone());
        let upload = request.body().clone();
        loop {
            let (mut pooled, is_reused) = match server.take() {
                Some(pooled) => (pooled, true),
                None => (Box::pin(self.connect(&server)).await.map_err(SendError::unsent)?, false),
            };
            let mut response = pin!(pooled.sender.try_send_request(request));
            let result = poll_fn(|cx| pooled.poll_with(cx, |cx| response.as_mut().poll(cx))).await;
            let mut error = match result {
                Ok(response) => return Ok(receive(response, pooled, server, &upload)),
                Err(error) => error,
            };
            match error.take_message() {
                Some(unsent) if is_reused => request = unsent,
                Some(_) => return Err(SendError::unsent(error.into_error())),
                None => return Err(SendError { cause: error.into_error().into(), is_sent: true }),
            }
        }
    }

    fn server(&self, url: &str) -> Result<Arc<ServerConnections>, BodyError> {
        self.servers.with(|all| {
            if let Some(server) = all.get(url) {
                return Ok(Arc::clone(server));
            }
            let socket = UnixSocket::of(url);
            let uri = Uri::try_from(if socket.is_some() { SOCKET_ORIGIN } else { url })?;
            let name = uri.host().unwrap_or_default();
            let usual_port = if uri.scheme_str() == Some("https") { 443 } else { 80 };
            let port = uri.port_u16().filter(|it| *it != usual_port);
            let host = port.map_or_else(|| name.to_owned(), |port| format!("{name}:{port}"));
            let server = Arc::new(ServerConnections {
                uri,
                socket,
                host: HeaderValue::try_from(host)?,
                context: self.context.clone(),
                idle_max: self.idle_max,
                idle: Shared::default(),
            });
            if all.is_empty() {
                self.context.spawn(sweep(Arc::clone(&self.servers)));
            }
            all.insert(url.to_owned(), Arc::clone(&server));
            Ok(server)
        })
    }

    async fn connect(&self, server: &ServerConnections) -> Result<PooledConnection, BodyError> {
        if let Some(socket) = &server.socket {
            let stream = socket.connect().await?;
            return Ok(PooledConnection::open(stream).await?);
        }
        let stream = self.connector.connect(server.uri.clone()).await?;
        Ok(PooledConnection::open(stream).await?)
    }
}

impl ServerConnections {
    fn take(&self) -> Option<PooledConnection> {
        loop {
            let mut idle = self.idle.with(Vec::pop)?;
            if self.is_usable(&mut idle) {
                return Some(idle.0);
            }
        }
    }

    fn is_usable(&self, (pooled, since): &mut (PooledConnection, Instant)) -> bool {
        since.elapsed() < self.idle_max && pooled.is_ready()
    }
}

/// Ties a connection to the body of its response.
fn receive(
    response: Response<Incoming>,
    pooled: PooledConnection,
    server: Arc<ServerConnections>,
    upload: &ProxyRequestBody,
) -> Response<Body> {
    // An upload that is answered early, and an upgrade, have to go on whether or not the response is read.
    if !upload.has_ended() || response.status() == StatusCode::SWITCHING_PROTOCOLS {
        upload.set_connection(pooled.detach(&server.context));
        return response.map(|it| it.map_err(Into::into).boxed_unsync());
    }
    let loan = ConnectionLoan { pooled: Some(pooled), server };
    response.map(|body| PooledResponseBody { body, loan }.boxed_unsync())
}

/// Closes idle connections, and ends when no server has a connection left.
async fn sweep(servers: Servers) {
    loop {
        sleep(SWEEP_PERIOD).await;
        let all: Vec<_> = servers.with(|it| it.values().cloned().collect());
        for server in all {
            let unusable: Vec<_> =
                server.idle.with(|idle| idle.extract_if(.., |it| !server.is_usable(it)).collect());
            // Sockets are closed outside the lock.
            drop(unusable);
        }
        let is_empty = servers.with(|all| {
            all.retain(|_, it| Arc::strong_count(it) > 1 || it.idle.with(|it| !it.is_empty()));
            all.is_empty()
        });
        if is_empty {
            return;
        }
    }
}

impl HttpBody for PooledResponseBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Self { body, loan } = self.get_mut();
        let pooled = loan.pooled.as_mut().expect("it is taken only when the loan is dropped");
        pooled.poll_with(cx, |cx| Pin::new(body).poll_frame(cx)).map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for ConnectionLoan {
    fn drop(&mut self) {
        let Some(mut pooled) = self.pooled.take() else { return };
        if pooled.is_ready() {
            let now = Instant::now();
            self.server.idle.with(|it| it.push((pooled, now)));
        } else {
            // The end of an upload may still be in the write buffer.
            pooled.detach(&self.server.context);
        }
    }
}

// An HTTP/1.1 connection to a server that has no task of its own: the request that uses it polls it.
//
// hyper passes requests, responses and chunks through channels. With the waker of the task, each of them would schedule
// the running task again. So hyper gets a waker that sets a flag, and wakes the task only while that waits.

/// Both halves of a connection.
pub(crate) struct PooledConnection {
    pub(crate) sender: SendRequest<ProxyRequestBody>,
    /// None once it has ended. Its errors reach the response or its body.
    connection: Option<BoxFuture<'static, hyper::Result<()>>>,
    signal: Arc<ConnectionWaker>,
    /// The waker of `signal`.
    waker: Waker,
}

struct ConnectionWaker {
    is_woken: AtomicBool,
    waiting: AtomicWaker,
}

impl PooledConnection {
    pub(crate) async fn open<S>(stream: S) -> hyper::Result<Self>
    where
        S: Read + Write + Send + Unpin + 'static,
    {
        let (sender, connection) = handshake::<S, ProxyRequestBody>(stream).await?;
        let signal =
            Arc::new(ConnectionWaker { is_woken: true.into(), waiting: AtomicWaker::new() });
        let waker = Waker::from(Arc::clone(&signal));
        Ok(Self { sender, connection: Some(Box::pin(connection.with_upgrades())), signal, waker })
    }

    /// Drives the connection, and polls something that waits for it.
    fn poll_with<T>(
        &mut self,
        cx: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.drive();
        let polled = poll(&mut Context::from_waker(&self.waker));
        if polled.is_pending() {
            self.signal.waiting.register(cx.waker());
            if self.signal.is_woken.load(SeqCst) {
                self.signal.waiting.wake();
            }
        }
        polled
    }

    /// Whether it can take a request: the last exchange is complete, and the server has neither closed it nor sent more.
    fn is_ready(&mut self) -> bool {
        self.drive();
        self.connection.is_some() && self.sender.is_ready()
    }

    /// Has a task complete the current exchange and close the connection.
    fn detach(self, context: &NodeContext) -> Option<AbortHandle> {
        self.connection.map(|it| context.spawn(it).abort_handle())
    }

    fn drive(&mut self) {
        drop(self.signal.waiting.take());
        if self.signal.is_woken.swap(false, SeqCst)
            && let Some(connection) = &mut self.connection
            && connection.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready()
        {
            self.connection = None;
        }
    }
}

impl Wake for ConnectionWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.waiting.wake();
    }
}
