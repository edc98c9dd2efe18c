//! HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use axum::http::request::Parts;
use axum::http::uri::{InvalidUri, PathAndQuery};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, Uri, Version};
use edge::upstreams::api::UpstreamProtocol;
use gateway::early_hints::EarlyHints;
use http_body_util::BodyExt;
use hyper::body::Body as _;
use outbound::{ConnectionPool, Egress, PoolOptions, SocketPool, UnixSocket};
use tasks::Shared;

use crate::bodies::ProxyRequestBody;
use crate::http_cache::{Body, BodyError};
use crate::pool::Http1Pool;

/// How long a server may take to accept a connection.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Interval of pings on a connection of HTTP/2 with requests. gRPC servers refuse more frequent ones.
const PING_PERIOD: Duration = Duration::from_mins(5);

/// What stands for the URL of a Unix socket in requests.
pub(crate) const SOCKET_ORIGIN: &str = "http://localhost";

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
    pub(crate) fn unsent(cause: impl Into<BodyError>) -> Self {
        Self { cause: cause.into(), is_sent: false }
    }
}

/// Puts the path and query of `target` behind `base`.
pub(crate) fn rebase(base: &str, target: &Uri) -> Result<Uri, InvalidUri> {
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
