//! HTTP client of a node. Connections are kept, and redirects are not followed.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use entity::Time;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::{Request, Response, Uri, Version};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Builder, Client};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ClientConfig;
use tasks::NodeContext;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tower_service::Service;

use crate::connect::{ForbiddenAddress, Lookup, NodeTaskExecutor, Resolver, cached, system_lookup};
use crate::guard::EgressGuard;
use crate::unix::UnixSocket;

/// How long a connection without requests is kept: Node.js, Apache and uvicorn close it after 5 seconds, perhaps under a request.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// What clients for other hosts are made of.
#[derive(Clone)]
pub struct Egress {
    /// The node whose tasks the connections are.
    pub context: NodeContext,
    /// The authorities that are trusted.
    pub tls: ClientConfig,
}

/// How a client connects.
pub struct PoolOptions {
    /// Finds the addresses of hosts.
    pub lookup: Lookup,
    /// Checks the addresses that names resolve to. The caller checks a host that is an address.
    pub guard: Option<Arc<EgressGuard>>,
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
pub type ConnectionPool<B> = Client<HttpsConnector<HttpConnector<Resolver>>, B>;

/// As [`ConnectionPool`], for one Unix socket.
pub type SocketPool<B> = Client<UnixSocket, B>;

/// Opens connections for a caller that keeps them itself.
pub struct Connector(HttpsConnector<HttpConnector<Resolver>>);

/// A new connection, or why there is none.
type Connected = Result<MaybeHttpsStream<TokioIo<TcpStream>>, Box<dyn Error + Send + Sync>>;

/// Sends requests with bodies of type `B` where its guard permits. Clones share connections.
#[derive(Clone)]
pub struct WebClient<B = Full<Bytes>> {
    client: ConnectionPool<B>,
    guard: Option<Arc<EgressGuard>>,
}

/// Why a request has no response.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum FetchError {
    /// The guard refuses its host. Nothing was sent.
    #[error("the host has a private or otherwise special address")]
    Forbidden,
    /// The response is not whole in time.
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
    pub fn client(&self, guard: Option<EgressGuard>) -> WebClient {
        self.streaming_client(guard)
    }

    /// As [`Egress::client`], for requests with any type of body.
    pub fn streaming_client<B: Body<Data = Bytes> + Send>(
        &self,
        guard: Option<EgressGuard>,
    ) -> WebClient<B> {
        let (guard, lookup) = (guard.map(Arc::new), cached(system_lookup()));
        let options = PoolOptions { lookup, guard: guard.clone(), ..PoolOptions::default() };
        WebClient { client: self.pool(options), guard }
    }

    /// A client that streams.
    pub fn pool<B: Body<Data = Bytes> + Send>(&self, options: PoolOptions) -> ConnectionPool<B> {
        self.builder(&options).build(self.connector(options).0)
    }

    /// A client that streams to a Unix socket.
    pub fn socket_pool<B: Body<Data = Bytes> + Send>(
        &self,
        socket: UnixSocket,
        options: &PoolOptions,
    ) -> SocketPool<B> {
        self.builder(options).build(socket)
    }

    /// A connector with the resolver, the guard and the TLS of a client.
    pub fn connector(&self, options: PoolOptions) -> Connector {
        let PoolOptions { lookup, guard, version, connect_max, .. } = options;
        let mut connector = HttpConnector::new_with_resolver(Resolver { lookup, guard });
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(connect_max);
        let tls = HttpsConnectorBuilder::new().with_tls_config(self.tls.clone()).https_or_http();
        Connector(match version {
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

impl Connector {
    /// Connects to the host of a URL, with TLS if its scheme is `https`.
    pub fn connect(&self, url: Uri) -> BoxFuture<'static, Connected> {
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
    ///
    /// # Errors
    ///
    /// [`FetchError::Forbidden`], [`FetchError::Connection`]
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
    ///
    /// # Errors
    ///
    /// [`FetchError`]
    pub async fn fetch(
        &self,
        request: Request<Bytes>,
        bytes_max: usize,
        time_max: Duration,
    ) -> Result<Response<Bytes>, FetchError> {
        let (response, is_truncated) = self.fetch_start(request, bytes_max, time_max).await?;
        (!is_truncated).then_some(response).ok_or(FetchError::Size)
    }

    /// As [`WebClient::fetch`], but a longer body is truncated. Says whether it was.
    ///
    /// # Errors
    ///
    /// [`FetchError`]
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

/// How long a server asks to be left alone by its header `Retry-After`: seconds, or until a date.
pub fn retry_after(header: Option<&str>, now: Time) -> Option<Duration> {
    let until = || {
        let date = httpdate::parse_http_date(header?).ok()?;
        Some(date.duration_since(UNIX_EPOCH + Duration::from_micros(now.0)).unwrap_or_default())
    };
    header?.parse().map(Duration::from_secs).ok().or_else(until)
}

/// The last cause is what a person wants to know.
fn cause(error: &(dyn Error + 'static)) -> FetchError {
    match error.source() {
        _ if error.is::<ForbiddenAddress>() => FetchError::Forbidden,
        Some(source) => cause(source),
        None => FetchError::Connection(error.to_string()),
    }
}
