//! Pool of HTTP/1.1 connections to servers. A request takes one, and the body of its response gives it back.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::http::header::HOST;
use axum::http::{HeaderValue, Request, Response, StatusCode, Uri};
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Bytes, Frame, Incoming, SizeHint};
use outbound::{Connector, Egress, PoolOptions, UnixSocket};
use tasks::{NodeContext, Shared};
use tokio::time::{Instant, sleep};

use crate::bodies::ProxyRequestBody;
use crate::client::{SOCKET_ORIGIN, SendError, rebase};
use crate::http_cache::{Body, BodyError};
use crate::pooled::PooledConnection;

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
