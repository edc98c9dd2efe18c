//! HTTP client of a node. Connections are pooled, and redirects are not followed.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io, vec};

use bytes::Bytes;
use entity::Time;
use futures::future::{BoxFuture, FutureExt};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::rt::Executor;
use hyper::{Request, Response, Uri, Version};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use hyper_util::client::legacy::{Builder, Client};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ClientConfig;
use tasks::{NodeContext, Shared};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{Instant, timeout};
use tower_service::Service;

use crate::guard::Guard;

/// How long a connection without requests is kept: Node.js, Apache and uvicorn close it after 5 seconds, perhaps under a request.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// Factory of HTTP clients for outbound requests.
#[derive(Clone)]
pub struct Egress {
    /// Spawns the tasks of connections.
    pub context: NodeContext,
    pub tls: ClientConfig,
}

pub struct PoolOptions {
    pub lookup: DnsLookup,
    /// Checks the addresses that names resolve to. The caller checks a host that is an address.
    pub guard: Option<Arc<Guard>>,
    /// The version of HTTP, unless TLS negotiates it.
    pub version: Option<Version>,
    /// How long a server may take to accept a connection.
    pub connect_max: Option<Duration>,
    /// How long a connection without requests is kept.
    pub idle_max: Duration,
    /// Ping interval of HTTP/2 connections.
    pub ping_period: Option<Duration>,
}

impl Default for PoolOptions {
    fn default() -> Self {
        Self {
            lookup: system_lookup(),
            guard: None,
            version: None,
            connect_max: None,
            idle_max: IDLE_MAX,
            ping_period: None,
        }
    }
}

/// Sends requests with bodies of type `B`, and streams the responses. Clones share connections.
pub type ConnectionPool<B> = Client<HttpsConnector<HttpConnector<GuardedResolver>>, B>;

/// As [`ConnectionPool`], for one Unix socket.
pub type SocketPool<B> = Client<UnixSocket, B>;

/// Opens connections for a caller that keeps them itself.
pub struct EgressConnector(HttpsConnector<HttpConnector<GuardedResolver>>);

/// A new connection, or why there is none.
type ConnectAttemptResult =
    Result<MaybeHttpsStream<TokioIo<TcpStream>>, Box<dyn Error + Send + Sync>>;

/// Sends requests with bodies of type `B` where its guard permits. Clones share connections.
#[derive(Clone)]
pub struct WebClient<B = Full<Bytes>> {
    client: ConnectionPool<B>,
    guard: Option<Arc<Guard>>,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum FetchError {
    /// The guard refuses its host. Nothing was sent.
    #[error("the host has a private or otherwise special address")]
    Forbidden,
    /// The response is not complete within the time limit.
    #[error("no response in time")]
    Late,
    /// Its body is longer than the limit.
    #[error("the response is too long")]
    Size,
    /// The connection has failed, for this reason.
    #[error("{0}")]
    Connection(String),
}

impl Egress {
    /// A client. With a guard, it connects only where that permits.
    pub fn client(&self, guard: Option<Guard>) -> WebClient {
        self.streaming_client(guard)
    }

    /// As [`Egress::client`], for requests with any type of body.
    pub fn streaming_client<B: Body<Data = Bytes> + Send>(
        &self,
        guard: Option<Guard>,
    ) -> WebClient<B> {
        let (guard, lookup) = (guard.map(Arc::new), cached(system_lookup()));
        let options = PoolOptions { lookup, guard: guard.clone(), ..PoolOptions::default() };
        WebClient { client: self.pool(options), guard }
    }

    /// A connection pool that streams request and response bodies.
    pub fn pool<B: Body<Data = Bytes> + Send>(&self, options: PoolOptions) -> ConnectionPool<B> {
        self.builder(&options).build(self.connector(options).0)
    }

    /// As [`Egress::pool`], for a Unix socket.
    pub fn socket_pool<B: Body<Data = Bytes> + Send>(
        &self,
        socket: UnixSocket,
        options: &PoolOptions,
    ) -> SocketPool<B> {
        self.builder(options).build(socket)
    }

    /// A connector with the resolver, the guard and the TLS of a client.
    pub fn connector(&self, options: PoolOptions) -> EgressConnector {
        let PoolOptions { lookup, guard, version, connect_max, .. } = options;
        let mut connector = HttpConnector::new_with_resolver(GuardedResolver { lookup, guard });
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(connect_max);
        let tls = HttpsConnectorBuilder::new().with_tls_config(self.tls.clone()).https_or_http();
        EgressConnector(match version {
            Some(Version::HTTP_2) => tls.enable_http2().wrap_connector(connector),
            Some(_) => tls.enable_http1().wrap_connector(connector),
            None => tls.enable_all_versions().wrap_connector(connector),
        })
    }

    fn builder(&self, options: &PoolOptions) -> Builder {
        let PoolOptions { version, idle_max, ping_period, .. } = *options;
        let mut builder = Client::builder(NodeTaskExecutor(self.context.clone()));
        builder
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(idle_max)
            .http2_only(version == Some(Version::HTTP_2))
            .http2_keep_alive_interval(ping_period)
            .http2_keep_alive_while_idle(ping_period.is_some_and(|it| it < idle_max));
        builder
    }
}

impl EgressConnector {
    /// Connects to the host of a URL, with TLS if its scheme is `https`.
    pub fn connect(&self, url: Uri) -> BoxFuture<'static, ConnectAttemptResult> {
        // The resolver, and so the connector, is always ready.
        self.0.clone().call(url)
    }
}

impl<B> WebClient<B>
where
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    /// Sends a request, and waits for the head of its response without a time limit.
    pub async fn send(&self, mut request: Request<B>) -> Result<Response<Incoming>, FetchError> {
        let host = request.uri().host().unwrap_or_default();
        if self.guard.as_ref().is_some_and(|it| !it.permits_host(host)) {
            return Err(FetchError::Forbidden);
        }
        request.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static("roost"));
        self.client.request(request).await.map_err(|it| cause(&it))
    }
}

impl WebClient {
    /// Sends a request, and reads a response of at most `bytes_max` bytes within `time_max`.
    pub async fn fetch(
        &self,
        request: Request<Bytes>,
        bytes_max: usize,
        time_max: Duration,
    ) -> Result<Response<Bytes>, FetchError> {
        let (response, is_truncated) = self.fetch_start(request, bytes_max, time_max).await?;
        (!is_truncated).then_some(response).ok_or(FetchError::Size)
    }

    /// As [`WebClient::fetch`], but a longer body is truncated. Also returns whether it was.
    pub async fn fetch_start(
        &self,
        request: Request<Bytes>,
        bytes_max: usize,
        time_max: Duration,
    ) -> Result<(Response<Bytes>, bool), FetchError> {
        let exchange = async {
            let (head, mut body) = self.send(request.map(Full::new)).await?.into_parts();
            let mut bytes = Vec::new();
            while bytes.len() <= bytes_max
                && let Some(frame) = body.frame().await
            {
                bytes.extend_from_slice(
                    &frame.map_err(|it| cause(&it))?.into_data().unwrap_or_default(),
                );
            }
            let is_truncated = bytes.len() > bytes_max;
            bytes.truncate(bytes_max);
            Ok((Response::from_parts(head, bytes.into()), is_truncated))
        };
        timeout(time_max, exchange).await.unwrap_or(Err(FetchError::Late))
    }
}

/// Parses the header `Retry-After`, which has seconds or a date.
pub fn retry_after(header: Option<&str>, now: Time) -> Option<Duration> {
    let until = || {
        let date = httpdate::parse_http_date(header?).ok()?;
        Some(date.duration_since(UNIX_EPOCH + Duration::from_micros(now.0)).unwrap_or_default())
    };
    header?.parse().map(Duration::from_secs).ok().or_else(until)
}

/// Reports the root cause, which is the most informative one.
fn cause(error: &(dyn Error + 'static)) -> FetchError {
    match error.source() {
        _ if error.is::<ForbiddenAddress>() => FetchError::Forbidden,
        Some(source) => cause(source),
        None => FetchError::Connection(error.to_string()),
    }
}

/// TTL of cached addresses. The system resolver does not report that of the DNS record.
const NAME_TTL: Duration = Duration::from_mins(1);

/// Most names in the cache.
const NAMES_MAX: usize = 10_000;

/// Finds the addresses of a host.
pub type DnsLookup =
    Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> + Send + Sync>;

/// Resolves names, and leaves out addresses that are not permitted: no connection goes there.
#[derive(Clone)]
pub struct GuardedResolver {
    pub lookup: DnsLookup,
    /// Without one, all are permitted.
    pub guard: Option<Arc<Guard>>,
}

/// All addresses of a host are private or otherwise special.
#[derive(Debug)]
pub struct ForbiddenAddress;

/// Spawns hyper's connection tasks on the node.
#[derive(Clone)]
pub struct NodeTaskExecutor(pub NodeContext);

/// The resolver of this machine.
pub fn system_lookup() -> DnsLookup {
    Arc::new(|host| {
        let lookup = async move { tokio::net::lookup_host((host, 0)).await };
        lookup.map(|found| Ok(found?.map(|it| it.ip()).collect())).boxed()
    })
}

/// Resolves a name once in [`NAME_TTL`]. The guard sees the addresses at each connection all the same.
fn cached(lookup: DnsLookup) -> DnsLookup {
    let known = Arc::new(Shared::<BTreeMap<String, (Vec<IpAddr>, Instant)>>::default());
    Arc::new(move |host| {
        let (lookup, known) = (Arc::clone(&lookup), Arc::clone(&known));
        Box::pin(async move {
            let is_fresh = |it: &(_, Instant)| it.1.elapsed() < NAME_TTL;
            if let Some((addresses, _)) = known.with(|it| it.get(&host).cloned()).filter(is_fresh) {
                return Ok(addresses);
            }
            let addresses = lookup(host.clone()).await?;
            known.with(|all| {
                if all.len() == NAMES_MAX {
                    all.clear();
                }
                all.insert(host, (addresses.clone(), Instant::now()));
            });
            Ok(addresses)
        })
    })
}

impl Service<Name> for GuardedResolver {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let (found, guard) = ((self.lookup)(name.as_str().to_owned()), self.guard.clone());
        let resolve = async move {
            let mut found = found.await?;
            found.retain(|it| guard.as_ref().is_none_or(|guard| guard.permits(*it)));
            if found.is_empty() {
                return Err(ForbiddenAddress.into());
            }
            // The connector knows the port.
            let found: Vec<_> = found.into_iter().map(|it| SocketAddr::new(it, 0)).collect();
            Ok(found.into_iter())
        };
        resolve.boxed()
    }
}

impl fmt::Display for ForbiddenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the endpoint leads to a private or otherwise special address")
    }
}

impl Error for ForbiddenAddress {}

impl<F> Executor<F> for NodeTaskExecutor
where
    F: Future<Output: Send> + Send + 'static,
{
    fn execute(&self, future: F) {
        self.0.spawn(future);
    }
}

/// Connects to one socket, whichever host a request names. No guard applies, so only operators may configure it.
#[derive(Clone, Debug)]
pub struct UnixSocket(PathBuf);

impl UnixSocket {
    /// The socket of a URL of the form `unix:/path`.
    pub fn of(url: &str) -> Option<Self> {
        url.strip_prefix("unix:").map(|it| Self(it.into()))
    }

    /// Opens a connection. It fails at once if the server's backlog is full.
    pub fn connect(&self) -> BoxFuture<'static, io::Result<TokioIo<UnixStream>>> {
        let path = self.0.clone();
        Box::pin(async move { UnixStream::connect(path).await.map(TokioIo::new) })
    }
}

impl Service<Uri> for UnixSocket {
    type Response = TokioIo<UnixStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        self.connect()
    }
}
