//! An upstream on this node: streams a request to one of its servers or functions, retries on others, and checks their
//! health.

use std::collections::BTreeMap;
use std::error::Error;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use axum::http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use axum::http::request::Parts;
use axum::http::uri::{InvalidUri, PathAndQuery};
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, Version};
use edge::upstreams::api::{
    FUNCTION_SCHEME, HealthCheck, SetUpstream, UpstreamProtocol, UpstreamServer,
};
use entity::{Offset, Problem};
use futures::future::{BoxFuture, FutureExt, TryFutureExt, join_all};
use futures::task::AtomicWaker;
use gateway::connections::EarlyHints;
use gateway::metrics::Metrics;
use http_body_util::{BodyExt, Collected, Limited};
use hyper::body::{Body as HttpBody, Bytes, Frame, Incoming, SizeHint};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::rt::{Read, Write};
use outbound::{
    ConnectionPool, Egress, EgressConnector, FunctionInvoker, PoolOptions, SocketPool, UnixSocket,
};
use runtime::client::Client;
use tasks::{NodeContext, Shared};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::{Instant, Sleep, sleep, sleep_until, timeout, timeout_at};

use crate::balancer::{
    BalancingStrategy, BreakerOutcome, BreakerPolicy, CanaryAnalysis, NoServer, PoolMember,
    PoolPolicy, RetryBudget, ServerLease, ServerPool, ServerStatus,
};
use crate::headers::{REAL_IP, is_encoded};
use crate::http_cache::{BodyError, CacheBody};
use crate::tcp;
use crate::traffic::TrafficMetrics;

/// State shared by all upstreams of a node.
pub(crate) struct UpstreamContext {
    pub(crate) client: Client,
    pub(crate) traffic: TrafficMetrics,
    pub(crate) functions: FunctionInvoker,
    /// By [`UpstreamProtocol`].
    http: [UpstreamClient; 2],
    began: Instant,
}

/// One revision of an upstream.
pub(crate) struct UpstreamBackend {
    pub(crate) upstream: SetUpstream,
    /// The revision; 0 for an upstream from the settings.
    pub(crate) revision: Offset,
    pub(crate) node: Arc<UpstreamContext>,
    pub(crate) trial: Shared<CanaryTrial>,
    /// Server pool and retry budget, which each revision inherits from the one before.
    servers: Arc<Shared<(ServerPool, RetryBudget)>>,
}

/// A node's observations of the release of one revision.
#[derive(Default)]
pub(crate) struct CanaryTrial {
    pub(crate) analysis: CanaryAnalysis,
    pub(crate) requests: u64,
    /// Whether the revision was replaced or deleted. Long requests may still hold it.
    pub(crate) is_over: bool,
}

/// Counts a request for its server until it is dropped.
pub(crate) struct InFlightGuard {
    backend: Arc<UpstreamBackend>,
    lease: ServerLease,
}

/// Why a request has no response.
#[derive(Clone, Debug)]
pub(crate) enum ForwardFailure {
    /// Nothing was sent.
    NoServer(NoServer),
    /// The body of the client has broken off, or stalled.
    Client,
    /// The response is refused. That says nothing of the health of its server.
    Malformed(String),
    /// A function has not responded, for this reason.
    Function(Problem),
    /// The server has failed.
    Server { why: String, is_sent: bool, is_timeout: bool },
}

impl UpstreamContext {
    pub(crate) fn new(cluster: Client, metrics: &Metrics, egress: &Egress) -> Arc<Self> {
        let http = [UpstreamProtocol::Http1, UpstreamProtocol::Http2].map(|it| client(egress, it));
        Arc::new(Self {
            client: cluster,
            traffic: TrafficMetrics::new(metrics),
            functions: FunctionInvoker::default(),
            http,
            began: Instant::now(),
        })
    }
}

impl UpstreamBackend {
    /// Takes over the servers of the revision before, and starts the health checks.
    pub(crate) fn new(
        upstream: SetUpstream,
        revision: Offset,
        node: &Arc<UpstreamContext>,
        before: Option<&Self>,
    ) -> Arc<Self> {
        let policy = PoolPolicy {
            breaker: BreakerPolicy {
                failures: upstream.breaker.failures,
                open: seconds(upstream.breaker.open_seconds),
            },
            slow_start: seconds(upstream.slow_start_seconds),
            requests_max: upstream.requests_max,
            is_checked: upstream.health_check.is_some(),
        };
        let member = |UpstreamServer { url, weight, version }: &UpstreamServer| PoolMember {
            url: url.trim_end_matches('/').into(),
            version: version.clone(),
            weight: *weight,
        };
        let servers = before.map_or_default(|it| Arc::clone(&it.servers));
        let members = upstream.servers.iter().map(member).collect();
        servers.with(|it| it.0.configure(policy, members, node.began.elapsed()));
        let (node, trial) = (Arc::clone(node), Shared::default());
        let backend = Arc::new(Self { upstream, revision, node, trial, servers });
        if let Some(check) = backend.upstream.health_check.clone() {
            backend
                .node
                .client
                .supervisor()
                .spawn("proxy.health", watch(Arc::downgrade(&backend), check));
        }
        backend
    }

    pub(crate) fn status(&self) -> Vec<ServerStatus> {
        self.pool(|pool, now| pool.status(now))
    }

    /// Sends a request to a server of a version. One that was not sent goes to the next; so does one that can be repeated,
    /// within the budget, unless it has timed out.
    pub(crate) async fn send(
        self: &Arc<Self>,
        head: &Parts,
        upload: &ProxyRequestBody,
        version: &str,
        selection: BalancingStrategy,
    ) -> Result<Response<CacheBody>, ForwardFailure> {
        let mut tried = Vec::new();
        let is_repeatable = head.method.is_idempotent() && upload.is_empty();
        let lease = |tried: &[Arc<str>]| {
            self.pool(|pool, now| pool.lease(version, selection, tried, now))
                .map(|it| self.count(it))
        };
        let mut began = Instant::now();
        let first = self.servers.with(|(pool, budget)| {
            budget.deposit();
            pool.lease(version, selection, &[], began - self.node.began)
        });
        let mut flight = match first {
            Ok(first) => self.count(first),
            Err(_) => {
                self.lease_unsent(version, selection, &[]).map_err(ForwardFailure::NoServer)?
            }
        };
        loop {
            let result = self.attempt(&flight.lease.url, head, upload, began).await;
            let outcome = match &result {
                Ok(it)
                    if (502..=504).contains(&it.status().as_u16())
                        && !flight.lease.url.starts_with(FUNCTION_SCHEME) =>
                {
                    BreakerOutcome::RequestFailure
                }
                Ok(_) => BreakerOutcome::Success,
                Err(ForwardFailure::Server { is_sent: true, .. }) => BreakerOutcome::RequestFailure,
                Err(ForwardFailure::Server { is_sent: false, .. }) => BreakerOutcome::Failure,
                Err(_) => BreakerOutcome::Abandoned,
            };
            if outcome == BreakerOutcome::Success {
                flight.report(outcome, began);
            } else if !tried.contains(&flight.lease.url) {
                // A request counts against a server once.
                flight.report(outcome, Instant::now());
            }
            let mut next = None;
            if matches!(outcome, BreakerOutcome::RequestFailure | BreakerOutcome::Failure)
                && tried.len() < self.upstream.retries as usize
            {
                tried.push(Arc::clone(&flight.lease.url));
                let is_allowed =
                    |_: &InFlightGuard| is_repeatable && self.servers.with(|it| it.1.withdraw());
                next = match &result {
                    Err(ForwardFailure::Server { is_sent: false, .. }) => {
                        self.lease_unsent(version, selection, &tried).ok()
                    }
                    // The server may only have closed an idle connection, so it can be retried too.
                    Err(ForwardFailure::Server { is_timeout: false, .. }) => {
                        let same = || (tried.len() == 1).then(|| lease(&[]).ok()).flatten();
                        lease(&tried).ok().or_else(same).filter(is_allowed)
                    }
                    Ok(_) => lease(&tried).ok().filter(is_allowed),
                    Err(_) => None,
                };
            }
            let Some(next) = next else { return result.map(|it| self.deliver(it, upload, flight)) };
            self.node.traffic.retried(&self.upstream.name);
            flight = next;
            began = Instant::now();
        }
    }

    /// Connects to a server by TCP, and tries others.
    pub(crate) async fn connect(
        self: &Arc<Self>,
        selection: BalancingStrategy,
    ) -> Option<(TcpStream, InFlightGuard)> {
        let mut tried = Vec::new();
        for _ in 0..=self.upstream.retries {
            let mut flight =
                self.lease_unsent(&self.upstream.release.version, selection, &tried).ok()?;
            let stream = tcp::connect(&flight.lease.url).await;
            let outcome =
                if stream.is_ok() { BreakerOutcome::Success } else { BreakerOutcome::Failure };
            flight.report(outcome, Instant::now());
            match stream {
                Ok(stream) => return Some((stream, flight)),
                Err(why) => tracing::warn!(upstream = self.upstream.name, %why, "upstream failed"),
            }
            tried.push(Arc::clone(&flight.lease.url));
        }
        None
    }

    /// Chooses a server for a request that none has received. If all breakers are open, it tries one anyway, but not for
    /// a canary or a mirror: the stable version answers their requests.
    fn lease_unsent(
        self: &Arc<Self>,
        version: &str,
        selection: BalancingStrategy,
        tried: &[Arc<str>],
    ) -> Result<InFlightGuard, NoServer> {
        let lease = self.pool(|pool, now| match pool.lease(version, selection, tried, now) {
            Err(NoServer::Unavailable) if version == self.upstream.release.version.as_str() => {
                pool.lease_ignoring_breakers(version, selection, tried, now)
            }
            other => other,
        })?;
        Ok(self.count(lease))
    }

    fn count(self: &Arc<Self>, lease: ServerLease) -> InFlightGuard {
        InFlightGuard { backend: Arc::clone(self), lease }
    }

    fn deliver(
        &self,
        response: Response<CacheBody>,
        upload: &ProxyRequestBody,
        flight: InFlightGuard,
    ) -> Response<CacheBody> {
        let responding = upload.watchdog().map(|watchdog| {
            let (responding, responded) = oneshot::channel();
            let watching = watchdog.run(responded, seconds(self.upstream.timeout_seconds));
            self.node.client.supervisor().spawn("proxy.uploads", watching);
            responding
        });
        let idle_max = seconds(self.upstream.idle_seconds);
        response.map(|it| ProxyResponseBody::new(it, idle_max, flight, responding).boxed_unsync())
    }

    async fn attempt(
        &self,
        url: &str,
        head: &Parts,
        upload: &ProxyRequestBody,
        mut since: Instant,
    ) -> Result<Response<CacheBody>, ForwardFailure> {
        if let Some(function) = url.strip_prefix(FUNCTION_SCHEME) {
            return Box::pin(self.call_function(function, head, upload.clone())).await;
        }
        let client = &self.node.http[self.upstream.protocol as usize];
        let mut response = pin!(client.request(url, head, upload));
        loop {
            let result =
                timeout_at(since + seconds(self.upstream.timeout_seconds), &mut response).await;
            let progress = upload.progress();
            match (result, progress.at.filter(|it| *it > since)) {
                (Ok(Ok(response)), _) => return framed(response),
                (Ok(Err(_)), _) if progress.is_broken => return Err(ForwardFailure::Client),
                (Ok(Err(error)), _) => return Err(failure(&*error.cause, error.is_sent)),
                (Err(_), Some(moved)) => since = moved,
                (Err(_), None) if progress.is_starved => return Err(ForwardFailure::Client),
                (Err(late), None) => return Err(failure(&io::Error::from(late), true)),
            }
        }
    }

    async fn is_up(&self, url: &str, path: &str) -> bool {
        if self.upstream.protocol == UpstreamProtocol::Tcp {
            return tcp::connect(url).await.is_ok();
        }
        let route =
            self.upstream.routes.iter().find(|it| !it.is_wildcard() && it.redirect.is_none());
        let host = route.map(|it| &it.host).filter(|_| !self.upstream.rewrites_host);
        let request = host.into_iter().fold(Request::get(path), |it, host| it.header(HOST, host));
        let head = request.body(()).expect("the catalog has checked it").into_parts().0;
        let response = self.attempt(url, &head, &ProxyRequestBody::default(), Instant::now()).await;
        response.is_ok_and(|it| it.status() < StatusCode::BAD_REQUEST)
    }

    async fn check(&self, url: &str, check: &HealthCheck) {
        let asking = timeout(seconds(check.interval_seconds), self.is_up(url, &check.path));
        // A paused cluster sends nothing by itself.
        let is_up = self.node.client.router().metadata().is_paused || asking.await.unwrap_or(false);
        if self.pool(|pool, now| pool.checked(url, is_up, now)) {
            tracing::warn!(upstream = self.upstream.name, url, is_up, "health of a server changed");
        }
    }

    fn pool<T>(&self, work: impl FnOnce(&mut ServerPool, Duration) -> T) -> T {
        let now = self.node.began.elapsed();
        self.servers.with(|it| work(&mut it.0, now))
    }
}

impl InFlightGuard {
    fn report(&mut self, outcome: BreakerOutcome, at: Instant) {
        let now = at - self.backend.node.began;
        self.backend.servers.with(|it| it.0.report(&mut self.lease, outcome, now));
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.backend.servers.with(|it| it.0.release(&mut self.lease));
    }
}

/// Checks the servers of a revision until the next one has them.
async fn watch(backend: Weak<UpstreamBackend>, check: HealthCheck) {
    while let Some(backend) = backend.upgrade().filter(|it| !it.trial.with(|it| it.is_over)) {
        let (next, servers) = (Instant::now() + seconds(check.interval_seconds), backend.status());
        join_all(servers.iter().map(|it| backend.check(&it.url, &check))).await;
        drop(backend);
        sleep_until(next).await;
    }
}

pub(crate) fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}

/// Gives a response at most one length, which is true: the cache and clients of HTTP/2 rely on that.
fn framed(mut response: Response<CacheBody>) -> Result<Response<CacheBody>, ForwardFailure> {
    let (length, is_empty) =
        (response.body().size_hint().exact(), response.status() == StatusCode::NO_CONTENT);
    let headers = response.headers_mut();
    if is_encoded(headers) {
        return Err(ForwardFailure::Malformed("it is compressed by a transfer coding".to_owned()));
    }
    if is_empty || headers.contains_key(TRANSFER_ENCODING) {
        headers.remove(CONTENT_LENGTH);
    } else if let Some(length) = length.filter(|it| *it > 0 && stated_length(headers) != Some(*it))
    {
        headers.insert(CONTENT_LENGTH, length.into());
    }
    Ok(response)
}

/// The `Content-Length`, if there is exactly one.
fn stated_length(headers: &HeaderMap) -> Option<u64> {
    let mut values = headers.get_all(CONTENT_LENGTH).into_iter();
    let length: u64 = values.next()?.to_str().ok()?.parse().ok()?;
    values.next().is_none().then_some(length)
}

/// Classifies an error by its root cause, which is the useful message.
fn failure(error: &(dyn Error + 'static), is_sent: bool) -> ForwardFailure {
    if error.downcast_ref().is_some_and(hyper::Error::is_parse) {
        return ForwardFailure::Malformed(error.to_string());
    }
    let is_timeout =
        error.downcast_ref::<io::Error>().is_some_and(|it| it.kind() == io::ErrorKind::TimedOut);
    match error.source().filter(|_| !is_timeout) {
        Some(cause) => failure(cause, is_sent),
        None => ForwardFailure::Server { why: error.to_string(), is_sent, is_timeout },
    }
}

// Servers that are functions: this node runs the function, and bodies stream both ways.

impl UpstreamBackend {
    async fn call_function(
        &self,
        function: &str,
        head: &Parts,
        upload: ProxyRequestBody,
    ) -> Result<Response<CacheBody>, ForwardFailure> {
        let text = |name| head.headers.get(name).and_then(|it| it.to_str().ok());
        let url = Uri::builder()
            .scheme(text("x-forwarded-proto").unwrap_or("http"))
            .authority(text(HOST.as_str()).unwrap_or(&self.upstream.routes[0].host))
            .path_and_query(head.uri.path_and_query().map_or("/", |it| it.as_str()));
        let mut request = Request::new(upload.clone().boxed_unsync());
        *request.uri_mut() = url.build().map_err(|it| ForwardFailure::Malformed(it.to_string()))?;
        (*request.method_mut(), *request.headers_mut()) =
            (head.method.clone(), head.headers.clone());
        // Code that was written for Workers trusts these headers.
        request.headers_mut().remove("cf-ipcountry");
        if let Some(address) = head.headers.get(REAL_IP) {
            request.headers_mut().insert("cf-connecting-ip", address.clone());
        }

        let call = self.node.functions.0.get().expect("the part of functions has set it");
        let mut response = call(function, request);
        // The function has a timeout of its own. That of the upstream limits the pauses of the client.
        loop {
            let before = upload.progress().at;
            let result = timeout(seconds(self.upstream.timeout_seconds), &mut response).await;
            let progress = upload.progress();
            match result {
                Ok(Err(_)) if progress.is_broken => return Err(ForwardFailure::Client),
                Ok(result) => return result.map_err(ForwardFailure::Function),
                Err(_) if progress.is_starved && progress.at == before => {
                    return Err(ForwardFailure::Client);
                }
                Err(_) => {}
            }
        }
    }
}

/// The body of a request. Clones share it, so an attempt that has read nothing leaves it to the next.
#[derive(Clone, Default)]
pub(crate) struct ProxyRequestBody(Option<Arc<Shared<RequestBodySource>>>);

struct RequestBodySource {
    /// None once the upload has been aborted for stalling.
    body: Option<CacheBody>,
    progress: RequestBodyProgress,
    /// The task that waits for the client.
    reader: Option<Waker>,
    /// The task of a connection that serves this upload alone.
    connection: Option<AbortHandle>,
}

/// Watches an upload that was answered early, without keeping it alive.
pub(crate) struct UploadWatchdog(Weak<Shared<RequestBodySource>>);

/// The progress of an upload.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RequestBodyProgress {
    /// When the last piece was passed on, if any was.
    pub(crate) at: Option<Instant>,
    /// Whether the server wants more, and the client has not sent it.
    pub(crate) is_starved: bool,
    /// Whether the client has aborted the upload.
    pub(crate) is_broken: bool,
    has_ended: bool,
}

/// The body of a response. It ends with an error when it is silent for too long.
pub(crate) struct ProxyResponseBody {
    body: CacheBody,
    idle_max: Duration,
    silence: Option<Pin<Box<Sleep>>>,
    _counted: InFlightGuard,
    /// Dropping it starts the [`UploadWatchdog`] of the upload.
    _responding: Option<oneshot::Sender<()>>,
}

impl ProxyRequestBody {
    pub(crate) fn new(body: CacheBody) -> Self {
        Self((!body.is_end_stream()).then(|| {
            let (body, progress) = (Some(body), RequestBodyProgress::default());
            Arc::new(Shared::new(RequestBodySource {
                body,
                progress,
                reader: None,
                connection: None,
            }))
        }))
    }

    /// Returns a watchdog, unless the whole body has been forwarded.
    fn watchdog(&self) -> Option<UploadWatchdog> {
        self.0.as_ref().filter(|_| !self.has_ended()).map(|it| UploadWatchdog(Arc::downgrade(it)))
    }

    /// Names the task that the watchdog ends with the upload.
    fn set_connection(&self, task: Option<AbortHandle>) {
        if let Some(source) = &self.0 {
            source.with(|it| it.connection = task);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Whether the whole body has been forwarded.
    pub(crate) fn has_ended(&self) -> bool {
        self.is_end_stream() || self.progress().has_ended
    }

    fn progress(&self) -> RequestBodyProgress {
        self.0.as_ref().map_or_default(|it| it.with(|it| it.progress))
    }
}

impl HttpBody for ProxyRequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Some(shared) = &self.0 else { return Poll::Ready(None) };
        shared.with(|RequestBodySource { body, progress, reader, .. }| {
            let Some(body) = body else {
                return Poll::Ready(Some(Err("the upload has paused for too long".into())));
            };
            let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) else {
                progress.is_starved = true;
                *reader = Some(cx.waker().clone());
                return Poll::Pending;
            };
            let is_broken = matches!(frame, Some(Err(_)));
            let has_ended = !matches!(&frame, Some(Ok(it)) if it.is_data());
            *progress = RequestBodyProgress {
                at: Some(Instant::now()),
                is_starved: false,
                is_broken,
                has_ended,
            };
            Poll::Ready(frame)
        })
    }

    fn is_end_stream(&self) -> bool {
        self.0
            .as_ref()
            .is_none_or(|it| it.with(|it| it.body.as_ref().is_some_and(HttpBody::is_end_stream)))
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or(SizeHint::with_exact(0), |it| {
            it.with(|it| it.body.as_ref().map_or_default(HttpBody::size_hint))
        })
    }
}

impl UploadWatchdog {
    /// Ends the upload when its client or its server pauses after the response. Until then the limit of the response
    /// applies, because the client of a bidirectional stream may only listen.
    pub(crate) async fn run(self, responded: oneshot::Receiver<()>, pause_max: Duration) {
        responded.await.ok();
        let mut since = Instant::now();
        while self.0.strong_count() > 0 {
            sleep_until(since + pause_max).await;
            let Some(source) = self.0.upgrade() else { return };
            if let Some(moved) = source.with(|it| it.progress.at).filter(|it| *it > since) {
                since = moved;
                continue;
            }
            let (_body, reader, connection) =
                source.with(|it| (it.body.take(), it.reader.take(), it.connection.take()));
            if let Some(connection) = connection {
                connection.abort();
            } else if let Some(reader) = reader {
                reader.wake();
            }
            return;
        }
    }
}

impl ProxyResponseBody {
    pub(crate) fn new(
        body: CacheBody,
        idle_max: Duration,
        counted: InFlightGuard,
        responding: Option<oneshot::Sender<()>>,
    ) -> Self {
        Self { body, idle_max, silence: None, _counted: counted, _responding: responding }
    }
}

impl HttpBody for ProxyResponseBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            self.silence = None;
            return Poll::Ready(frame);
        }
        let idle_max = self.idle_max;
        ready!(self.silence.get_or_insert_with(|| Box::pin(sleep(idle_max))).as_mut().poll(cx));
        Poll::Ready(Some(Err("the upstream has been silent for too long".into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Reads a body of at most `bytes_max` bytes. Boxed, because the compiler cannot prove the bounds of `Limited` within a future.
pub(crate) fn read_whole(
    body: CacheBody,
    bytes_max: usize,
) -> BoxFuture<'static, Result<Bytes, BodyError>> {
    Limited::new(body, bytes_max).collect().map_ok(Collected::to_bytes).boxed()
}

// HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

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
    ) -> Result<Response<CacheBody>, SendError> {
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
            // Without this header, hyper would drop the body of a GET.
            request.headers_mut().insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        } else if length == Some(0)
            && matches!(head.method, Method::PATCH | Method::POST | Method::PUT)
        {
            // Some servers answer 411 without a `Content-Length`. Source: RFC 9110, 8.6.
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
    ) -> Result<Response<CacheBody>, SendError> {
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
type ConnectionsByServer = Arc<Shared<BTreeMap<String, Arc<ServerConnections>>>>;

/// Sends requests in HTTP/1.1. It has no more connections to a server than it had requests at once.
pub(crate) struct Http1Pool {
    connector: EgressConnector,
    context: NodeContext,
    idle_max: Duration,
    servers: ConnectionsByServer,
}

struct ServerConnections {
    uri: Uri,
    socket: Option<UnixSocket>,
    /// The default `Host` header, for requests without one.
    host: HeaderValue,
    context: NodeContext,
    idle_max: Duration,
    /// Idle connections. The most recently used is taken first, so that surplus ones expire.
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
    ) -> Result<Response<CacheBody>, SendError> {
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
) -> Response<CacheBody> {
    // An upload that is answered early, and an upgrade, have to continue whether or not the response is read.
    if !upload.has_ended() || response.status() == StatusCode::SWITCHING_PROTOCOLS {
        upload.set_connection(pooled.detach(&server.context));
        return response.map(|it| it.map_err(Into::into).boxed_unsync());
    }
    let loan = ConnectionLoan { pooled: Some(pooled), server };
    response.map(|body| PooledResponseBody { body, loan }.boxed_unsync())
}

/// Closes idle connections, and ends when no server has a connection left.
async fn sweep(servers: ConnectionsByServer) {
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
    /// None once the connection has closed. Its errors reach the response or its body.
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

    /// Spawns a task that completes the current exchange and closes the connection.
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
